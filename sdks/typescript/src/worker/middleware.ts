// Middleware, which wraps every handler of a worker.
import type { JobContext } from "./job-context.js";

/**
 * Wraps every handler of a worker, for example for logging or metrics. `next()` runs the remaining middleware and the
 * handler. Return its result, because whatever the middleware returns or throws replaces the handler's result.
 *
 * A handler can throw an outcome. If you catch errors, pass them as the `cause` of `outcome.retry` or `outcome.discard`,
 * which then keep that outcome.
 *
 * If the worker's shutdown has interrupted the handler and it throws an error, the middleware's result is ignored.
 *
 * If the job is suspended to wait for a step, `next()` returns undefined and the middleware's result is ignored.
 */
export type Middleware = (context: JobContext, next: () => Promise<unknown>) => unknown;

/** Runs the middleware in order, with the handler innermost. */
export async function through(
  middleware: readonly Middleware[],
  context: JobContext,
  handler: () => unknown,
): Promise<unknown> {
  const from = async (position: number): Promise<unknown> => {
    if (position === middleware.length) return handler();
    let called = false;
    return middleware[position](context, () => {
      if (called) throw new Error("A middleware called next() twice. Call it at most once for each job.");
      called = true;
      return from(position + 1);
    });
  };
  return from(0);
}
