// Looks after the branches of a handler that are busy with something other than a step, such as a slow read. JavaScript
// does not tell us whether there are any. The execution therefore waits for as long as the server advises, and while
// something listens to the job's signal. If a branch turns up after a suspension anyway, the server wakes the job.
import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { encodeReports } from "../jobs/limit-reports.js";
import { bytesAtMost } from "../transport/message-size.js";
import type { Update } from "./step-backend.js";
import type { StepHost } from "./step-host.js";

/** Listeners are weak evidence, because `fetch` leaves its own behind, so they add only this much to a wait. */
const listenerWaitMsMax = 2_000;
const listenerPollMs = 10;
/** Nothing announces that the handler awaits an abandoned branch again, so a long wait looks this often. */
const pollMsMax = 250;

export class SlowBranches {
  /** When the execution began to wait, or undefined if the handler has moved since then. */
  private sinceMs: number | undefined;
  private timer: NodeJS.Timeout | undefined;
  /** When the time that the server had advised was up. */
  private dueMs = 0;
  /** The longest delay of a branch that has been noted. */
  private lateMs = 0;
  /** The update that suspends the job, once it has been sent. */
  private suspending: Promise<unknown> | undefined;

  constructor(
    private readonly delivery: StepHost,
    private readonly onTimeout: () => void,
  ) {}

  /** Returns true, and calls `onTimeout` later, if the execution should keep waiting. It waits for at least `minMs`. */
  mayArrive(minMs: number): boolean {
    const nowMs = performance.now();
    this.dueMs = (this.sinceMs ??= nowMs) + minMs;
    const leftMs = this.dueMs - nowMs;
    if (leftMs <= 0 && !this.hasListeners(-leftMs)) return false;
    clearTimeout(this.timer);
    this.timer = setTimeout(this.onTimeout, leftMs > 0 ? Math.min(leftMs, pollMsMax) : listenerPollMs);
    return true;
  }

  /** Listeners that outlast the wait are taken to be permanent, and do not delay the queue's other jobs. */
  private hasListeners(waitedMs: number): boolean {
    const { signalListeners, backend, job } = this.delivery;
    if (signalListeners <= (backend.permanentListeners.get(job.queue) ?? 0)) return false;
    if (waitedMs < listenerWaitMsMax) return true;
    backend.permanentListeners.set(job.queue, signalListeners);
    return false;
  }

  stopWaiting(): void {
    this.sinceMs = undefined;
    clearTimeout(this.timer);
  }

  /** Gives up the lease until `count` of the steps have finished. */
  suspend(steps: string[], count: number): Promise<unknown> {
    const suspend = { steps, count, limits: encodeReports(this.delivery.limitReports) };
    return (this.suspending = this.send({ suspend }));
  }

  /** Tells the server that a branch has gone on after the handler was unwound for a suspension. */
  reportLate(): void {
    const lateMs = Math.max(1, Math.ceil(performance.now() - this.dueMs));
    // The first report may have come from a `finally` block, so a much later branch is reported too.
    if (lateMs <= 2 * this.lateMs) return;
    this.lateMs = lateMs;
    // The server rejects the report if the job has moved on, in which case the branch has had another chance.
    const report = () => this.send({}).catch(() => {});
    void this.suspending?.then(report, report);
  }

  private send(fields: Pick<Update, "suspend">): Promise<unknown> {
    const { job, backend, execution } = this.delivery;
    const cursor = execution?.journal.records.cursor;
    const update = { jobId: job.id, fence: BigInt(job.fence), cursor, lateMs: this.lateMs, ...fields };
    return backend.write(update, bytesAtMost(update));
  }
}
