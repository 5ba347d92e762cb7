// A handler, and the context that it receives with each job.
import type { CommitOptions, Committed } from "../client/commit.js";
import type { Usage } from "../jobs/agent.js";
import type { FetchedJob } from "../jobs/fetched-job.js";
import type { Outcome } from "../jobs/outcome.js";
import type { StandardSchema } from "../jobs/schema.js";
import type { OutputCalls, StepCalls } from "../steps/step-api.js";

/**
 * Processes one job. Its return value is stored as the job's result, and a thrown error fails the attempt. Return or
 * throw an `Outcome` to snooze, discard or cancel the job instead.
 */
export type Handler<Payload, Result> = (
  payload: Payload,
  context: JobContext<Payload>,
) => Promise<Result | Outcome> | Result | Outcome;

/**
 * Turns an error that a handler threw into an outcome, such as `outcome.discard()`. Return undefined to fail the
 * attempt as usual.
 */
export type OnError = (error: unknown, context: JobContext) => Outcome | undefined | Promise<Outcome | undefined>;

/** The handler of one queue, with its options. */
export interface Handling {
  readonly handler: Handler<unknown, unknown>;
  readonly schema: StandardSchema | undefined;
  readonly onError: OnError | undefined;
  readonly timeoutMs: number | undefined;
  readonly weight: number | undefined;
}

/** The second argument of a handler: the job's details, its abort signal, and functions that report to the server. */
export interface JobContext<Payload = unknown> extends StepCalls, OutputCalls {
  /** The job's ID. */
  readonly id: string;
  /** The job, with its ID, attempt number, tags, flow and last checkpoint. */
  readonly job: FetchedJob<Payload>;
  /**
   * The fencing token, a number that increases with every delivery. Store it with your own writes and reject smaller
   * tokens, so that a stalled worker cannot overwrite a newer result.
   */
  readonly fence: number;
  /**
   * Aborted when the handler should stop. Pass it to `fetch` and other slow calls.
   *
   * `signal.reason` is a `CorvoError`. Its `reason` is `LEASE_LOST` if the job was cancelled or its lease expired,
   * `TIMEOUT` after the job's `timeLimitMs` or the handler's `handlerTimeoutMs`, or `SHUTDOWN` after the worker's
   * `shutdownTimeoutMs`. After `SHUTDOWN`, you have 2 seconds to save a checkpoint before the job is released to another
   * worker. The reason is `INTERRUPTED` when a step has ended the attempt.
   *
   * A suspension does not abort the signal, so that a parallel branch can finish its read and reach its next step. Nor
   * does a plain cancellation of a job with steps, which reaches the handler as `JobCancelled`.
   */
  readonly signal: AbortSignal;
  /**
   * When the lease expires unless it is renewed, by the server's clock. The worker renews it automatically. It is
   * undefined until the first heartbeat.
   */
  readonly leaseExpiresAt: Date | undefined;
  /**
   * Saves the handler's state, so that the next attempt can resume from `job.checkpoint`. The value can be any JSON of
   * up to 256 KiB. Rejects with the reason `LEASE_LOST` if this worker no longer has the job.
   */
  checkpoint(value: unknown): Promise<void>;
  /**
   * Reports the tokens and cost that were used since the last report, and returns true if the job has exceeded a
   * budget. If that budget holds or cancels the job, `signal` is aborted. Rejects with the reason `LEASE_LOST` if this
   * worker no longer has the job.
   */
  usage(usage: Usage): Promise<boolean>;
  /**
   * Reports the real cost of this attempt to one of the job's rate limits, such as the tokens that a model has used. It
   * replaces the cost that the job was enqueued with, and several calls for one limit add up. The sum is sent with the
   * attempt's outcome. Throws a `RangeError` if the job does not use the limit, or if `cost` is not 0 to 1,000,000,000.
   */
  charge(limit: string, cost: number): void;
  /**
   * Publishes the job's progress, such as `{ percent: 40 }`, to the dashboard and to event subscribers. You do not have
   * to await it. Rejects with the reason `LEASE_LOST` if this worker no longer has the job.
   */
  progress(value: Record<string, unknown>): Promise<void>;
  /**
   * Atomically saves a checkpoint, reports usage and enqueues child jobs. It also completes the job, so that the
   * handler's return value is ignored, unless you set `keep: true`. Rejects if this worker no longer has the job.
   */
  commit<Payloads extends readonly unknown[]>(commit: CommitOptions<Payloads>): Promise<Committed>;
}
