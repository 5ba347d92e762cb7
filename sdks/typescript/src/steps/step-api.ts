// The calls with which a handler uses durable steps and writes output, as applications see them.

import { recognizeInAllCopies } from "../core/copies.js";
import type { JobId } from "../core/enqueued.js";
import { CorvoError } from "../core/errors.js";
import type { LogLevel } from "../core/job-output.js";
import type { Usage } from "../jobs/agent.js";
import type { JobDefinition } from "../jobs/job.js";
import type { EnqueueOptions } from "../jobs/job-options.js";
import type { StandardSchema } from "../jobs/schema.js";

/**
 * The durable steps of a job. Each step has a name of up to 255 bytes that is unique within the job. After a wait or a
 * failure, the handler runs again from the top, and every finished step returns its stored result.
 *
 * When a job has to wait, it is suspended and frees its worker. The call then rejects with `Interrupted`, so that your
 * `finally` blocks run. When the job is cancelled, a call rejects with `JobCancelled`. Give a step an `undo` to reverse
 * it if the job fails or is cancelled.
 *
 * Every run gets the results in the same order, so `Promise.all` and `Promise.race` are safe to use with steps. A failure
 * arrives only after the functions of all parallel steps have finished. Misuse, such as a duplicate name or an invalid option, makes the job dead.
 */
export interface StepCalls {
  /** Runs a step whose result is parsed by a schema, which can restore types such as `Date`. */
  step<T>(name: string, run: (step: StepRun) => unknown, options: StepOptions<NoInfer<T>> & ParsedBy<T>): Promise<T>;
  /**
   * Runs a function and stores its result (up to 256 KiB as JSON), or returns the result that is already stored. The
   * function runs again if the worker crashes before the result is stored, so use `step.key` to make it idempotent.
   * A result that JSON would lose, such as `NaN`, a `Set` or a `Response`, or that is too large, fails the step for good.
   *
   * If the function throws, the attempt fails and is retried, and the call rejects with `Interrupted`. After the step's
   * last attempt, or if the function throws `outcome.discard()`, the call rejects with `StepFailed`.
   */
  step<T>(
    name: string,
    run: (step: StepRun) => T,
    options?: StepOptions<AfterJson<Awaited<NoInfer<T>>>>,
  ): Promise<AfterJson<Awaited<T>>>;
  /** Waits for `ms` milliseconds (up to 366 days), counted from the first time that the job reached this step. A negative duration does not wait. */
  sleep(name: string, ms: number): Promise<void>;
  /**
   * Waits until a time that is at most 366 days away. A time in the past does not wait. You can pass an ISO 8601 string
   * with a time zone, which is what a step gives you if its function returns a `Date`.
   */
  sleepUntil(name: string, time: Date | string): Promise<void>;
  /**
   * Waits for a signal from `client.signal` and returns its value, or undefined after the timeout. It also receives a
   * signal that was sent before the job reached this step. A signal that does not match `schema`, or that has an integer
   * which JavaScript would round, is skipped with a line in the job's log, and the wait goes on.
   */
  waitFor<T = unknown>(name: string, options?: WaitForOptions<T>): Promise<T | undefined>;
  /**
   * Asks a question (up to 4 KiB) and waits until a person approves or rejects it. The job continues in both cases. If a
   * replay asks a different question under the same name, the attempt fails with `STEP_CHANGED`.
   */
  approval(name: string, question: string, options?: WaitOptions): Promise<Approval>;
  /** Enqueues a child job without waiting for it to finish. */
  start<Payload, Result = unknown>(
    name: string,
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options?: NoInfer<ChildOptions<Result, Payload>>,
  ): Promise<Child<Result>>;
  /** Enqueues a child job and returns its result. Rejects with `StepFailed` if the child is dead, cancelled or deleted. */
  call<Payload, Result = unknown>(
    name: string,
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options?: NoInfer<ChildOptions<Result, Payload>>,
  ): Promise<Result>;
  /**
   * Enqueues a child job for each payload, as the steps `name/0`, `name/1` and so on. When all have finished, it returns
   * their results in order, or rejects with `StepFailed` for the first child in the list that failed. A replay finds
   * each child by its payload, so the list may change its order, grow or shrink.
   */
  callAll<Payload, Result = unknown>(
    name: string,
    job: JobDefinition<Payload, Result, unknown> | string,
    payloads: readonly NoInfer<Payload>[],
    options?: NoInfer<ChildOptions<Result, Payload>>,
  ): Promise<Result[]>;
  /**
   * Waits for the first of several children and signals. Unlike the losers of `Promise.race`, the other signals stay
   * unread. Rejects with `StepFailed` if the first child to finish has failed.
   */
  first<Result = unknown>(name: string, options: FirstOptions<Result>): Promise<Winner<Result>>;
  /**
   * Guards new code. It returns false for jobs that had passed this point before you added the call, and true otherwise.
   * If you have also removed all steps that a job had recorded after this point, its attempt fails with `STEP_CHANGED`.
   */
  patched(name: string): Promise<boolean>;
}

