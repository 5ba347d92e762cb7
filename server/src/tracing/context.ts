// W3C trace contexts in their text form, `00-<trace id>-<span id>-<flags>`.
import type { SpanContext } from "@opentelemetry/api";

export const traceparentBytes = 55;

const wellFormed = /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

export function isTraceparent(text: string | undefined): text is string {
  return text !== undefined && wellFormed.test(text);
}

/**
 * Reports whether a value can be stored with a job and sent as a `tracestate` header, which allows only printable ASCII
 * (https://www.w3.org/TR/trace-context/#tracestate-header-field-values).
 */
export function isTraceState(value: unknown): value is string {
  return typeof value === "string" && /^[\t -~]{1,1024}$/.test(value);
}

/** Returns the headers that continue a job's trace. A producer can store any text, so invalid values are left out. */
export function traceHeaders(traceparent: string, tracestate: string): Record<string, string> {
  if (!isTraceparent(traceparent)) return {};
  return { traceparent, ...(isTraceState(tracestate) && { tracestate }) };
}

/**
 * Formats a span's context as a W3C `traceparent` header. The "sampled" flag is always set, because this server creates
 * spans only for sampled traces.
 */
export function traceparent({ traceId, spanId }: SpanContext): string {
  return `00-${traceId}-${spanId}-01`;
}

/** Parses a trace context, and returns undefined if it is invalid. */
export function contextOf(text: string | undefined): SpanContext | undefined {
  if (!isTraceparent(text)) return undefined;
  const traceFlags = Number.parseInt(text.slice(53), 16);
  return { traceId: text.slice(3, 35), spanId: text.slice(36, 52), traceFlags, isRemote: true };
}

/**
 * Returns the value of a hexadecimal digit from its ASCII code. Bit 6 (value 64) is set only for letters, so no branch
 * is needed.
 */
export function digitOf(letter: number): number {
  return (letter + 9 * (letter >> 6)) & 15;
}
