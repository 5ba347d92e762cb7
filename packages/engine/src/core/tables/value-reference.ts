// The encoding of a reference to a value. A value is a large payload, checkpoint, result or backtrace that is stored in
// the archive. In a job's stored bytes, the reference takes the place of the text, in the same protobuf field.
//
// A reference is a 0 byte followed by the segment, the offset and the length. Each number takes five bytes of seven
// bits, so a `string` field stays valid UTF-8. JSON never starts with a 0 byte, and any other text that does is always
// stored as a value, so a client cannot forge a reference.

/** Where a value's record starts in the archive, and the length of the value in bytes. */
export interface ValueReference {
  readonly segment: number;
  readonly offset: number;
  readonly length: number;
}

const numberBytes = 5;
export const referenceBytes = 1 + 3 * numberBytes;

/** Reports whether the content of a stored field is a reference. Do not use it for the fields of a request. */
export function isReference(buf: Uint8Array, start = 0, end = buf.length): boolean {
  return end - start === referenceBytes && buf[start] === 0;
}

/** Returns the length of the value that a stored field refers to, or 0 if the field has its text inline. */
export function valueLength(field: Uint8Array): number {
  return isReference(field) ? parseReference(field).length : 0;
}

export function parseReference(buf: Uint8Array, start = 0): ValueReference {
  return {
    segment: numberAt(buf, start + 1),
    offset: numberAt(buf, start + 1 + numberBytes),
    length: numberAt(buf, start + 1 + 2 * numberBytes),
  };
}

export function encodeReference({ segment, offset, length }: ValueReference): Uint8Array {
  const bytes = new Uint8Array(referenceBytes);
  putNumberAt(bytes, 1, segment);
  putNumberAt(bytes, 1 + numberBytes, offset);
  putNumberAt(bytes, 1 + 2 * numberBytes, length);
  return bytes;
}

/** Returns a text that identifies a value, for use as the key of a map. */
export function keyOfValue({ segment, offset }: Pick<ValueReference, "segment" | "offset">): string {
  return `${segment}:${offset}`;
}

function numberAt(buf: Uint8Array, at: number): number {
  return (buf[at] | (buf[at + 1] << 7) | (buf[at + 2] << 14) | (buf[at + 3] << 21) | (buf[at + 4] << 28)) >>> 0;
}

function putNumberAt(buf: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < numberBytes; i++) buf[at + i] = (value >>> (7 * i)) & 127;
}