/** Writes to a job's output, which `client.output`, the dashboard and browsers can follow. Output never fails a job. */
export interface OutputCalls {
  /**
   * Appends text, such as a model's tokens. A step's first call replaces what its earlier attempts have written, even if
   * `text` is empty.
   */
  write(text: string): void;
  /** Appends a value of up to 64 KiB as JSON. A value that cannot be stored is replaced by a warning in the job's log. */
  data(value: unknown): void;
  /** Appends a log line at the level `info`. Use `log.debug`, `log.warn` or `log.error` for the other levels. */
  readonly log: LogFunction & Readonly<Record<LogLevel, LogFunction>>;
}

type LogFunction = (message: string, fields?: Record<string, unknown>) => void;

/** The argument of a step's function. */
export interface StepRun extends OutputCalls {
  /**
   * `<job ID>/<iteration>/<step name>`. Use it as an idempotency key. It is the same in every attempt, and changes only
   * if `fromStep` or `fromStart` repeats the step after it has completed or may have been undone. It then has
   * `<iteration>.<generation>`.
   */
  readonly key: string;
  /**
   * Aborted when the function should stop. Pass it to `fetch` and other slow calls. It is aborted together with the job's
   * `signal`, and with the reason `TIMEOUT` after the step's `timeoutMs`. A cancellation aborts it only with `force`.
   */
  readonly signal: AbortSignal;
  /** Reports tokens and cost, even if the function then fails. Several calls add up, under the last model that you name. */
  usage(usage: Usage): void;
}

/**
 * The argument of an undo. Its `key` is the undo's own idempotency key, and `originalKey` is that of the step to undo. If
 * `completed` is false, that step has failed or was interrupted, so its action may or may not have happened.
 */
export type UndoRun<Result = unknown> = StepRun & { readonly originalKey: string } & (
    | { readonly completed: true; readonly result: Result }
    | { readonly completed: false; readonly result: undefined }
  );

/** The options of `job.step`. */
export interface StepOptions<Result = unknown> {
  /**
   * Reverses the step's action if the job fails for good or is cancelled, even if this step is the one that has failed.
   * Undos run after the handler has ended and its children have stopped, one at a time and latest first. Each is recorded
   * as the step `NAME~undo`, has this step's `timeoutMs` and the job's attempts, and cannot call other steps. If one fails
   * for good, the job is dead, and a retry continues with that undo.
   */
  undo?: (undo: UndoRun<Result>) => unknown;
  /**
   * Reserves this many US dollars in the job's budgets before the function runs, so that parallel jobs cannot overrun
   * them. The cost that you report with `step.usage` then replaces the reservation. If the function reports
   * nothing, or tokens without a cost, the whole amount is charged, even if it throws. Default: 0.
   */
  reserveUsd?: number;
  /** How many attempts the function has in total, from 1 to 1,000. Default: the job's `maxAttempts`. */
  maxAttempts?: number;
  /**
   * How long each attempt of the function may run, in ms. Then `step.signal` is aborted. If the function throws, or has not
   * returned after the worker's `stuckGraceMs`, that attempt fails with the reason `TIMED_OUT`. A result that arrives
   * before then is stored. Default: no limit.
   */
  timeoutMs?: number;
  /**
   * Lets the function start and finish although the job has been asked to cancel. Set it for steps that undo work, such
   * as a refund. A forced cancellation still stops the job. Default: false.
   */
  uncancellable?: boolean;
}

interface ParsedBy<T> {
  /**
   * Parses the stored value. If the value does not match, the attempt fails with `STEP_CHANGED`. A function's new result
   * is checked before it is stored, and a mismatch counts as an error of the function.
   */
  schema: StandardSchema<unknown, T>;
}

/** The options of every step that waits for something other than the clock. */
export interface WaitOptions {
  /** How long to wait, in ms. The default and the maximum are 366 days. */
  timeoutMs?: number;
}

/** The options of `job.waitFor`. */
export interface WaitForOptions<T = unknown> extends WaitOptions {
  /** Parses the signal's value. A signal that does not match is skipped, and the wait goes on. */
  schema?: StandardSchema<unknown, T>;
  /** The name of the signal. Default: the name of the step. */
  signal?: string;
}

/** The options of `job.first`. */
export interface FirstOptions<Result = unknown> extends WaitOptions {
  /** Up to 1,000 children from `job.start`. The children that lose keep running until this job finishes. */
  children?: readonly Child<Result>[];
  /** The names of up to 100 signals. */
  signals?: readonly string[];
}

/** The result of `job.first`. `name` is the name of the child's step, or of the signal. */
export type Winner<Result = unknown> =
  | { kind: "child"; name: string; value: Result }
  | { kind: "signal"; name: string; value: unknown }
  | { kind: "timeout"; name?: undefined; value?: undefined };

/** The result of `job.approval`. */
export interface Approval {
  /** False if the person rejected the question, or if nobody answered in time. */
  approved: boolean;
  timedOut: boolean;
  /** The user or API key that answered, or an empty string. */
  actor: string;
  note: string;
}

