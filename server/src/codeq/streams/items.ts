import type { Writer } from "@corvo/gen/corvo/fast/runtime.js";

/** Items of a list that differ in a first part of fixed size, and in one field after it. Tags have one byte. */
export interface ItemForm {
  tag: number;
  headBytes: number;
  valueTag: number;
  /** The other fields. */
  tail: Uint8Array;
}

/** Up to this length, a loop copies faster than a native call. */
const loopBytesMax = 28;

/**
 * Appends an item with this range as its value, faster than a call for each field. Returns the position of its
 * first part, which the caller must fill.
 */
export function putItem(w: Writer, form: ItemForm, source: Uint8Array, start: number, end: number): number {
  const { headBytes, tail } = form;
  const valueBytes = end - start;
  const bytes = headBytes + 1 + lengthBytes(valueBytes) + valueBytes + tail.length;
  w.ensure(bytes + 6);
  const { buf } = w;
  const head = beginField(buf, w.pos, form.tag, bytes);
  const value = beginField(buf, head + headBytes, form.valueTag, valueBytes);
  if (valueBytes > loopBytesMax) buf.set(source.subarray(start, end), value);
  else for (let i = 0; i < valueBytes; i++) buf[value + i] = source[start + i];
  buf.set(tail, value + valueBytes);
  w.pos = head + bytes;
  return head;
}

function lengthBytes(length: number): number {
  return ((38 - Math.clz32(length | 1)) / 7) | 0;
}

function beginField(buf: Uint8Array, at: number, tag: number, length: number): number {
  let pos = at;
  let rest = length;
  for (buf[pos++] = tag; rest > 127; rest >>>= 7) buf[pos++] = rest | 128;
  buf[pos] = rest;
  return pos + 1;
}
