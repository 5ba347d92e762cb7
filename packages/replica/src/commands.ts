// A command, its reply, and the errors that the replica itself can return for it.

import { verbsThatStopFetches } from "@corvo/engine";
import { commandFlags, type Refusal, refuse } from "@corvo/protocol";

/** A command for the replica: a verb and the public request in protobuf, already validated. */
export interface Command {
  /** The number of the command's verb. */
  verb: number;
  /** The value of `Command.flags` in the log. */
  flags: number;
  /** The namespace, where an empty string means `default`. */
  namespace: string;
  /** The caller's principal, or an empty string if it is unknown. */
  principal: string;
  /** The queues that the caller's key is limited to. If this is absent or empty, it may use all queues. */
  queueScope?: string;
  /** The first 16 bytes of the request's hash, if it has a request ID. */
  requestHash: Uint8Array | undefined;
  /** Whether one of its jobs depends on other jobs, if that is known. */
  dependsOn?: boolean;
  /**
   * The client's name or address, for its fair share of each entry. The node's own commands have none, and never wait.
   */
  client?: string;
  /**
   * Returns false if the caller has lost its access. It is asked before each further part or retry, and during archive
   * lookups.
   */
  mayContinue?: () => boolean;
  /** The encoded request, which is copied before `submit` returns. */
  body: Uint8Array;
}

/** The caller of a command. Exactly one method is called, once. */
export interface Reply {
  /**
   * The command was executed. `bytes` is valid only during the call, and `granted` is the number of jobs that it
   * leased.
   */
  respond(bytes: Uint8Array, granted: number): void;
  reject(refusal: Refusal): void;
}

/** Returns a reply that calls `replied` before it passes on the response or the error. */
export function alsoCalling(reply: Reply, replied: () => void): Reply {
  return {
    respond(bytes, granted) {
      replied();
      reply.respond(bytes, granted);
    },
    reject(refusal) {
      replied();
      reply.reject(refusal);
    },
  };
}

/** A command that is not in an entry yet. It has its own copy of its body. */
export interface Waiting {
  command: Command;
  reply: Reply | undefined;
}

/**
 * Returns a command's flags in the log. The node's own commands are always executed in their entry, however much work
 * that has done.
 */
export function loggedFlags({ flags, client }: Command): number {
  return client === undefined ? flags : flags | commandFlags.mayWait;
}

/** The callers of the commands in one entry, in the order of the commands. */
export class Batch {
  readonly replies: (Reply | undefined)[] = [];
  /** The commands, for the fields that the log does not store. Their bodies are no longer valid. */
  readonly given: (Command | undefined)[] = [];
  mayStopFetches = false;
  add(reply: Reply | undefined, command?: Command): void {
    this.mayStopFetches ||= command !== undefined && verbsThatStopFetches.has(command.verb);
    this.replies.push(reply);
    this.given.push(command);
  }
  get commands(): number {
    return this.replies.length;
  }
  /** Rejects all commands that have no response yet. */
  rejectAll(refusal: Refusal): void {
    for (const reply of this.replies) reply?.reject(refusal);
    this.replies.length = 0;
  }
}

export const notLeader = (): Refusal =>
  refuse("NOT_LEADER", "This node is not the leader. Try again.", { retryAfterMs: 100 });
export const shuttingDown = (): Refusal =>
  refuse("SHUTTING_DOWN", "the server is shutting down", { retryAfterMs: 1000 });
export const outcomeUnknown = (): Refusal =>
  refuse(
    "OUTCOME_UNKNOWN",
    "The leader changed before the request was committed, so it is unknown whether the request was executed.",
  );

/**
 * Returns the error for too many waiting commands. The retry delay grows with the backlog, in the steps that existing
 * clients expect.
 */
export function overloaded(waiting: number, limit: number): Refusal {
  const score = 1 + (8 * waiting) / limit;
  const retryAfterMs = score >= 12 ? 11 : score >= 8 ? 6 : score >= 5 ? 3 : 2;
  return refuse("OVERLOADED", "raft apply overloaded: pending queue is full", { retryAfterMs });
}

/** Returns an error if the caller has lost its access while the command was waiting. */
export function accessLost({ mayContinue }: Command): Refusal | undefined {
  return mayContinue?.() === false
    ? refuse("UNAVAILABLE", "Your permissions changed while the request was waiting. Try again.")
    : undefined;
}
