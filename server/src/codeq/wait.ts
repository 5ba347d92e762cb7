// Lets a request for a task's result wait until the task has finished.

import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../rpc/context.js";
import { codeqCaller } from "./caller.js";
import type { CodeqDeps } from "./deps.js";

/** A job ID contains the job's sequence number modulo this value. */
const seqMax = 2 ** 40;

/**
 * Wakes the callers that are waiting for a job to finish. Each job event wakes only the callers waiting for that job,
 * so a large number of waiting callers is cheap.
 */
export class JobEnds {
  /**
   * Maps a job's sequence number to one callback for each waiting caller. Each callback checks whether the job has
   * finished, and if so ends the wait.
   */
  private readonly waiting = new Map<number, Set<() => void>>();
  /** The sequence number of the last event that was checked. */
  private seen = 0;

  constructor(private readonly deps: CodeqDeps) {
    deps.events.onEntry(() => this.refresh());
  }

  /**
   * Resolves when a job has finished or was deleted, the timeout has passed, or the caller has disconnected. Rejects if
   * the caller has lost access.
   */
  wait(call: Call, jobId: string, forMs: number): Promise<void> {
    const id = parseJobId(jobId)!;
    const leave = this.deps.open.waitingFetches.enter(call);
    const { guard, clock } = this.deps;
    return new Promise<void>((resolve, reject) => {
      let over = false;
      const done = (): void => {
        if (over) return;
        over = true;
        cancelTimer();
        this.remove(id.seq40, check);
        leave();
        unwatch();
        resolve();
      };
      const check = (): void => {
        if (readsOf(this.deps, call).stateOfLive(id) === undefined) done();
      };
      const cancelTimer = clock.after(forMs, done);
      const unwatch = guard.watch(codeqCaller(call), guard.ruleOf(call), (why) => {
        reject(why);
        done();
      });
      this.add(id.seq40, check);
      call.onAbort(done);
      check();
    }).then(() => guard.checkAgain(call));
  }

  private add(seq: number, check: () => void): void {
    if (this.waiting.size === 0) this.seen = this.deps.replica.engine.events.lastSeq;
    const checks = this.waiting.get(seq);
    if (checks === undefined) this.waiting.set(seq, new Set([check]));
    else checks.add(check);
  }

  private remove(seq: number, check: () => void): void {
    const checks = this.waiting.get(seq);
    checks?.delete(check);
    if (checks?.size === 0) this.waiting.delete(seq);
  }

  private refresh(): void {
    if (this.waiting.size === 0) return;
    const { events } = this.deps.replica.engine;
    const from = this.seen + 1;
    this.seen = events.lastSeq;
    // If the engine discarded some events before they were checked here, any job may have finished, so check all jobs
    // that callers are waiting for.
    if (from < events.firstSeq) for (const seq of [...this.waiting.keys()]) this.check(seq);
    else for (let seq = from; seq <= this.seen; seq++) this.check(events.jobSeqAt(events.slot(seq)) % seqMax);
  }

  private check(seq: number): void {
    for (const check of [...(this.waiting.get(seq) ?? [])]) check();
  }
}
