import { beginMessage, endMessage, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { shortCopy } from "@corvo/protocol";

/** A generated writer of a message. Several times faster than protobuf-es. */
export type Encoder<T> = (w: Writer, message: T) => void;

const writer = new Writer();

/** The bytes of a message that is dropped soon. */
export function written<T>(encoder: Encoder<T>, message: T): Uint8Array {
  encoder(writer.reset(), message);
  return shortCopy(writer.view());
}

/** The same in memory of their own, for a command that can wait. */
export function writtenToKeep<T>(encoder: Encoder<T>, message: T): Uint8Array {
  encoder(writer.reset(), message);
  return writer.copy();
}

/** Writes an event when it is sent. The bytes are valid until the next message is written: a stream copies them anyway. */
export type WriteEvent = () => Uint8Array;

/** An event that has the message in this field. There are no generated writers for a `oneof`. */
export function writtenEvent<T>(field: { number: number }, encoder: Encoder<T>, message: T): WriteEvent {
  return () => {
    const at = beginMessage(writer.reset(), (field.number << 3) | 2);
    encoder(writer, message);
    endMessage(writer, at);
    return writer.view();
  };
}
