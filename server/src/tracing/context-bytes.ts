// Trace contexts where they stand in a message. Making texts of them would take most of the time of a job's span.
// They are checked and copied four bytes at a time.

export interface Place {
  readonly view: DataView;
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
const versionFf = 0x6666;
const fourZeros = 0x3030_3030;
const highBits = 0x8080_8080 | 0;

export const viewOf = (buf: Uint8Array): DataView => new DataView(buf.buffer, buf.byteOffset, buf.byteLength);

/** Undefined: these bytes are no trace context. The same rules as `isTraceparent`. */
export function contextIn(view: DataView, at: number, end: number): ContextBytes | undefined {
  const isValid =
    end - at === contextBytes &&
    view.getUint16(at) !== versionFf &&
    areDigits((view.getUint16(at) << 16) | view.getUint16(at + flagsAt)) &&
    isId(view, at + traceIdAt, traceIdBytes) &&
    isId(view, at + spanIdAt, spanIdBytes) &&
    view.getUint8(at + flagsAt - 1) === dash;
  return isValid ? { view, at } : undefined;
}

/** An ID follows a dash and consists of digits, not all of them zero. */
function isId(view: DataView, at: number, count: number): boolean {
  let isZero = true;
  for (let i = at; i < at + count; i += 4) {
    const word = view.getInt32(i, true);
    if (!areDigits(word)) return false;
    isZero &&= word === fourZeros;
  }
  return !isZero && view.getUint8(at - 1) === dash;
}

/** True if all four bytes are in `0-9a-f`. Adding 128 − n to an ASCII byte sets its high bit if it is at least n. */
function areDigits(word: number): boolean {
  const numbers = (word + 0x5050_5050) & ~(word + 0x4646_4646);
  const letters = (word + 0x1f1f_1f1f) & ~(word + 0x1919_1919);
  return ((numbers | letters) & ~word & highBits) === highBits;
}

export function contextOfBytes(bytes: Uint8Array | undefined): ContextBytes | undefined {
  return bytes && contextIn(viewOf(bytes), 0, bytes.length);
}

export function contextOfText(text: string | undefined): ContextBytes | undefined {
  return text === undefined ? undefined : contextOfBytes(Buffer.from(text));
}

export function textOfContext({ view, at }: ContextBytes): string {
  return Buffer.from(view.buffer, view.byteOffset + at, contextBytes).toString("latin1");
}

/** The value of a hexadecimal digit. Letters have the bit 64. */
export function digitOf(letter: number): number {
  return (letter + 9 * (letter >> 6)) & 15;
}

/** True if the last byte of a trace context says that its trace is sampled. */
export function hasSampledFlag(lastByte: number): boolean {
  return (digitOf(lastByte) & 1) === 1;
}

export function isSameSpan(a: ContextBytes, b: ContextBytes): boolean {
  for (let i = traceIdAt; i < spanIdAt + spanIdBytes; i++)
    if (a.view.getUint8(a.at + i) !== b.view.getUint8(b.at + i)) return false;
  return true;
}

/** For so few bytes, faster than `subarray` and `set`. `count`: at least 4. */
export function copyFew(from: DataView, at: number, count: number, to: DataView, toAt: number): void {
  const last = count - 4;
  for (let i = 0; i < last; i += 4) to.setInt32(toAt + i, from.getInt32(at + i, true), true);
  to.setInt32(toAt + last, from.getInt32(at + last, true), true);
}
