// The calls with which a handler uses durable steps, as applications see them.

import type { JobId } from "../core/enqueued.js";
import type { Usage } from "../jobs/agent.js";
import type { JobDefinition } from "../jobs/job.js";
import type { EnqueueOptions } from "../jobs/job-options.gen.js";
import type { OutputCalls } from "../jobs/output-calls.js";
import type { StandardSchema } from "../jobs/schema.js";

/**
 * The durable steps of a job. After a wait or a crash, the handler runs again from the top, and every finished call
 * returns its stored result. Each call needs a name that is unique in its branch, and that has at most 255 bytes
 * together with the names of its groups.
 *
 * Await each call before you make the next one, and use `all` or `map` to run calls concurrently. Overlapping calls, a
 * repeated name or an invalid option park the job.
 *
 * A call that has failed for good rejects with `StepFailed`. When the job leaves this worker, for example to wait, its
 * calls reject with `Interrupted`, so that your `finally` blocks run.
 */
export interface StepCalls<Job> {
  /** Runs a step whose result is parsed by a schema, which can restore types such as `Date`. */
  step<T, UndoPayload = unknown>(
    name: string,
    run: (step: StepRun) => unknown,
    options: StepOptions<UndoPayload> & ParsedBy<T>,
  ): Promise<T>;
  /**
   * Runs a function and stores its result (up to 4 MB as JSON), or returns the result that is already stored. The
   * function runs again if it throws or its worker crashes, so pass `step.key` to other services. A result that JSON
   * would lose, such as `NaN`, a `Set` or a `Response`, parks the job.
   *
   * The call rejects with `StepFailed` after the step's last attempt, or if the function calls `outcome.discard()`.
   */
  step<T, UndoPayload = unknown>(
    name: string,
    run: (step: StepRun) => T,
    options?: StepOptions<UndoPayload>,
  ): Promise<AfterJson<Awaited<T>>>;
  /** Waits for `ms` milliseconds (up to 366 days), counted from the first time that the job reached this call. */
  sleep(name: string, ms: number): Promise<void>;
  /**
   * Waits until a time that is at most 366 days away. A time in the past does not wait. You can pass an ISO 8601 string
   * with a time zone, which is what a step gives you if its function returns a `Date`.
   */
  sleepUntil(name: string, time: Date | string): Promise<void>;
  /** Waits for a signal, and returns `default` if none has arrived after `timeoutMs`. */
  waitFor<T = unknown, Default = T>(
    name: string,
    options: WaitForOptions<T> & { default: Default },
  ): Promise<T | Default>;
  /**
   * Waits for a signal from `client.signal` and returns its value, even if it was sent before the job reached this
   * call. After `timeoutMs`, it rejects with a `StepFailed` whose reason is `timed_out`.
   */
  waitFor<T = unknown>(name: string, options?: WaitForOptions<T>): Promise<T>;
  /**
   * Asks a question (up to 4 KiB) and waits until a person approves it. Otherwise it rejects with a `StepFailed` whose
   * reason is `rejected` or `timed_out`.
   */
  approval(name: string, question: string, options?: WaitOptions): Promise<Approval>;
  /**
   * Enqueues a child job without waiting for it to finish. The child runs on if this job completes or continues, unless
   * it is `attached` or has lost in `first`. It is cancelled if this job rolls back.
   */
  start<Payload, Result = unknown>(
    name: string,
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options?: StartOptions,
  ): Promise<Child<Result>>;
  /** Enqueues a child job and returns its result. Rejects with `StepFailed` if the child is dead, cancelled or deleted. */
  call<Payload, Result = unknown>(
    name: string,
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options?: ChildOptions,
  ): Promise<Result>;
  /**
   * Enqueues a child job for each payload, as the steps `name/0`, `name/1` and so on, and returns their results in
   * order. It is like `map` over `call`, but the job wakes up only once, when all children have finished.
   */
  callAll<Payload, Result = unknown>(
    name: string,
    job: JobDefinition<Payload, Result, unknown> | string,
    payloads: readonly NoInfer<Payload>[],
    options?: ChildOptions,
  ): Promise<Result[]>;
  /**
   * Waits for the first of several children and signals, or for the timeout. The other signals stay unread. Rejects
   * with `StepFailed` if the first child to finish has failed.
   */
  first<Result = unknown>(name: string, options: FirstOptions<Result>): Promise<Winner<Result>>;
  /**
   * Runs branches concurrently, and returns their results by key. Each branch must use the `job` that it is given. Once
   * a branch has thrown, no further one begins, and the call rejects when those that have begun have ended.
   *
   * @example await job.all("prepare", { stock: (job) => job.step("reserve", reserve), money: (job) => job.step("charge", charge) });
   */
  all<Branches extends Record<string, (job: Job) => unknown>>(
    name: string,
    branches: Branches,
  ): Promise<{ [Key in keyof Branches]: Awaited<ReturnType<Branches[Key]>> }>;
  /**
   * Runs a branch for each item, like `all`, and returns the results in order. The items must be JSON, and must be the
   * same in every replay, so take them from the payload or from an earlier step.
   */
  map<Item, Result>(
    name: string,
    items: readonly Item[],
    branch: (item: Item, job: Job) => Result,
    options?: MapOptions,
  ): Promise<Awaited<Result>[]>;
  /**
   * Runs the undos of the failed steps that a caught `StepFailed` stands for, and waits until they have completed. A step
   * that has run out of attempts may have acted, so if it has an undo, the job is parked at its end unless the handler
   * has called `undo` or `keep`.
   */
  undo(name: string, error: unknown): Promise<void>;
  /** Like `undo`, but leaves whatever the failed steps have done in place. A later rollback still undoes them. */
  keep(name: string, error: unknown): Promise<void>;
  /** Guards new code. It returns false for jobs that had passed this point before you added the call, and true otherwise. */
  patched(name: string): Promise<boolean>;
}

