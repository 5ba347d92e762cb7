// Continues traces across jobs, if the application uses OpenTelemetry.
import type { EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Span } from "@opentelemetry/api";

export type Api = typeof import("@opentelemetry/api");
const apiKey = Symbol.for("opentelemetry.js.api.1");
const spanKey = Symbol.for("OpenTelemetry Context Key SPAN");
/** The server rejects a longer `tracestate`, and a trace must never make an enqueue fail. */
const tracestateCharsMax = 1024;
let loaded: Promise<Api | undefined> | undefined;

/** Whether the program has set up OpenTelemetry, which is an optional peer dependency. */
export const isTracing = (): boolean => apiKey in globalThis;

/** Loads the API, unless the package is missing. */
export function openTelemetry(): Promise<Api | undefined> {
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
  return tracedBy(globals[apiKey]?.context?.active().getValue(spanKey) as Span | undefined, jobs);
}

/** Returns the W3C trace context of a span, or an empty string if it has none. */
export function traceparentOf(span: Span | undefined): string {
  const context = span?.spanContext();
  if (context === undefined || /^0*$/.test(context.traceId)) return "";
  return `00-${context.traceId}-${context.spanId}-${context.traceFlags.toString(16).padStart(2, "0")}`;
}

/** Gives the trace context of a span to the jobs that have none. */
export function tracedBy(span: Span | undefined, jobs: EnqueueRequest[]): EnqueueRequest[] {
  const traceparent = traceparentOf(span);
  if (traceparent === "") return jobs;
  const tracestate = span?.spanContext().traceState?.serialize() ?? "";
  for (const job of jobs) {
    if (job.traceparent !== "") continue;
    job.traceparent = traceparent;
    // In a list, the server would take a retry with another `tracestate` for a different job with the same request ID.
    if (job.requestId === "" && tracestate.length <= tracestateCharsMax) job.codeqTraceState ||= tracestate;
  }
  return jobs;
}
