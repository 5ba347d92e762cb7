// @generated from tools/protogen/fast/runtime.ts. Do not edit.
/**
 * Runtime of the fast codec: protobuf without objects.
 *
 * Reading. `new XReader().read(buf, start, end)` parses one message X. Readers are reusable, and copy nothing, so a
 * reader is valid only while its buffer is unchanged. Read a field through its accessors:
 * - string field `foo`: the text in `foo`, a view of its bytes in `fooBytes`, and `hasFoo`, which is false for an empty
 *   field unless the field is optional. Use the bytes for keys, because decoding replaces invalid UTF-8.
 * - bytes field `foo`: the same, but the text is in `fooText`.
 * - message field `foo`: a new reader in `foo`, which is empty if the field is absent, `fooBytes` and `hasFoo`.
 * - repeated field `foo`: arrays under the same names, and `fooCount`. `fooAt(i)` reads one of several messages.
 * - map field: no accessors.
 * - a field that is named `start` or `end` is in `startField` or `endField`.
 *
 * An accessor does its work each time. Code that runs for every plain job uses the stored properties instead:
 * - string, bytes and message field `foo`: range `[fooStart, fooEnd)` of `buf`. Absent: both 0. Present but empty:
 *   equal, not 0.
 * - message field `foo` also: `hasFoo`. Its content is not parsed; read the range with the reader of its type.
 * - int32, uint32, bool, enum, double `foo`: value in `foo`. Optional: also `hasFoo`.
 * - int64, uint64 `foo`: number in `foo` (exact up to 2^53), exact halves in `fooLo`, `fooHi` (uint32).
 * - repeated string, bytes, message `foo`: `fooCount`, `fooStart[i]`, `fooEnd[i]`. Repeated enum: `fooCount`, `foo[i]`.
 *    The arrays are reused and may be longer than `fooCount`.
 * - map with string keys and message values `foo`: `fooCount`, `fooKeyStart[i]`, `fooKeyEnd[i]`, `fooValueStart[i]`,
 *   `fooValueEnd[i]`.
 *    Entries are in order of appearance. The caller handles repeated keys (the last one counts).
 * - `hasUnknown`: the bytes contain an unknown field, a wrong wire type, or a singular field (or a map entry's key or value)
 *   more than once. This is rare. To store such bytes, or to merge fields like protobuf, decode them with protobuf-es.
 *
 * `read` throws WireError where protobuf-es throws, with these differences: a nested message or packed list that
 * exceeds its own end is rejected here; the caller validates UTF-8; nested messages are validated when they are read.
 *
 * Writing. Fields are appended to a growing `Writer`: `putText(w, XTag.foo, "…")`, `putBytes`, `putRange`, `putInt32`,
 * `putUint32`, `putBool`, `putInt64`, `putUint64`, `putUint64Parts`, `putInt64OrBigInt`, `putDouble`, `putPackedInt32`.
 * They also write zero values. A nested message is written between `const at = beginMessage(w, XTag.foo)` and
 * `endMessage(w, at)`. `encodeX(w, init)` writes a complete message X without zero values. The output has minimal
 * varints and equals that of protobuf-es for the same fields in the same order.
 */

/** The error for bytes that are not valid protobuf. */
export class WireError extends Error {
  constructor(
    /** The approximate offset of the error in the buffer. */
    readonly offset: number,
    what: string,
  ) {
    super(`${what} at offset ${offset}`);
    this.name = "WireError";
  }
}

/** The bytes of every empty field, and the buffer of a reader that has read nothing yet. */
export const nothing = new Uint8Array(0);
/** The array of every repeated field until it gets an item, which makes a new reader cheap. */
export const noItems = /* @__PURE__ */ new Int32Array(0);
/** A leading byte order mark is kept, because it can be part of a name. */
const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { ignoreBOM: true });

export function bytesAt(buf: Uint8Array, start: number, end: number): Uint8Array {
  return start === end ? nothing : buf.subarray(start, end);
}

export function textAt(buf: Uint8Array, start: number, end: number): string {
  return start === end ? "" : decoder.decode(buf.subarray(start, end));
}