/** The options of a child job. A child is always a new job, so it cannot be deduplicated or join a batch. */
export interface ChildOptions<Result = unknown, Payload = unknown>
  extends Omit<EnqueueOptions, "uniqueKey" | "idempotencyKey" | "dependsOn" | "batchId" | "parentId"> {
  /**
   * Reverses the child's work if this job fails for good or is cancelled, like the `undo` of a step. It runs once for each
   * child, after that child has finished, unless the child has rolled back with its own undos. So if the child's step voids
   * a charge and this undo refunds it, only one of them runs. You cannot combine it with `detached`.
   */
  undo?: (undo: UndoRun<Result> & { readonly childId: string; readonly payload: Payload }) => unknown;
  /** Lets the child keep running when this job finishes. By default, an unfinished child is then cancelled. */
  detached?: boolean;
  /**
   * Lets a replay use the recorded child although its queue or payload differs, for example because the payload has a
   * timestamp. `callAll` then matches children by their position. By default, the attempt fails with `STEP_CHANGED`.
   */
  payloadMayVary?: boolean;
  /** Lets the child start and finish although this job has been asked to cancel, unless that is forced. Default: false. */
  uncancellable?: boolean;
}

/** A child job that `job.start` has enqueued. */
export interface Child<Result = unknown> {
  readonly id: JobId<Result>;
  /** The name of the step that enqueued the child. */
  readonly name: string;
  /** Waits for the child's result. Rejects with `StepFailed` if the child is dead, cancelled or deleted. */
  result(): Promise<Result>;
}

type Json = string | number | boolean | null | undefined | readonly Json[] | { readonly [key: string]: Json };

/** The type of a value after a round trip through JSON, in which a `Date` becomes a string. */
export type AfterJson<T> = T extends Json
  ? T
  : T extends { toJSON(): infer Converted }
    ? Converted
    : T extends object
      ? { [Key in keyof T]: AfterJson<T[Key]> }
      : T;

/**
 * The error of a step that has failed for good. If you do not catch it, the job runs its undos and is dead.
 *
 * `reason` is `STEP_FAILED` if the step's function threw, and otherwise `CHILD_DEAD`, `CHILD_UNDO_FAILED`,
 * `CHILD_CANCELLED`, `CHILD_DELETED`,
 * `TIMED_OUT`, `INTERRUPTED` (its worker crashed or ran out of time), `TOO_LARGE`, `INVALID_JSON`, `DEADLOCK` or
 * `BUDGET_EXCEEDED`. For a child, `job` is its ID.
 */
export class StepFailed extends CorvoError {
  static {
    recognizeInAllCopies(StepFailed, "StepFailed");
  }

  /** The name of the step. */
  readonly step: string;
  /** The message of the original error. The error object itself is not stored. */
  readonly error: string;
  /** The step's idempotency key. Use it to void an action whose outcome you do not know, for example after a timeout. */
  readonly key: string;

  /** @internal */
  constructor(record: { name: string; error: string; errorReason: string; childJobId: string }, key: string) {
    super(`Step "${record.name}" failed: ${record.error || "it was cancelled"}`, {
      code: "aborted",
      reason: record.errorReason || "STEP_FAILED",
      job: record.childJobId || undefined,
    });
    this.name = "StepFailed";
    this.step = record.name;
    this.error = record.error;
    this.key = key;
  }
}

/**
 * The error of a step call after the job has been asked to cancel. If you catch it, the steps that you start afterwards
 * run as usual. The job then runs its undos and is cancelled, whether your handler returns or rethrows this error.
 *
 * It is not a `StepFailed`, so a fallback for a failed step does not keep a cancelled job going.
 */
export class JobCancelled extends CorvoError {
  static {
    recognizeInAllCopies(JobCancelled, "JobCancelled");
  }

  /** The name of the step that was cancelled. */
  readonly step: string;
  /** That step's idempotency key. Use it to void its action if its function may have been running. */
  readonly key: string;

  /** @internal */
  constructor(step: string, key: string) {
    super(`The job was cancelled at step "${step}".`, { code: "aborted", reason: "JOB_CANCELLED" });
    this.name = "JobCancelled";
    this.step = step;
    this.key = key;
  }
}

/**
 * The error of a step call when this run of the handler is over: the job is suspended, a step will be retried, the lease
 * is lost or the worker is stopping. Let it propagate. If you catch it, no further step starts, and whatever the handler
 * returns or throws is ignored.
 *
 * `reason` is `SUSPENDED` if the job has to wait, and otherwise `INTERRUPTED`. `cause` is the error that ended the run, if any.
 */
export class Interrupted extends CorvoError {
  static {
    recognizeInAllCopies(Interrupted, "Interrupted");
  }

  /** @internal */
  constructor(isSuspended: boolean, cause?: unknown) {
    const what = isSuspended ? "The job has left this worker to wait for a step" : "This run of the handler is over";
    super(`${what}. Rethrow this error, and catch only StepFailed and JobCancelled to undo steps.`, {
      code: "aborted",
      reason: isSuspended ? "SUSPENDED" : "INTERRUPTED",
      cause,
    });
    this.name = "Interrupted";
  }
}
