// Runs one attempt: it calls the handler, and decides from the result or the error what to report to the server.

import { isDeepStrictEqual } from "node:util";
import { scopes } from "../core/job-scope.js";
import { jsonText } from "../core/json.js";
import type { FetchedJob } from "../jobs/fetched-job.gen.js";
import { Outcome, type Verdict, verdictOnOutcome, verdictOnResult } from "../jobs/outcome.js";
import { requireSame, type StandardSchema, validated } from "../jobs/schema.js";
import { isTracing, openTelemetry } from "../jobs/trace.js";
import { Spans } from "../steps/spans.js";
import { failedStepsOf, meaningOf } from "../steps/step-errors.js";
import { Execution } from "../steps/step-execution.js";
import type { Delivery } from "./delivery.js";
import type { Handling } from "./job-context.js";
import { type Middleware, through } from "./middleware.js";

/**
 * Runs one attempt: validates the payload, calls the middleware and the handler, and decides what to report. Never
 * rejects.
 */
export function attempt(
  delivery: Delivery,
  handling: Handling | undefined,
  middleware: readonly Middleware[],
): Promise<Verdict> {
  delivery.handling = handling;
  return scopes.run({ delivery, step: "" }, attemptInScope, delivery, middleware);
}

async function attemptInScope(delivery: Delivery, middleware: readonly Middleware[]): Promise<Verdict> {
  const { handling } = delivery;
  const api = isTracing() && (await openTelemetry());
  if (api) delivery.spans = new Spans(api, delivery.job);
  if (delivery.job.stepsCursor !== "") {
    delivery.execution = new Execution(delivery);
    await delivery.execution.load();
    if (delivery.execution.halt) return delivery.execution.halt;
  }
  try {
    // Most attempts need no wrapper, and each one costs promises.
    const isPlain = handling && !handling.schema && middleware.length === 0 && !api;
    const result = await (isPlain ? delivery.run(handling.handler) : runWrapped(delivery, middleware));
    return delivery.execution?.halt ?? verdictOnResult(result);
  } catch (thrown) {
    if (delivery.execution?.halt) return delivery.execution.halt;
    const verdict = verdictOnError(delivery, await delivery.askOnError(thrown));
    // Middleware and `onError` can decide before the handler has run, but must not end a job that has unreached records.
    if (verdict.call === "ack" || verdict.by?.kind === "discard" || verdict.by?.kind === "cancel")
      delivery.execution?.requireReplayed();
    return delivery.execution?.halt ?? verdict;
  }
}

function verdictOnError({ job, stoppedBy }: Delivery, thrown: unknown): Verdict {
  const meaning = meaningOf(thrown);
  // Node's functions throw "The operation was aborted", and keep the signal's reason as the cause.
  if (!meaning)
    return { call: "fail", thrown: stoppedBy && Object(thrown).cause === stoppedBy ? stoppedBy : thrown, how: {} };
  const verdict: Verdict =
    meaning instanceof Outcome
      ? verdictOnOutcome(meaning, job)
      : { call: "fail", thrown, how: { final: true, reason: meaning.reason } };
  if (verdict.call === "fail" && verdict.how.reason) verdict.how.failedSteps = failedStepsOf(thrown);
  return verdict;
}

/** Middleware sees the error of a handler that a shutdown has cut off, but cannot replace it. */
function runWrapped(delivery: Delivery, middleware: readonly Middleware[]): Promise<unknown> {
  let cutOff: { thrown: unknown } | undefined;
  const handle = () =>
    validateAndHandle(delivery).catch((thrown) => {
      if (delivery.isShuttingDown && !meaningOf(thrown)) cutOff = { thrown };
      throw thrown;
    });
  const run = async () =>
    through(middleware, delivery.job, handle).finally(() => cutOff && Promise.reject(cutOff.thrown));
  return delivery.spans ? delivery.spans.inHandler(run) : run();
}

async function validateAndHandle(delivery: Delivery): Promise<unknown> {
  const { job, handling } = delivery;
  if (!handling) throw new Error(`This worker has no handler for queue "${job.queue}". Add one with worker.handle().`);
  if (handling.schema) job.restore(await payloadFor(handling.schema, job));
  return delivery.run(handling.handler);
}

/** Validates a payload. If the handler may have run before, it must not get another value, such as a random default. */
async function payloadFor(schema: StandardSchema, job: FetchedJob): Promise<unknown> {
  if (!job.mayHaveRun) return validated(schema, job.payload);
  const one = await validated(schema, structuredClone(job.payload)); // Some schemas change their input.
  const other = await validated(schema, job.payload);
  if (isDeepStrictEqual(one, other)) return other;
  const problem = "the schema gives it a new value each time, so the handler cannot run again with the same payload.";
  const remedy = "Have the producer send the field, or compute it in the handler from the job's ID.";
  requireSame(jsonText(one, "payload"), jsonText(other, "payload"), "payload", `${problem} ${remedy}`);
  return other;
}
