// Trace contexts where they stand in a message. Making texts of them would take most of the time of a job's span.

export interface Place {
  readonly buf: Uint8Array;
  readonly at: number;
}

/** The place of a valid trace context. */
export type ContextBytes = Place;

/** Places and lengths in `00-<trace id>-<span id>-<flags>`. */
export const contextBytes = 55;
export const traceIdAt = 3;
export const traceIdBytes = 32;
export const spanIdAt = 36;
export const spanIdBytes = 16;
const flagsAt = 53;

const dash = 0x2d;
const letterF = 0x66;
const noDigit = 16;
const digitValues = Uint8Array.from({ length: 256 }, (_, code) => {
  const value = "0123456789abcdef".indexOf(String.fromCharCode(code));
  return value < 0 ? noDigit : value;
});

/** Undefined: these bytes are no trace context. The same rules as `isTraceparent`. */
export function contextIn(buf: Uint8Array, at: number, end: number): ContextBytes | undefined {
  if (end - at !== contextBytes || (buf[at] === letterF && buf[at + 1] === letterF)) return undefined;
  if (buf[at + traceIdAt - 1] !== dash || buf[at + spanIdAt - 1] !== dash || buf[at + flagsAt - 1] !== dash)
    return undefined;
  const trace = bitsOf(buf, at + traceIdAt, traceIdBytes);
  const span = bitsOf(buf, at + spanIdAt, spanIdBytes);
  const rest = bitsOf(buf, at, 2) | bitsOf(buf, at + flagsAt, 2);
  return trace !== 0 && span !== 0 && (trace | span | rest) < noDigit ? { buf, at } : undefined;
}

/** The bits of all these digits together. */
function bitsOf(buf: Uint8Array, at: number, count: number): number {
  let bits = 0;
  for (let i = at; i < at + count; i++) bits |= digitValues[buf[i]];
  return bits;
}

export function contextOfText(text: string | undefined): ContextBytes | undefined {
  if (text === undefined) return undefined;
  const buf = Buffer.from(text);
  return contextIn(buf, 0, buf.length);
}

export function textOfContext({ buf, at }: ContextBytes): string {
  return String.fromCharCode(...buf.subarray(at, at + contextBytes));
}

/** True if the flags of the trace context at this place say that its trace is sampled. */
export function hasSampledFlag(buf: Uint8Array, at: number): boolean {
  return (digitValues[buf[at + contextBytes - 1]] & 1) === 1;
}

export function isSameSpan(a: ContextBytes, b: ContextBytes): boolean {
  for (let i = traceIdAt; i < spanIdAt + spanIdBytes; i++) if (a.buf[a.at + i] !== b.buf[b.at + i]) return false;
  return true;
}

/** For so few bytes, faster than a view and `set`. */
export function copyFew(from: Uint8Array, at: number, count: number, to: Uint8Array, toAt: number): void {
  for (let i = 0; i < count; i++) to[toAt + i] = from[at + i];
}
