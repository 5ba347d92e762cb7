// Declares the schedules of a worker's jobs as one named set. The worker repeats the declaration for as long as it runs,
// which is how the server knows which versions of the application are alive during a deploy or a rollback.
import type { CorvoClient } from "../client/client.js";
import { scheduleRequest } from "../client/schedules.js";
import { type CorvoError, toCorvoError } from "../core/errors.js";
import { pause } from "../core/retry.js";
import type { AnyJob } from "../jobs/job.js";

const retryMs = 5_000;
/** Errors with these codes are mistakes in the code or in the worker's key, which a retry cannot fix. */
const permanentCodes = new Set(["invalid_argument", "unauthenticated", "permission_denied", "unimplemented"]);

export class ScheduleSet {
  private readonly jobs: Exclude<AnyJob, string>[] = [];
  private readonly stopping = new AbortController();
  private hasStarted = false;

  /** `name` is the worker's option `scheduleSet`. */
  constructor(private readonly name: string | undefined) {}

  /** Adds the schedules of a job. Throws if they could never be declared. */
  add(job: AnyJob): void {
    if (typeof job === "string" || !job.schedules?.length || this.name === "") return;
    if (this.name === undefined)
      throw new Error(
        `Job "${job.queue}" has a schedule, so the worker needs the option scheduleSet. Set it to the name of your application, or to "" if this worker should not declare schedules.`,
      );
    if (this.hasStarted)
      throw new Error(`Job "${job.queue}" has a schedule, so add its handler before you call run().`);
    this.jobs.push(job);
  }

  /** Declares the set until `stop`. Rejects if the first declaration is rejected for good, and reports all other errors. */
  async run(client: CorvoClient, report: (error: CorvoError, retryInMs: number) => void): Promise<void> {
    this.hasStarted = true;
    if (!this.name) return;
    const { signal } = this.stopping;
    const schedules = await Promise.all(
      this.jobs.flatMap((job) =>
        job.schedules!.map((one) => scheduleRequest(one.name ?? job.queue, one.cron, job, one.payload, one)),
      ),
    );
    for (let wasAccepted = false; !signal.aborted;) {
      try {
        const { repeatAfterMs } = await client.schedules.declare({ name: this.name, schedules }, { signal });
        wasAccepted = true;
        await pause(repeatAfterMs, signal);
      } catch (thrown) {
        if (signal.aborted) return;
        const error = toCorvoError(thrown);
        if (!wasAccepted && permanentCodes.has(error.code)) throw error;
        report(error, retryMs);
        await pause(retryMs, signal);
      }
    }
  }

  stop(): void {
    this.stopping.abort();
  }
}
