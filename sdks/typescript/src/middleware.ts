import type { JobContext } from "./delivery.js";

/**
 * Runs around every handler of a worker, for example to log or to measure. `next` runs the rest and resolves to what the handler returned, or
 * rejects with what it threw. What the middleware returns or throws counts in its place.
 */
export type Middleware = (context: JobContext, next: () => Promise<unknown>) => unknown;

/** Calls the first middleware with the others behind it, and `handler` behind all of them. */
export async function through(
  middleware: readonly Middleware[],
  context: JobContext,
  handler: () => unknown,
): Promise<unknown> {
  const from = async (position: number): Promise<unknown> => {
    if (position === middleware.length) return handler();
    let called = false;
    return middleware[position](context, () => {
      if (called) throw new Error("a middleware called next() twice");
      called = true;
      return from(position + 1);
    });
  };
  return from(0);
}
