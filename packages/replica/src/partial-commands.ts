// Completes requests that are too much work for one log entry.

import { joinedResponses, type OutcomeSink, type Remainder } from "@corvo/engine";
import { type Refusal, refuse } from "@corvo/protocol";
import { type Batch, type Command, notLeader, type Reply, type Waiting } from "./commands.js";
import type { FairShare } from "./fair-share.js";
import type { HandOver } from "./hand-over.js";
import type { Leadership } from "./leadership.js";

interface Submitter {
  submit(command: Command, reply: Reply): void;
}

/**
 * Delivers the responses of a log entry to their callers. The engine limits the work of one entry, so it may execute
 * only part of a command, or none of it. This class submits the remainder in later entries, which lets other requests
 * run in between, and replies once the last part has been applied.
 */
export class PartialCommands {
  private leftOut: Waiting[] = [];

  constructor(
    private readonly leadership: Leadership,
    private readonly lookups: Submitter,
    private readonly handingOver: HandOver,
    private readonly fairShare: FairShare,
  ) {}

  /** Returns the receiver for the engine's outcomes of the commands in one entry. */
  sinkOf({ replies, submitted }: Batch): OutcomeSink {
    return {
      respond: (i, bytes, granted, remainder) => {
        const reply = replies[i];
        if (remainder === undefined || reply === undefined) reply?.respond(bytes, granted);
        else this.submitRemainder(submitted[i]!, bytes, remainder, reply);
      },
      reject: (i, refusal) => replies[i]?.reject(refusal),
      leftOut: (i, body) => {
        const command = { ...submitted[i]!, body: new Uint8Array(body) };
        if (!this.leadership.isConfirmed) replies[i]?.reject(notLeader());
        else if (!this.handingOver.hold(command, replies[i])) this.leftOut.push({ command, reply: replies[i] });
      },
    };
  }

  /** Requeues the commands that the last entry left out, and returns their number. Call it after each entry. */
  putBack(): number {
    const { leftOut } = this;
    if (leftOut.length === 0) return 0;
    this.leftOut = [];
    this.fairShare.putBack(leftOut);
    return leftOut.length;
  }

  /**
   * Submits the remainder of a partly executed command, unless its caller has lost its permission. `responseSoFar` is
   * the response to the part that was just applied.
   */
  private submitRemainder(
    { client, mayContinue }: Command,
    responseSoFar: Uint8Array,
    remainder: Remainder,
    reply: Reply,
  ): void {
    const parts = reply instanceof Parts ? reply : new Parts(remainder.verb, reply);
    if (mayContinue?.() === false)
      return parts.reject({ message: "Your permissions changed while the request was running." });
    parts.responses.push(responseSoFar.slice());
    if (this.leadership.isConfirmed) this.lookups.submit({ ...remainder, client, mayContinue }, parts);
    else parts.reject(notLeader());
  }
}

/** Collects the responses to the parts of a request, and gives the caller one combined response after the last part. */
class Parts implements Reply {
  readonly responses: Uint8Array[] = [];

  constructor(
    private readonly verb: number,
    private readonly caller: Reply,
  ) {}

  respond(bytes: Uint8Array, granted: number): void {
    this.caller.respond(joinedResponses(this.verb, [...this.responses, bytes]), granted);
  }

  /** Reports OUTCOME_UNKNOWN, because any other error would claim that nothing was executed. */
  reject({ message }: Pick<Refusal, "message">): void {
    this.caller.reject(refuse("OUTCOME_UNKNOWN", `Only part of the request was executed: ${message}`));
  }
}
