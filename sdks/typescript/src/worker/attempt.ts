// Runs one attempt: it calls the handler, and decides from the result or the error what to report to the server.

import { scopes } from "../core/job-scope.js";
import { type Verdict, verdictOn } from "../jobs/outcome.js";
import { validated } from "../jobs/schema.js";
import { inTrace, isTracing } from "../jobs/trace.js";
import type { Delivery } from "./delivery.js";
import type { Handling } from "./job-context.js";
import { type Middleware, through } from "./middleware.js";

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
    return delivery.conclude(isDecided ? halt.verdict : await delivery.verdictOnError(thrown));
  }
}

/** Middleware sees the error of a handler that a shutdown has cut off, but cannot replace it. */
function runWrapped(delivery: Delivery, middleware: readonly Middleware[]): Promise<unknown> {
  let cutOff: { thrown: unknown } | undefined;
  const handle = () =>
    validateAndHandle(delivery).catch((thrown) => {
      if (delivery.isCutOffWith(thrown)) cutOff = { thrown };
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
