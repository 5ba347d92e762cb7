import type { JobContext } from "./delivery.js";
import { type Middleware, through } from "./middleware.js";
import { Outcome, type Verdict, verdictOn } from "./outcome.js";
import { type StandardSchema, validated } from "./schema.js";
import { inTrace, isTracing } from "./trace.js";

export type Handler<Payload, Result> = (
  payload: Payload,
  context: JobContext<Payload>,
) => Promise<Result | Outcome> | Result | Outcome;

/** Maps what a handler threw to an outcome. Nothing: the attempt fails, and the job's back-off decides. */
export type OnError = (error: unknown, context: JobContext) => Outcome | undefined | Promise<Outcome | undefined>;

/** How the jobs of one queue are done. */
export interface Handling {
  readonly handler: Handler<unknown, unknown>;
  readonly schema: StandardSchema | undefined;
  readonly onError: OnError | undefined;
  readonly timeoutMs: number | undefined;
}

/** One attempt: payload, middleware, handler, and what its end means. Never rejects. */
export async function attempt(
  context: JobContext,
  handling: Handling | undefined,
  middleware: readonly Middleware[],
): Promise<Verdict> {
  const { job } = context;
  try {
    // Most attempts need no wrapper, and each one costs promises.
    const isPlain = handling && !handling.schema && middleware.length === 0 && !isTracing();
    const returned = await (isPlain
      ? handling.handler(job.payload, context)
      : inTrace(job, () => through(middleware, context, () => validateAndHandle(context, handling))));
    return verdictOn(returned, job.agent !== undefined);
  } catch (thrown) {
    return verdictOnError(thrown, context, handling);
  }
}

async function validateAndHandle(context: JobContext, handling: Handling | undefined): Promise<unknown> {
  const { job } = context;
  if (!handling) throw new Error(`no handler for queue "${job.queue}"`);
  if (handling.schema) job.restore(await validated(handling.schema, job.payload));
  return handling.handler(job.payload, context);
}

/** What is to become of a job whose handler threw this. Never rejects: what `onError` throws counts in its place. */
export async function verdictOnError(
  thrown: unknown,
  context: JobContext,
  handling: Handling | undefined,
): Promise<Verdict> {
  try {
    const chosen = thrown instanceof Outcome ? thrown : await handling?.onError?.(thrown, context);
    return chosen ? verdictOn(chosen, context.job.agent !== undefined) : failed(thrown);
  } catch (second) {
    if (second instanceof Outcome) return verdictOnError(second, context, undefined);
    return failed(second);
  }
}

function failed(thrown: unknown): Verdict {
  return { call: "fail", thrown, how: {} };
}
