import { digitOf, traceparentBytes } from "./context.js";

/** Encoded messages of a repeated field, as a generated reader reports them. Valid until that reader reads again. */
export interface Items {
  buf: Uint8Array;
  starts: ArrayLike<number>;
  ends: ArrayLike<number>;
  count: number;
}

/** Tag and length of field 128, `traceparent`, in every message: a trace context has 55 bytes. */
const head = Buffer.from([0x82, 0x08, traceparentBytes]);
/** The last two bytes of it. JSON text does not contain this control character, so a search for them is fast. */
const rare = head.subarray(1);

/** Buffer's method works on any bytes. Making a Buffer of them would take as long as the search. */
const indexOfRare = (buf: Uint8Array, from: number): number => Buffer.prototype.indexOf.call(buf, rare, from);

/** False: no item of this message has a trace context. */
export const mayHaveContexts = (buf: Uint8Array): boolean => indexOfRare(buf, 0) >= 0;

/** A search for each of so many bytes costs about as much as decoding. Real contexts are further apart. */
const bytesPerMiss = 64;

/**
 * The next item from `from` on with a trace context. -1: none. Nothing is decoded, so a frame without one costs a scan
 * of its bytes. In rare cases it returns an item that contains the same bytes elsewhere, or many similar ones.
 */
export function nextCarrier({ buf, starts, ends, count }: Items, from: number, sampledOnly: boolean): number {
  if (from >= count) return -1;
  let item = from;
  let misses = 0;
  for (let at = indexOfRare(buf, starts[from]); at >= 0; at = indexOfRare(buf, Math.max(at + 1, starts[item]))) {
    while (item < count && ends[item] <= at) item++;
    if (item === count) return -1;
    if (at < starts[item]) continue;
    if (buf[at - 1] === head[0] && (!sampledOnly || hasSampledFlag(buf[at + rare.length + traceparentBytes - 1])))
      return item;
    if (++misses > 8 + (at - starts[from]) / bytesPerMiss) return item;
  }
  return -1;
}

function hasSampledFlag(lastByte: number): boolean {
  return (digitOf(lastByte) & 1) === 1;
}

/** A trace context for an item without one. */
export interface Added {
  item: number;
  traceparent: string;
}

/** Adds these contexts, which are sorted by item. All other bytes are copied unchanged. */
export function addContexts({ buf, starts, ends }: Items, added: readonly Added[]): Uint8Array {
  if (added.length === 0) return buf;
  // The length of an item can need one more byte.
  const room = added.length * (head.length + traceparentBytes + 1);
  const out = Buffer.allocUnsafe(room + buf.length);
  out.set(buf, room); // moving its parts forward from there needs no views
  let at = 0;
  let copied = 0;
  const copy = (start: number, end: number): void => {
    if (end > start) out.copyWithin(at, room + start, room + end);
    at += end - start;
  };
  for (const { item, traceparent } of added) {
    let length = starts[item] - 1; // start of the item's length, in which all bytes but the last have the high bit
    while ((buf[length - 1] & 0x80) !== 0) length--;
    copy(copied, length);
    at = putVarint(out, at, ends[item] - starts[item] + head.length + traceparentBytes);
    copy(starts[item], ends[item]);
    for (let i = 0; i < head.length; i++) out[at++] = head[i];
    at += out.write(traceparent, at, "latin1");
    copied = ends[item];
  }
  copy(copied, buf.length);
  return out.subarray(0, at);
}

/** Adds this context to a single job without one. */
export function addContext(body: Uint8Array, traceparent: string): Uint8Array {
  const bytes = bufferOf(body);
  return bytes.includes(head) ? body : Buffer.concat([bytes, head, Buffer.from(traceparent, "latin1")]);
}

/** The same memory, with the methods for text and searches. */
function bufferOf(buf: Uint8Array): Buffer {
  return buf instanceof Buffer ? buf : Buffer.from(buf.buffer, buf.byteOffset, buf.byteLength);
}

/** Returns the end of the varint. */
function putVarint(out: Uint8Array, start: number, value: number): number {
  let at = start;
  let left = value;
  for (; left > 127; left >>>= 7) out[at++] = (left & 127) | 128;
  out[at] = left;
  return at + 1;
}