/** Returns the exact value of a 64-bit field, from the three properties that a reader has for it. */
export function bigIntOf(value: number, lo: number, hi: number): bigint {
  if (value === 0) return 0n;
  return Number.isSafeInteger(value) ? BigInt(value) : (BigInt(value < 0 ? hi | 0 : hi) << 32n) | BigInt(lo);
}

/** Converts each item of a repeated field. */
export function mapRanges<T>(
  buf: Uint8Array,
  starts: Int32Array,
  ends: Int32Array,
  count: number,
  convert: (buf: Uint8Array, start: number, end: number) => T,
): T[] {
  const items: T[] = [];
  for (let i = 0; i < count; i++) items.push(convert(buf, starts[i], ends[i]));
  return items;
}

/**
 * The base class of all generated readers. Each of them initializes these properties itself, because code that is shared by
 * so many classes would make a new reader several times as expensive.
 */
export abstract class Reader {
  /** The buffer that was passed to `read`. */
  abstract buf: Uint8Array;
  /** The position in `buf` at which the message starts. */
  abstract start: number;
  /** The position in `buf` after the message. */
  abstract end: number;
  /** Whether the message has an unknown field, a wrong wire type, or a singular field that occurs twice. */
  abstract hasUnknown: boolean;
  /**
   * How deeply groups may be nested in an unknown field. protobuf-es allows 100 minus the depth of the message, which
   * is 99 for a top-level message.
   */
  abstract groupsMax: number;
  protected abstract pos: number;
  protected abstract lo: number;
  protected abstract hi: number;
  protected abstract mapKeyStart: number;
  protected abstract mapKeyEnd: number;
  protected abstract mapValueStart: number;
  protected abstract mapValueEnd: number;

  /** A view of the whole message. */
  get encoded(): Uint8Array {
    return this.buf.subarray(this.start, this.end);
  }

  get encodedLength(): number {
    return this.end - this.start;
  }

