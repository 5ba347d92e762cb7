// Continues traces across jobs, if the application uses OpenTelemetry.
import type { EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { FetchedJob } from "./fetched-job.gen.js";

type Api = typeof import("@opentelemetry/api");
type Span = import("@opentelemetry/api").Span;
const apiKey = Symbol.for("opentelemetry.js.api.1");
const spanKey = Symbol.for("OpenTelemetry Context Key SPAN");
/** The server rejects a longer `tracestate`, and a trace must never make an enqueue fail. */
const tracestateCharsMax = 1024;
let loaded: Promise<Api | undefined> | undefined;

/** Whether the program has set up OpenTelemetry, which is an optional peer dependency. */
export const isTracing = (): boolean => apiKey in globalThis;

function openTelemetry(): Promise<Api | undefined> | undefined {
  if (!isTracing()) return undefined;
  loaded ??= load();
  return loaded;
}

/** Only within `try` does webpack accept that a package is missing. */
async function load(): Promise<Api | undefined> {
  try {
    return await import("@opentelemetry/api");
  } catch {
    return undefined;
  }
}

/**
 * Gives the trace context of the active span to the jobs that have none. It reads the globals through which all copies
 * of `@opentelemetry/api` cooperate, because a synchronous transaction cannot wait for an import.
 */
export function traced(jobs: EnqueueRequest[]): EnqueueRequest[] {
  const globals = globalThis as { [apiKey]?: { context?: { active(): { getValue(key: symbol): unknown } } } };
  const active = (globals[apiKey]?.context?.active().getValue(spanKey) as Span | undefined)?.spanContext();
  if (active === undefined || /^0*$/.test(active.traceId)) return jobs;

  const traceparent = `00-${active.traceId}-${active.spanId}-${active.traceFlags.toString(16).padStart(2, "0")}`;
  const tracestate = active.traceState?.serialize() ?? "";
  for (const job of jobs) {
    if (job.traceparent !== "") continue;
    job.traceparent = traceparent;
    // In a list, the server would take a retry with another `tracestate` for a different job with the same request ID.
    if (job.requestId === "" && tracestate.length <= tracestateCharsMax) job.codeqTraceState ||= tracestate;
  }
  return jobs;
}

/** Runs a handler inside a span that continues the job's trace. */
export async function inTrace<T>(job: FetchedJob, run: () => T | Promise<T>): Promise<T> {
  const loading = openTelemetry();
  const api = loading === undefined ? undefined : await loading;
  if (api === undefined) return await run();
  const [, traceId, spanId, flags] = job.traceparent.split("-");
  const parent =
    flags === undefined
      ? api.ROOT_CONTEXT
      : api.trace.setSpanContext(api.ROOT_CONTEXT, {
          traceId,
          spanId,
          traceFlags: Number.parseInt(flags, 16),
          traceState: job.tracestate === "" ? undefined : api.createTraceState(job.tracestate),
          isRemote: true,
        });
  const attributes = {
    "messaging.system": "corvo",
    "messaging.destination.name": job.queue,
    "messaging.message.id": job.id,
    "corvo.attempt": job.attempt,
  };
  const span = api.trace
    .getTracer("@corvo/sdk")
    .startSpan(`${job.queue} process`, { kind: api.SpanKind.CONSUMER, attributes }, parent);
  try {
    return await api.context.with(api.trace.setSpan(parent, span), run);
  } catch (thrown) {
    span.recordException(thrown instanceof Error ? thrown : String(thrown));
    span.setStatus({ code: api.SpanStatusCode.ERROR });
    throw thrown;
  } finally {
    span.end();
  }
}
