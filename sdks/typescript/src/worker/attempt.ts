// Runs one attempt: it calls the handler, and decides from the result or the error what to report to the server.

import { scopes } from "../core/job-scope.js";
import { Outcome, type Verdict, verdictOn } from "../jobs/outcome.js";
import { type StandardSchema, validated } from "../jobs/schema.js";
import { inTrace, isTracing } from "../jobs/trace.js";
import { JobCancelled, StepFailed } from "../steps/step-api.js";
import type { Delivery, JobContext } from "./delivery.js";
import { type Middleware, through } from "./middleware.js";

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

/**
 * Runs one attempt: validates the payload, calls the middleware and the handler, and decides what to report. Never
 * rejects.
 */
export async function attempt(
  delivery: Delivery,
  handling: Handling | undefined,
  middleware: readonly Middleware[],
): Promise<Verdict> {
  const { job } = delivery;
  delivery.handling = handling;
  try {
    if (job.stepsCursor !== "") await delivery.openExecution().load();
    // Most attempts need no wrapper, and each one costs promises.
    const isPlain = handling && !handling.schema && middleware.length === 0 && !isTracing() && !scopes.coverHandlers;
    const returned = await (isPlain ? delivery.run(handling.handler) : runWrapped(delivery, middleware));
    const halt = delivery.execution?.halt;
    return delivery.conclude(halt && !halt.stepError ? halt.verdict : verdictOn(returned, job));
  } catch (thrown) {
    const halt = delivery.execution?.halt;
    const isDecided = halt && (!halt.stepError || halt.stepError.thrown === thrown);
    return delivery.conclude(isDecided ? halt.verdict : await verdictOnError(thrown, delivery, handling));
  }
}

/** Middleware sees the error of a handler that a shutdown has cut off, but cannot replace it. */
function runWrapped(delivery: Delivery, middleware: readonly Middleware[]): Promise<unknown> {
  let cutOff: { thrown: unknown } | undefined;
  const handle = () =>
    validateAndHandle(delivery).catch((thrown) => {
      if (isCutOff(thrown, delivery)) cutOff = { thrown };
      throw thrown;
    });
  const run = () =>
    inTrace(delivery.job, () =>
      through(middleware, delivery, handle).finally(() => cutOff && Promise.reject(cutOff.thrown)),
    );
  return scopes.coverHandlers ? scopes.storage.run({ delivery, step: "" }, run) : run();
}

async function validateAndHandle(delivery: Delivery): Promise<unknown> {
  const { job, handling } = delivery;
  if (!handling) throw new Error(`This worker has no handler for queue "${job.queue}". Add one with worker.handle().`);
  if (handling.schema) job.restore(await validated(handling.schema, job.payload));
  return delivery.run(handling.handler);
}

/**
 * Decides what to report after a handler threw. If `onError` throws too, its error replaces the original. Never
 * rejects.
 */
export async function verdictOnError(
  thrown: unknown,
  context: Delivery,
  handling: Handling | undefined,
): Promise<Verdict> {
  if (isCutOff(thrown, context)) return failed(thrown);
  try {
    const chosen = thrown instanceof Outcome ? thrown : await handling?.onError?.(thrown, context);
    return chosen ? verdictOn(chosen, context.job) : failed(thrown);
  } catch (second) {
    if (second instanceof Outcome) return verdictOnError(second, context, undefined);
    return failed(second);
  }
}

/** Once a shutdown has interrupted a handler, every error counts as its result, unless the handler chose an outcome. */
function isCutOff(thrown: unknown, delivery: Delivery): boolean {
  return delivery.isShuttingDown && !(thrown instanceof Outcome);
}

/** A step that has failed for good, or was cancelled, would fail in every further attempt too. */
function failed(thrown: unknown): Verdict {
  const isFinal = thrown instanceof StepFailed || thrown instanceof JobCancelled;
  return { call: "fail", thrown, how: isFinal ? { final: true } : {} };
}