  /** Reads the varint at `pos`, and returns its low 32 bits as an unsigned number. */
  protected varint32(): number {
    const { buf, end } = this;
    let pos = this.pos;
    let result = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (pos >= end) throw new WireError(pos, "truncated varint");
      const b = buf[pos++];
      if (shift < 28) result |= (b & 0x7f) << shift;
      else if (shift === 28) result |= (b & 0x0f) << 28;
      if (b < 0x80) {
        this.pos = pos;
        return result >>> 0;
      }
    }
    throw new WireError(pos, "varint of more than 10 bytes");
  }

  /** Reads the varint at `pos` into the unsigned halves `lo` and `hi`. */
  protected varint64(): void {
    const { buf, end } = this;
    let pos = this.pos;
    let lo = 0;
    let hi = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (pos >= end) throw new WireError(pos, "truncated varint");
      const b = buf[pos++];
      if (shift < 28) lo |= (b & 0x7f) << shift;
      else if (shift === 28) {
        lo |= (b & 0x0f) << 28;
        hi = (b & 0x70) >> 4;
      } else hi |= (b & 0x7f) << (shift - 32);
      if (b < 0x80) {
        this.pos = pos;
        this.lo = lo >>> 0;
        this.hi = hi >>> 0;
        return;
      }
    }
    throw new WireError(pos, "varint of more than 10 bytes");
  }

  /** Reads the tag at `pos`. */
  protected tag(): number {
    const at = this.pos;
    const tag = this.varint32();
    const bytes = this.pos - at;
    if (bytes > 5 || (bytes === 5 && this.buf[this.pos - 1] > 0x0f))
      throw new WireError(at, "tag of more than 32 bits");
    return tag;
  }

  /** Notes a field with a wrong wire type. Like protobuf-es, the reader then reads it as the declared type. */
  protected odd(tag: number, pos: number): void {
    if ((tag & 7) > 5) throw new WireError(pos, `illegal wire type ${tag & 7}`);
    this.hasUnknown = true;
  }

  /** Skips an unknown field whose tag ended before `pos`. Returns its end. */
  protected unknown(tag: number, pos: number): number {
    this.hasUnknown = true;
    this.pos = pos;
    this.skip(tag, this.groupsMax);
    return this.pos;
  }

  private skip(tag: number, groups: number): void {
    const at = this.pos;
    if (tag >>> 3 === 0 || (tag & 7) > 5)
      throw new WireError(at, `illegal tag: field ${tag >>> 3} wire type ${tag & 7}`);
    switch (tag & 7) {
      case 0:
        for (;;) {
          if (this.pos >= this.end) throw new WireError(at, "truncated varint");
          if (this.buf[this.pos++] < 0x80) return;
        }
      case 1:
        this.pos += 8;
        break;
      case 2: {
        const n = this.varint32();
        this.pos += n;
        break;
      }
      case 3:
        if (groups <= 0) throw new WireError(at, "groups nested too deep");
        for (;;) {
          const inner = this.tag();
          if ((inner & 7) === 4) {
            if (inner >>> 3 !== tag >>> 3) throw new WireError(at, "group ends with another field number");
            return;
          }
          this.skip(inner, groups - 1);
        }
      case 4:
        throw new WireError(at, "end of a group that did not begin");
      default:
        this.pos += 4;
    }
    if (this.pos > this.end) throw new WireError(at, "truncated field");
  }

  /** Reads a map entry with string key and message value from `[pos, end)` into `mapKeyStart` … `mapValueEnd`. */
  protected mapEntry(pos: number, entryEnd: number): void {
    const end = this.end;
    this.end = entryEnd;
    this.mapKeyStart = this.mapKeyEnd = this.mapValueStart = this.mapValueEnd = 0;
    this.pos = pos;
    while (this.pos < entryEnd) {
      const tag = this.tag();
      const no = tag >>> 3;
      if (no === 0 || (tag & 7) > 5) throw new WireError(this.pos, `illegal tag: field ${no} wire type ${tag & 7}`);
      if (no > 2) {
        this.unknown(tag, this.pos);
        continue;
      }
      if ((tag & 7) !== 2) this.hasUnknown = true;
      const n = this.varint32();
      if (n > entryEnd - this.pos) throw new WireError(this.pos, "truncated field");
      if (no === 1) {
        if (this.mapKeyEnd !== 0) this.hasUnknown = true;
        this.mapKeyStart = this.pos;
        this.mapKeyEnd = this.pos + n;
      } else {
        if (this.mapValueEnd !== 0) this.hasUnknown = true;
        this.mapValueStart = this.pos;
        this.mapValueEnd = this.pos + n;
      }
      this.pos += n;
    }
    this.end = end;
  }
}

/**
 * Reads a varint of up to four bytes. Returns its value times 4 plus its length minus 1, or -1 if it is longer or
 * truncated. This is faster than a method, in which V8 would have to look up properties for many reader classes.
 */
export function shortVarint(buf: Uint8Array, pos: number, end: number): number {
  for (let i = 0, value = 0; i < 4 && pos + i < end; i++) {
    const b = buf[pos + i];
    value |= (b & 127) << (7 * i);
    if (b < 128) return (value << 2) | i;
  }
  return -1;
}

/** Throws the error for a field that extends beyond its message. */
export function truncated(pos: number): never {
  throw new WireError(pos, "truncated field");
}

/** Returns a copy of an array that has room for more items. */
export function grown(array: Int32Array): Int32Array<ArrayBuffer> {
  const bigger = new Int32Array(Math.max(8, array.length * 2));
  bigger.set(array);
  return bigger;
}

const float64 = new Float64Array(1);
const float64Bytes = new Uint8Array(float64.buffer);
float64[0] = 1;
if (float64Bytes[7] !== 0x3f) throw new Error("the fast codec needs a little-endian machine");

/** Reads the little-endian double at `pos`. */
export function doubleAt(buf: Uint8Array, pos: number): number {
  for (let i = 0; i < 8; i++) float64Bytes[i] = buf[pos + i];
  return float64[0];
}

const encoder = new TextEncoder();
/** Up to this length, a loop is faster than a native call. */
const loopBytesMax = 28;

