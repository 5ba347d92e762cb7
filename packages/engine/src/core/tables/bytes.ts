// Helpers for text and protobuf in byte arrays.

import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { putRaw, putStringOrBytes, putUint32, putVarint, WireError, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { decodeUtf8, eachJsonField, jobIdBytes, putJobId } from "@corvo/protocol";
import { sameBytes } from "./hash-index.js";

export const noBytes = new Uint8Array(0);
const encoder = new TextEncoder();

export function encodeUtf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Decodes a range of UTF-8 bytes. */
export function textOf(buf: Uint8Array, start = 0, end = buf.length): string {
  return start === end ? "" : decodeUtf8(buf.subarray(start, end));
}

/** Returns where the range `[start, end)` must end to have at most `max` bytes, without splitting a character. */
export function cutText(bytes: Uint8Array, start: number, end: number, max: number): number {
  if (end - start <= max) return end;
  let to = start + max;
  while (to > start && (bytes[to] & 0xc0) === 0x80) to--;
  return to;
}

/** Returns the first `max` bytes of a text, or fewer if that would split a character. */
export function truncateText(text: Uint8Array, max: number): Uint8Array {
  return text.subarray(0, cutText(text, 0, text.length, max));
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return sameBytes(a, 0, a.length, b, 0, b.length);
}

/** Returns the source text of each key and value of a JSON object, so that copying them rounds no number. */
export function jsonFields(json: Uint8Array): [key: string, value: string][] {
  const fields: [string, string][] = [];
  eachJsonField(json, 0, json.length, (keyStart, keyEnd, valueStart, valueEnd) => {
    fields.push([textOf(json, keyStart, keyEnd), textOf(json, valueStart, valueEnd)]);
  });
  return fields;
}

/** Decodes a message. Throws a `WireError` for malformed bytes, which rejects the current command. */
export function decode<D extends DescMessage>(schema: D, bytes: Uint8Array): MessageShape<D> {
  try {
    return fromBinary(schema, bytes);
  } catch (cause) {
    throw new WireError(0, (cause as Error).message);
  }
}

export function encode<D extends DescMessage>(schema: D, message: MessageInitShape<D>): Uint8Array {
  return toBinary(schema, create(schema, message));
}

/** Returns a copy of a well-formed message in which a string or bytes field has a new value. It decodes nothing else. */
export function replaceField(message: Uint8Array, tag: number, value: string | Uint8Array): Uint8Array {
  const w = new Writer(message.length + value.length + 16);
  putFieldsExcept(w, message, (one) => one === tag);
  if (value.length > 0) putStringOrBytes(w, tag, value);
  return w.view();
}

/** Copies the fields of a well-formed message, except those whose tag matches. */
export function putFieldsExcept(w: Writer, message: Uint8Array, matches: (tag: number) => boolean): void {
  let keptFrom = 0;
  for (let at = 0, next = 0; at < message.length; at = next) {
    next = fieldEnd(message, at, message.length);
    if (!matches(varintAt(message, at))) continue;
    putRaw(w, message, keptFrom, at);
    keptFrom = next;
  }
  putRaw(w, message, keptFrom);
}

/** Returns the last `count` fields of a well-formed message, or all if it has fewer. */
export function lastFields(message: Uint8Array, count: number): Uint8Array {
  const starts: number[] = [];
  for (let at = 0; at < message.length; at = fieldEnd(message, at, message.length)) starts.push(at);
  return message.subarray(starts[Math.max(0, starts.length - count)] ?? message.length);
}

/** Returns the lower 32 bits of a varint, such as a field's tag. */
export function varintAt(buf: Uint8Array, start: number): number {
  let value = buf[start] & 127;
  for (let at = start, shift = 7; buf[at++] > 127 && shift < 32; shift += 7) value |= (buf[at] & 127) << shift;
  return value >>> 0;
}

function varintEnd(buf: Uint8Array, start: number): number {
  let at = start;
  while (buf[at++] > 127);
  return at;
}

/** Returns the end of the field that starts at `start`. A group, which validation removes, extends to `messageEnd`. */
export function fieldEnd(buf: Uint8Array, start: number, messageEnd: number): number {
  const at = varintEnd(buf, start);
  switch (buf[start] & 7) {
    case 2:
      return varintEnd(buf, at) + varintAt(buf, at);
    case 0:
      return varintEnd(buf, at);
    case 1:
      return at + 8;
    case 5:
      return at + 4;
    default:
      return messageEnd;
  }
}

/** Returns where the content of the string, bytes or message field at `start` begins. */
export function contentStart(buf: Uint8Array, start: number): number {
  return varintEnd(buf, varintEnd(buf, start));
}

const keyNumbers = new Float64Array(2);
const keyBytes = new Uint8Array(keyNumbers.buffer);

/** Makes a table key from one or two numbers. The key is valid until the next call. */
export function numericKey(first: number, second = 0): Uint8Array {
  keyNumbers[0] = first;
  keyNumbers[1] = second;
  return keyBytes;
}

/** Writes a field with a job ID. */
export function putJobIdField(w: Writer, tag: number, createdMs: number, seq: number): void {
  w.ensure(jobIdBytes + 8);
  putVarint(w, tag);
  w.buf[w.pos++] = jobIdBytes;
  putJobId(w.buf, w.pos, createdMs, seq);
  w.pos += jobIdBytes;
}

/**
 * Writes an unsigned integer of up to 53 bits to a field whose number is below 16. It is optimized for times and
 * sequence numbers, which usually take six bytes.
 */
export function putNumber(w: Writer, tag: number, value: number): void {
  w.ensure(10);
  const { buf } = w;
  let at = w.pos;
  buf[at++] = tag;
  let rest = value;
  if (value >= 268435456) {
    rest = Math.floor(value * 2 ** -28);
    const low = value - rest * 268435456;
    buf[at] = low | 128;
    buf[at + 1] = (low >>> 7) | 128;
    buf[at + 2] = (low >>> 14) | 128;
    buf[at + 3] = (low >>> 21) | 128;
    at += 4;
  }
  for (; rest > 127; rest >>>= 7) buf[at++] = rest | 128;
  buf[at++] = rest;
  w.pos = at;
}

/** Writes a google.protobuf.Timestamp field of whole milliseconds. */
export function putTimestampField(w: Writer, tag: number, ms: number): void {
  const seconds = Math.floor(ms / 1000);
  const nanos = (ms - seconds * 1000) * 1e6;
  putVarint(w, tag);
  const lengthAt = w.pos;
  w.ensure(20);
  w.pos++;
  if (seconds !== 0) putUint64Field(w, 8, seconds);
  if (nanos !== 0) putUint32(w, 16, nanos);
  w.buf[lengthAt] = w.pos - lengthAt - 1;
}

function putUint64Field(w: Writer, tag: number, value: number): void {
  putVarint(w, tag);
  let rest = value;
  while (rest > 127) {
    w.buf[w.pos++] = (rest % 128) | 128;
    rest = Math.floor(rest / 128);
  }
  w.buf[w.pos++] = rest;
}

const namesMax = 64;

/** Caches the last few decoded texts, because the same ones occur again and again. */
export class TextCache {
  private readonly bytes: Uint8Array[] = [];
  private readonly texts: string[] = [];
  private next = 0;

  of(buf: Uint8Array, start = 0, end = buf.length): string {
    for (let i = 0; i < this.bytes.length; i++) {
      if (sameBytes(this.bytes[i], 0, this.bytes[i].length, buf, start, end)) return this.texts[i];
    }
    const text = decodeUtf8(buf.subarray(start, end));
    this.bytes[this.next] = buf.slice(start, end);
    this.texts[this.next] = text;
    this.next = (this.next + 1) % namesMax;
    return text;
  }
}
