import { beginMessage, endMessage, Writer } from "@corvo/gen/corvo/fast/runtime.js";

/** A generated writer of a message. Several times faster than protobuf-es. */
export type Encoder<T> = (w: Writer, message: T) => void;

const writer = new Writer();

/** The bytes of a message. */
export function written<T>(encoder: Encoder<T>, message: T): Uint8Array {
  encoder(writer.reset(), message);
  return writer.copy();
}

/** The bytes of an event that has the message in this field. There are no generated writers for a `oneof`. */
export function writtenEvent<T>(field: { number: number }, encoder: Encoder<T>, message: T): Uint8Array {
  const at = beginMessage(writer.reset(), (field.number << 3) | 2);
  encoder(writer, message);
  endMessage(writer, at);
  return writer.copy();
}
