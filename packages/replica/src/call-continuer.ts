// Continues the child jobs of a workflow that has been retried.
//
// A step that calls a child job is dormant after a retry if that child has already finished. The engine cannot read the
// child's record from the archive, so the leader proposes a command that carries the record for each such call.
// The same command brings the large results that undos need.

import type { Engine } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeContinueCallCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { type Clock, Verb } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import { internalCommand } from "./internal-commands.js";

/** The most commands that are in flight at once, so that a workflow with many children does not delay clients. */
const batchMax = 64;
/** How long a parent job is skipped after one of its commands was rejected, for example because memory is full. */
const backoffMs = 1000;

/**
 * Proposes a command for each dormant call on the leader. A lost or repeated command does no harm, because the engine
 * lists a call until it has been continued, and ignores the command after that.
 */
export class CallContinuer {
  private inFlight = 0;
  /** The IDs of the parent jobs that are being skipped until `backoffMs` has passed. */
  private readonly skipped = new Set<string>();

  constructor(
    private readonly engine: Engine,
    private readonly clock: Clock,
    private readonly isServing: () => boolean,
    private readonly submit: (command: Command, reply: Reply) => void,
    private readonly onSkip: () => void = () => {},
  ) {}

  /** Reports whether some of a job's children are about to run again. */
  isContinuing(parentId: string): boolean {
    return this.isServing() && !this.skipped.has(parentId) && this.engine.awaitsContinuation(parentId);
  }

  /**
   * Proposes the next batch of commands. Call it after entries were applied, and when this node becomes the leader. It
   * is cheap if there is nothing to do.
   */
  propose(): void {
    if (this.inFlight > 0 || !this.engine.hasCallsToContinue || !this.isServing()) return;
    const calls = this.engine.callsToContinue(batchMax, this.skipped);
    this.inFlight = calls.length;
    for (const call of calls) {
      const w = new Writer(256);
      encodeContinueCallCommand(w, call);
      this.submit(internalCommand(Verb.CONTINUE_CALL, w.copy()), {
        respond: () => this.finished(),
        reject: () => {
          this.skip(call.parentId);
          this.finished();
        },
      });
    }
  }

  private finished(): void {
    if (--this.inFlight === 0) this.clock.soon(() => this.propose());
  }

  private skip(parentId: string): void {
    if (this.skipped.size === 0)
      this.clock.after(backoffMs, () => {
        this.skipped.clear();
        this.propose();
      });
    this.skipped.add(parentId);
    this.onSkip();
  }
}
