import type { SpanContext } from "@opentelemetry/api";

/** 1 for each character that is no hexadecimal digit in lower case. */
const noDigit = Uint8Array.from({ length: 128 }, (_, code) => (/[0-9a-f]/.test(String.fromCharCode(code)) ? 0 : 1));
/** Length and separators, and the values that are not allowed. */
const outline = /^(?!ff)..-(?!0{32}).{32}-(?!0{16}).{16}-..$/;

/**
 * `00-<trace id>-<parent id>-<flags>`. Later versions may append fields, but other formats are invalid. A pattern for the digits
 * would take several times as long: it branches at each of them, and they are random.
 */
export function isTraceparent(text: string | undefined): text is string {
  if (text === undefined || !outline.test(text)) return false;
  let others = 0;
  for (let at = 0; at < text.length; at++) others += noDigit[text.charCodeAt(at)] ?? 1;
  return others === 3;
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
