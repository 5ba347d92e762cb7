// Defines the commands that callers submit to a replica, their replies, and the errors that the replica itself returns.

import { verbsThatStopFetches } from "@corvo/engine";
import { commandFlags, type Refusal, refuse } from "@corvo/protocol";

/** A request to change the replicated state. It consists of a verb and a validated request, encoded as protobuf. */
export interface Command {
  /** The number of the `Verb`, which identifies the operation in the log. */
  verb: number;
  /** A combination of `commandFlags`, which is stored in the log with the command. */
  flags: number;
  /** The namespace, where an empty string means `default`. */
  namespace: string;
  /** The caller's principal, or an empty string if it is unknown. */
  principal: string;
  /** The queues that the caller's key is limited to. If this is absent or empty, it may use all queues. */
  queueScope?: string;
  /** The first 16 bytes of the request's hash, if it has a request ID. */
  requestHash: Uint8Array | undefined;
  /** Whether any job in the request depends on other jobs. It is undefined if the caller has not checked. */
  dependsOn?: boolean;
  /**
   * The client's name or address, which `FairShare` uses to limit its share of each entry. The node's own commands have
   * no client, and are never delayed.
   */
  client?: string;
  /**
   * Returns false if the caller has lost its permission since it sent the request. It is checked during archive
   * lookups, and before a command is retried or continued in a later entry.
   */
  mayContinue?: () => boolean;
  /** The encoded request, which is copied before `submit` returns. */
  body: Uint8Array;
}

/** Receives the outcome of a command. Exactly one of its methods is called, exactly once. */
export interface Reply {
  /**
   * Called when the command has been executed. `bytes` is the encoded response, which is valid only during the call,
   * and `granted` is the number of jobs that the command leased.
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

/** A command that is waiting for room in a log entry. It owns a copy of its body. */
export interface Waiting {
  command: Command;
  reply: Reply | undefined;
}

/**
 * Returns the flags with which a command is logged. A client's command gets `mayWait`, which lets the engine postpone
 * it if the entry has already done too much work. The node's own commands are never postponed.
 */
export function loggedFlags({ flags, client }: Command): number {
  return client === undefined ? flags : flags | commandFlags.mayWait;
}

/** Holds the replies for the commands of one log entry, in the order of the commands. */
export class Batch {
  readonly replies: (Reply | undefined)[] = [];
  /**
   * The original commands, which are kept for the fields that the log does not store. Their bodies are no longer valid.
   */
  readonly submitted: (Command | undefined)[] = [];
  /** Whether one of the commands is among the `verbsThatStopFetches`, such as the revocation of an API key. */
  mayStopFetches = false;
  add(reply: Reply | undefined, command?: Command): void {
    this.mayStopFetches ||= command !== undefined && verbsThatStopFetches.has(command.verb);
    this.replies.push(reply);
    this.submitted.push(command);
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
 * Returns the error for a command that arrives while too many others are waiting. The suggested retry delay grows with
 * the backlog, in the steps that existing clients expect.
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