/** A buffer that grows as needed. Growing replaces `buf`, so do not keep a reference to it across writes. */
export class Writer {
  buf: Uint8Array<ArrayBuffer>;
  /** The position at which the next byte is written. */
  pos = 0;
  constructor(bytes = 4096) {
    this.buf = new Uint8Array(bytes);
  }
  reset(): this {
    this.pos = 0;
    return this;
  }
  /** Returns a view of the bytes written since `from`. The first write after a `reset` overwrites them. */
  view(from = 0): Uint8Array<ArrayBuffer> {
    return this.buf.subarray(from, this.pos);
  }
  /** Returns a copy of the bytes written since `from`. */
  copy(from = 0): Uint8Array<ArrayBuffer> {
    return this.buf.slice(from, this.pos);
  }
  /** Makes room for this many more bytes. */
  ensure(bytes: number): void {
    if (this.buf.length - this.pos < bytes) this.grow(bytes);
  }
  private grow(bytes: number): void {
    const bigger = new Uint8Array(Math.max(this.buf.length * 2, this.pos + bytes, 64));
    bigger.set(this.buf.subarray(0, this.pos));
    this.buf = bigger;
  }
}

/** Writes an unsigned varint of up to 32 bits at `pos`. Returns its end. The buffer must have room. */
function varint(buf: Uint8Array, at: number, value: number): number {
  let pos = at;
  let rest = value >>> 0;
  while (rest > 127) {
    buf[pos++] = (rest & 127) | 128;
    rest >>>= 7;
  }
  buf[pos++] = rest;
  return pos;
}

/** Writes a 64-bit varint that is given as two halves. Returns the position after it. */
function varint64(buf: Uint8Array, at: number, lo: number, hi: number): number {
  let pos = at;
  let low = lo >>> 0;
  let high = hi >>> 0;
  while (high !== 0) {
    buf[pos++] = (low & 127) | 128;
    low = ((low >>> 7) | (high << 25)) >>> 0;
    high >>>= 7;
  }
  return varint(buf, pos, low);
}

/** Writes an unsigned 32-bit varint without a tag. */
export function putVarint(w: Writer, value: number): void {
  w.ensure(5);
  w.pos = varint(w.buf, w.pos, value);
}

export function putUint32(w: Writer, tag: number, value: number): void {
  w.ensure(10);
  w.pos = varint(w.buf, varint(w.buf, w.pos, tag), value);
}

/** Writes an int32 or enum field. */
export function putInt32(w: Writer, tag: number, value: number): void {
  if (value >= 0) putUint32(w, tag, value);
  else putUint64Parts(w, tag, value, 0xffffffff);
}

export function putBool(w: Writer, tag: number, value: boolean): void {
  putUint32(w, tag, value ? 1 : 0);
}

/** Writes a uint64 field with a value from 0 to 2^53. */
export function putUint64(w: Writer, tag: number, value: number): void {
  if (value <= 0xffffffff) putUint32(w, tag, value);
  else putUint64Parts(w, tag, value, Math.floor(value / 4294967296));
}

/** Writes an int64 field with a value from -2^53 to 2^53. */
export function putInt64(w: Writer, tag: number, value: number): void {
  if (value >= 0) putUint64(w, tag, value);
  else putUint64Parts(w, tag, value, Math.floor(value / 4294967296));
}

/** Writes an int64 or uint64 field that is given as its low and high 32 bits. */
export function putUint64Parts(w: Writer, tag: number, lo: number, hi: number): void {
  w.ensure(15);
  w.pos = varint64(w.buf, varint(w.buf, w.pos, tag), lo, hi);
}

/** Writes an int64 or uint64 field that is given as a number or a bigint. */
export function putInt64OrBigInt(w: Writer, tag: number, value: number | bigint): void {
  if (typeof value === "number") putInt64(w, tag, value);
  else putUint64Parts(w, tag, Number(value & 0xffffffffn), Number((value >> 32n) & 0xffffffffn));
}

export function putDouble(w: Writer, tag: number, value: number): void {
  w.ensure(13);
  let pos = varint(w.buf, w.pos, tag);
  float64[0] = value;
  for (let i = 0; i < 8; i++) w.buf[pos++] = float64Bytes[i];
  w.pos = pos;
}

