// Waits for jobs to finish. The callers of a client wait in groups, and each group has one `AwaitJobs` call open.

import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { type Caller, newRequestId } from "../core/calls.js";
import { CorvoError, cancelled, toCorvoError } from "../core/errors.js";
import { parseExactly } from "../core/json.js";
import { pause } from "../core/retry.js";
import { isWorkerd } from "../core/workerd.js";
import { decodeJobInfo } from "../gen/converters.gen.js";
import type { JobInfo } from "../gen/types.gen.js";

/** The most job IDs that one call takes. */
const groupSizeMax = 1_000;
/** How long the server waits, and how long a call may take. The difference allows for an election. */
const timeoutMs = 10_000;
const requestTimeoutMs = 25_000;
/** The pause after a call has used up its tries. */
const retryMs = 250;

interface Waiter {
  id: string;
  resolve(job: JobInfo): void;
  reject(error: CorvoError): void;
}

/** Waits for jobs to finish, for all callers of one client. */
export class JobWaiters {
  private readonly groups: Group[] = [];

  constructor(
    private readonly caller: Caller,
    /** Fires when the client is closed. */
    private readonly closed: AbortSignal,
  ) {}

  /** See `CorvoClient.finished`. */
  async finished(id: string, signal: AbortSignal | undefined): Promise<JobInfo> {
    if (signal?.aborted) throw cancelled(signal.reason);
    // Arbitrary text could make the server reject the call that other callers share.
    if (!/^\w{1,64}$/.test(id))
      throw new CorvoError(`job "${id}" not found`, { code: "not_found", reason: "NOT_FOUND", field: "job_id" });
    const groups = isWorkerd ? [] : this.groups;
    let group = groups.find(({ waiters }) => waiters.size < groupSizeMax);
    if (group === undefined) groups.push((group = new Group(this.caller, this.closed)));
    let giveUp = (): void => {};
    return new Promise<JobInfo>((resolve, reject) => {
      const waiter = { id, resolve, reject };
      giveUp = () => {
        group.remove(waiter);
        reject(cancelled(signal?.reason));
      };
      signal?.addEventListener("abort", giveUp);
      group.add(waiter);
    }).finally(() => signal?.removeEventListener("abort", giveUp));
  }
}

/**
 * Callers that share a call. When one joins, the group sends a new call with the same wait ID, which makes the server
 * respond to the previous one. Cancelling that one instead would cost a connection over HTTP/1.1, and over HTTP/2 the
 * server closes a connection that cancels too many calls.
 */
class Group {
  readonly waiters = new Set<Waiter>();
  private readonly waitId = newRequestId();
  /** At most two calls are open: the newest, and the one that it is replacing. */
  private open = 0;
  private sent = 0;
  /** Whether the group needs a new call. */
  private isOutdated = false;

  constructor(
    private readonly caller: Caller,
    private readonly closed: AbortSignal,
  ) {}

  add(waiter: Waiter): void {
    this.waiters.add(waiter);
    this.update();
  }

  /** After the last caller has left, a call without jobs ends the open one, so that the program can exit. */
  remove(waiter: Waiter): void {
    if (this.waiters.delete(waiter) && this.waiters.size === 0) this.update();
  }

  /** Callers that arrive together go into the same call. */
  private update(): void {
    if (!this.isOutdated) void Promise.resolve().then(() => this.send());
    this.isOutdated = true;
  }

  private async send(): Promise<void> {
    if (!this.isOutdated || this.open === 2) return;
    this.isOutdated = false;
    if (this.waiters.size === 0 && this.open === 0) return;
    const number = ++this.sent;
    this.open++;
    // A response is only for the callers that were there before its request, because their job may have been retried.
    const waiters = [...this.waiters];
    try {
      await this.call(waiters);
    } catch (thrown) {
      const error = toCorvoError(thrown);
      if (error.reason !== "CANCELLED" && (error.retryable || error.outcomeUnknown))
        await pause(Math.max(retryMs, error.retryAfterMs ?? 0), this.closed);
      else for (const waiter of waiters) if (this.waiters.delete(waiter)) waiter.reject(error);
    }
    this.open--;
    this.isOutdated ||= number === this.sent && this.waiters.size > 0;
    void this.send();
  }

  private async call(waiters: readonly Waiter[]): Promise<void> {
    const request = { jobIds: waiters.map(({ id }) => id), timeoutMs, waitId: this.waitId };
    let tries = 0;
    const response = await this.caller.read({ requestTimeoutMs }, async (options) =>
      tries++ > 0 && this.waiters.size === 0 ? undefined : this.caller.stub(JobService).awaitJobs(request, options),
    );
    const jobs = new Map(response?.jobs.map((job) => [job.id, job]));
    const errors = new Map(response?.errors.map((error) => [error.jobId, error]));
    for (const waiter of waiters) {
      const [job, error] = [jobs.get(waiter.id), errors.get(waiter.id)];
      if (job) waiter.resolve(decodeJobInfo(job));
      else if (error) waiter.reject(new CorvoError(error.message, { code: error.code, reason: error.reason }));
      if (job || error) this.waiters.delete(waiter);
    }
  }
}

/** Returns the result of a finished job, or throws if the job is dead or cancelled, or if its result could not be stored. */
export function resultOf({ id, state, resultJson, resultError, errors, releaseReason }: JobInfo): unknown {
  if (resultError) {
    const message = `Job ${id} has completed, but its result could not be stored. ${resultError}`;
    throw new CorvoError(message, { code: "data_loss", reason: "RESULT_NOT_STORED", job: id });
  }
  if (state === "completed") return resultJson === "" ? undefined : parseExactly(resultJson, "result");
  const why = state === "cancelled" ? releaseReason : errors.at(-1)?.error;
  throw new CorvoError(why || `job ${id} is ${state}`, { code: "aborted", reason: "JOB_FAILED", job: id });
}

/** Says where a job is when its caller's time is up, or returns its result after all. `id` is empty if the enqueue was late. */
export function resultAtTimeout(id: string, job: JobInfo | undefined, cause: unknown): unknown {
  if (job && ["completed", "dead", "cancelled"].includes(job.state)) return resultOf(job);
  const problem = job?.errors.at(-1)?.error || job?.releaseReason;
  const where = job ? `which is still ${job.state}${problem ? `: ${problem}` : "."}` : "which may still run.";
  const message = `Timed out while waiting for ${id ? `job ${id}` : "the job"}, ${where}`;
  throw new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT", job: id || undefined, cause });
}
