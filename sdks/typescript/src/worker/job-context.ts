// A handler, and the context that it receives with each job.
import type { JobDefaultsInit } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { CommitOptions, Committed } from "../client/commit.js";
import type { Usage } from "../jobs/agent.js";
import type { FetchedJob } from "../jobs/fetched-job.gen.js";
import type { JobDefinition } from "../jobs/job.js";
import type { OutputCalls } from "../jobs/output-calls.js";
import type { StandardSchema } from "../jobs/schema.js";
import type { StepCalls } from "../steps/step-api.js";

/**
 * Processes one job. Its return value is stored as the job's result, and a thrown error fails the attempt. Call an
 * outcome, such as `outcome.snooze`, to end the attempt in another way.
 */
export type Handler<Payload, Result> = (payload: Payload, job: JobContext<Payload>) => Promise<Result> | Result;

/**
 * Chooses an outcome for an error that a handler or a step's function has thrown, by calling one such as
 * `outcome.discard()`. If it returns, the attempt fails as usual. It is not asked about a `StepFailed`.
 */
export type OnError = (error: unknown, job: JobContext) => unknown;

/** The handler of one queue, with its options. */
export interface Handling {
  readonly jobDefaults?: JobDefaultsInit;
  /** The job's definition if it has a flow, until the worker has warned of a job without that flow. */
  withFlow?: JobDefinition<never, unknown, unknown>;
  readonly handler: Handler<unknown, unknown>;
  readonly schema: StandardSchema | undefined;
  readonly parsePayload: boolean;
  readonly onError: OnError | undefined;
  readonly timeoutMs: number | undefined;
  readonly weight: number | undefined;
}

type JobFields<Payload> = Omit<FetchedJob<Payload>, "restore" | "stepsCursor">;

/** The second argument of a handler: the job's details, its abort signal, and functions that report to the server. */
export interface JobContext<Payload = unknown> extends JobFields<Payload>, StepCalls<JobContext<Payload>>, OutputCalls {
  /**
   * The fencing token, a number that increases with every delivery. Store it with your own writes and reject smaller
   * tokens, so that a stalled worker cannot overwrite a newer result.
   */
  readonly fence: number;
  /**
   * Aborted when the handler should stop. Pass it to `fetch` and other slow calls.
   *
   * `signal.reason` is a `CorvoError`. Its `reason` is `TIMEOUT` after the job's `timeLimitMs` or the handler's
   * `handlerTimeoutMs`, and a result that you still return then completes the job. It is `LEASE_LOST` if the job was
   * cancelled, held, retried or deleted, or if its lease has expired. It is `SHUTDOWN` after the worker's
   * `shutdownTimeoutMs`, and you then have `shutdownGraceMs` to save a checkpoint before the job is released to another worker.
   * A plain return then counts as stopping, so call `outcome.complete` if the work is done.
   *
   * Neither a suspension nor the cancellation of a workflow aborts the signal, unless the cancellation is forced.
   */
  readonly signal: AbortSignal;
  /**
   * When the lease expires unless it is renewed, by the server's clock. The worker renews it automatically. It is
   * undefined until the first heartbeat.
   */
  readonly leaseExpiresAt: Date | undefined;
  /**
   * Saves the handler's state, so that the next attempt can resume from `job.lastCheckpoint`. The value can be any JSON of
   * up to 4 MB by default. Rejects with the reason `LEASE_LOST` if this worker no longer has the job.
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
   * to await it. It never rejects, and a value that cannot be stored is dropped with a warning in the job's log.
   */
  progress(value: Record<string, unknown>): Promise<void>;
  /**
   * Atomically saves a checkpoint, reports usage and enqueues child jobs. It also completes the job, so that the
   * handler's return value is ignored, unless you set `keep: true`. Rejects if this worker no longer has the job.
   */
  commit<Payloads extends readonly unknown[]>(commit: CommitOptions<Payloads>): Promise<Committed>;
}