export function putBytes(w: Writer, tag: number, bytes: Uint8Array): void {
  const n = bytes.length;
  w.ensure(n + 10);
  const buf = w.buf;
  let pos = varint(buf, varint(buf, w.pos, tag), n);
  if (n <= loopBytesMax) for (let i = 0; i < n; i++) buf[pos++] = bytes[i];
  else {
    buf.set(bytes, pos);
    pos += n;
  }
  w.pos = pos;
}

/** Writes a string, bytes or message field whose content is a range of `source`. */
export function putRange(w: Writer, tag: number, source: Uint8Array, start: number, end: number): void {
  w.ensure(end - start + 10);
  w.pos = varint(w.buf, varint(w.buf, w.pos, tag), end - start);
  putRaw(w, source, start, end);
}

/** Writes bytes without a tag or a length. */
export function putRaw(w: Writer, source: Uint8Array, start = 0, end = source.length): void {
  w.ensure(end - start);
  const buf = w.buf;
  let pos = w.pos;
  if (end - start <= loopBytesMax) for (let i = start; i < end; i++) buf[pos++] = source[i];
  else {
    buf.set(source.subarray(start, end), pos);
    pos += end - start;
  }
  w.pos = pos;
}

export function putText(w: Writer, tag: number, text: string): void {
  const n = text.length;
  if (n > 64) return putLongText(w, tag, text);
  w.ensure(n + 10);
  const buf = w.buf;
  let pos = varint(buf, w.pos, tag);
  buf[pos++] = n;
  for (let i = 0; i < n; i++) {
    const c = text.charCodeAt(i);
    if (c > 127) return putLongText(w, tag, text);
    buf[pos++] = c;
  }
  w.pos = pos;
}

function putLongText(w: Writer, tag: number, text: string): void {
  w.ensure(text.length * 3 + 10);
  w.pos = varint(w.buf, w.pos, tag);
  const at = reserve(w, varintBytes(text.length));
  w.pos += encoder.encodeInto(text, w.buf.subarray(w.pos)).written;
  endMessage(w, at);
}

/** Writes a string or bytes field. */
export function putStringOrBytes(w: Writer, tag: number, value: string | Uint8Array): void {
  if (typeof value === "string") putText(w, tag, value);
  else if (ArrayBuffer.isView(value)) putBytes(w, tag, value);
  // Any other object with a `length` could make the message include stale bytes from the buffer.
  else throw new TypeError(`field ${tag >>> 3} must be a string or bytes`);
}

/** Writes the first `count` values as a packed int32 or enum field. Writes nothing if there are none. */
export function putPackedInt32(w: Writer, tag: number, values: ArrayLike<number>, count = values.length): void {
  if (count === 0) return;
  w.ensure(5);
  w.pos = varint(w.buf, w.pos, tag);
  const at = reserve(w, varintBytes(count));
  w.ensure(count * 10);
  let pos = w.pos;
  for (let i = 0; i < count; i++) {
    const value = values[i];
    pos = value >= 0 ? varint(w.buf, pos, value) : varint64(w.buf, pos, value, 0xffffffff);
  }
  w.pos = pos;
  endMessage(w, at);
}

function varintBytes(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5;
}

function reserve(w: Writer, lengthBytes: number): number {
  w.ensure(5);
  w.pos += lengthBytes;
  return w.pos * 8 + lengthBytes;
}

/**
 * Starts a nested message. Pass the result to `endMessage`. `bytesGuess` estimates the message's length, and a wrong
 * estimate only costs one move of its bytes.
 */
export function beginMessage(w: Writer, tag: number, bytesGuess = 0): number {
  w.ensure(10);
  w.pos = varint(w.buf, w.pos, tag);
  return reserve(w, varintBytes(bytesGuess));
}

/** Ends a nested message. Returns its length in bytes. */
export function endMessage(w: Writer, at: number): number {
  const reserved = at % 8;
  const from = (at - reserved) / 8;
  const n = w.pos - from;
  const needed = varintBytes(n);
  if (needed !== reserved) {
    w.ensure(5);
    w.buf.copyWithin(from + needed - reserved, from, w.pos);
    w.pos += needed - reserved;
  }
  varint(w.buf, from - reserved, n);
  return n;
}
