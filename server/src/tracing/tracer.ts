// Starts and ends spans with OpenTelemetry's tracer. Like the rest of the server, this module has only type imports
// from OpenTelemetry, so that the library is not loaded while tracing is off.
import type { Clock } from "@corvo/protocol";
import type * as otel from "@opentelemetry/api";

export const internal = 0 satisfies otel.SpanKind.INTERNAL;
export const server = 1 satisfies otel.SpanKind.SERVER;
export const producer = 3 satisfies otel.SpanKind.PRODUCER;
const errorStatus = 2 satisfies otel.SpanStatusCode.ERROR;

/**
 * Span attributes that come from a client are truncated to this many bytes, because no other memory limit covers spans.
 */
const textBytesMax = 256;

export interface SpanStart {
  kind: otel.SpanKind;
  /** The span begins a new trace if this is undefined. */
  parent: otel.SpanContext | undefined;
  /** Unix time in milliseconds. */
  startMs: number;
  attributes: otel.Attributes;
  links?: otel.Link[];
}

/**
 * Starts spans. Every span that it starts is recorded, so callers must first check with `Sampling` that the trace is
 * sampled.
 */
export class Tracer {
  constructor(
    private readonly api: Pick<typeof otel, "trace" | "ROOT_CONTEXT">,
    private readonly tracer: otel.Tracer,
    readonly clock: Clock,
  ) {}

  start(name: string, { kind, parent, startMs, attributes, links }: SpanStart): otel.Span {
    const { trace, ROOT_CONTEXT } = this.api;
    const context = parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
    return this.tracer.startSpan(name, { kind, attributes, links, startTime: hrTime(startMs) }, context);
  }
}

/**
 * Ends a span. `errorCode` is the error code if the call failed. The span is marked as an error only for codes that
 * indicate a server fault.
 */
export function endSpan(span: otel.Span, endMs: number, errorCode?: string): void {
  if (errorCode !== undefined) span.setAttribute("rpc.code", errorCode);
  if (errorCode === "internal" || errorCode === "unavailable" || errorCode === "unknown")
    span.setStatus({ code: errorStatus, message: errorCode });
  span.end(hrTime(endMs));
}

/**
 * Decodes at most `textBytesMax` bytes of UTF-8 for a span attribute. Decoding the whole text and slicing it would keep
 * the whole string in memory.
 */
export function shortText(buf: Uint8Array, start = 0, end = buf.length): string {
  return Buffer.from(buf.buffer, buf.byteOffset + start, Math.min(end - start, textBytesMax)).toString();
}

function hrTime(ms: number): otel.HrTime {
  return [Math.floor(ms / 1000), Math.floor((ms % 1000) * 1e6)];
}
