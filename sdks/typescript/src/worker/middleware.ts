// Middleware, which wraps every handler of a worker.
import type { JobContext } from "./job-context.js";

/**
 * Wraps every handler of a worker, for example for logging or metrics. `next()` runs the remaining middleware and the
 * handler, and settles with the handler's result or error. An outcome such as `outcome.snooze` is an error too.
 *
 * The worker waits for the handler and keeps its result or error, whatever the middleware returns or catches. To
 * choose another ending, throw an error or call an outcome. Returning without calling `next()` fails the attempt.
 *
 * If a workflow leaves the worker, for example to wait, `next()` returns undefined and you cannot choose an ending.
 */
export type Middleware = (job: JobContext, next: () => Promise<unknown>) => unknown;

/** Runs the middleware in order, with the handler innermost. */
export async function through(
  middleware: readonly Middleware[],
  job: JobContext,
  handler: () => Promise<unknown>,
  position = 0,
): Promise<unknown> {
  if (position === middleware.length) return handler();
  let inner: Promise<unknown> | undefined;
  let innerEnd: Promise<unknown> | undefined;
  let isOver = false;
  const next = () => {
    if (inner) throw new Error("A middleware called next() twice. Call it once for each job.");
    // The attempt has failed by now, and an error here would have nobody to catch it.
    if (isOver) return Promise.resolve();
    inner = through(middleware, job, handler, position + 1);
    innerEnd = inner.catch(() => {});
    return inner;
  };
  try {
    await middleware[position](job, next);
  } finally {
    isOver = true;
    await innerEnd;
  }
  if (inner) return inner;
  throw new Error("A middleware returned without calling next(). To skip the handler, call outcome.complete().");
}
