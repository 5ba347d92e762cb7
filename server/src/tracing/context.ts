import type { SpanContext } from "@opentelemetry/api";

/** `00-<trace id>-<parent id>-<flags>`. Later versions may append fields, but other formats are invalid. */
const wellFormed = /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

export function isTraceparent(text: string | undefined): text is string {
  return text !== undefined && wellFormed.test(text);
}

/** Of a span of this server, which is always sampled. */
export function traceparent({ traceId, spanId }: SpanContext): string {
  return `00-${traceId}-${spanId}-01`;
}

/** Parses a W3C trace context. Undefined: invalid. */
export function contextOf(text: string | undefined): SpanContext | undefined {
  if (!isTraceparent(text)) return undefined;
  const traceFlags = Number.parseInt(text.slice(53), 16);
  return { traceId: text.slice(3, 35), spanId: text.slice(36, 52), traceFlags, isRemote: true };
}