/** The argument of a step's function. */
export interface StepRun extends OutputCalls {
  /** An idempotency key, which is the same in every attempt of this step. */
  readonly key: string;
  /** The number of this attempt of the step, starting at 1. */
  readonly attempt: number;
  /**
   * Aborted when the function should stop: together with the job's `signal`, or with the reason `TIMEOUT` after the
   * step's `timeoutMs`. Pass it to `fetch` and other slow calls. A cancellation aborts it only with `force`.
   */
  readonly signal: AbortSignal;
  /** Reports tokens and cost, even if the function then fails. Several calls add up, under the last model that you name. */
  usage(usage: Usage): void;
}

/** The options of `job.step`. */
export interface StepOptions<UndoPayload = unknown> {
  /**
   * The job that reverses this step if the workflow gives up or is cancelled. It also runs if the step has failed or
   * was interrupted, because the function may have acted. Its handler finds the step's key and result in `job.undoing`.
   */
  undo?: Undo<UndoPayload>;
  /**
   * Marks a point of no return. Once the step has started, the workflow cannot be cancelled, and is parked instead of
   * rolled back, unless this function discards. Default: false.
   */
  irreversible?: boolean;
  /** How many attempts the function has in total, from 1 to 1,000. Default: the job's `maxAttempts`. */
  maxAttempts?: number;
  /**
   * How long each attempt may run, in ms. Then `step.signal` is aborted, and the attempt fails unless the function
   * returns within the worker's `stuckGraceMs`. Default: no limit.
   */
  timeoutMs?: number;
  /**
   * Reserves this many US dollars in the job's budgets before the function runs, so that parallel jobs cannot overrun
   * them. The cost that you report with `step.usage` then replaces the reservation. If the function reports
   * nothing, or any tokens without a cost, the whole amount is charged, even if it throws. Default: 0.
   */
  reserveUsd?: number;
}

/** The job that reverses a step. It has the options of its definition, unless `options` replaces them. */
export interface Undo<Payload = unknown> {
  job: JobDefinition<Payload, unknown, unknown> | string;
  payload: NoInfer<Payload>;
  options?: Omit<ChildOptions, "detached">;
}

interface ParsedBy<T> {
  /** Parses the result. A new result that does not match parks the job, and a stored one gives `STEP_CHANGED`. */
  schema: StandardSchema<unknown, T>;
}

/** The options of `job.map`. */
export interface MapOptions {
  /** How many branches may run at once. A job keeps the value with which it first reached the call. Default: all. */
  concurrency?: number;
}

/** The options of every call that waits for something other than the clock. */
export interface WaitOptions {
  /** How long to wait, in ms. The default and the maximum are 366 days. */
  timeoutMs?: number;
}

/** The options of `job.waitFor`. */
export interface WaitForOptions<T = unknown> extends WaitOptions {
  /** Parses the signal's value. One that does not match is skipped, and parks the job if none matches before the timeout. */
  schema?: StandardSchema<unknown, T>;
  /** The name of the signal. Default: the name of the call, without its groups. */
  signal?: string;
}

/** The options of `job.first`. */
export interface FirstOptions<Result = unknown> extends WaitOptions {
  /** Up to 1,000 children from `job.start`. The children that lose keep running until this job finishes. */
  children?: readonly Child<Result>[];
  /** The names of up to 100 signals. */
  signals?: readonly string[];
}

/** The result of `job.first`. `name` is the child's `name`, or the name of the signal. */
export type Winner<Result = unknown> =
  | { kind: "child"; name: string; value: Result }
  | { kind: "signal"; name: string; value: unknown }
  | { kind: "timeout"; name?: undefined; value?: undefined };

/** The result of `job.approval`. */
export interface Approval {
  /** The user or API key that approved, or an empty string. */
  actor: string;
  note: string;
}

/** The options of a child job. A child is always a new job, so it cannot be deduplicated or join a batch. */
export interface ChildOptions
  extends Omit<EnqueueOptions, "uniqueKey" | "idempotencyKey" | "dependsOn" | "batchId" | "parentId"> {
  /** Lets the child keep running even if this job rolls back, and keeps its undos apart. Default: false. */
  detached?: boolean;
}

/** The options of `job.start`. */
export interface StartOptions extends ChildOptions {
  /** Cancels the child when this job completes or continues, as a reminder or a watchdog needs. Default: false. */
  attached?: boolean;
}

/** A child job that `job.start` has enqueued. */
export interface Child<Result = unknown> {
  readonly id: JobId<Result>;
  /** The name that you passed to `start`. */
  readonly name: string;
  /** @internal */
  readonly fullName: string;
  /**
   * Waits for the child's result. Call it once, in the branch that started the child. Rejects with `StepFailed` if the
   * child is dead, cancelled or deleted.
   */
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
