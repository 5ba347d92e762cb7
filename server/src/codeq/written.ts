// Encodes the Raft commands that the codeQ-compatible API submits for every task.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";

const writer = new Writer();

/**
 * Encodes a command for the engine with `encoder`, a generated protobuf encoder. These encoders accept JSON fields
 * either as text or as bytes.
 */
export function written<T>(encoder: (w: Writer, message: T) => void, message: T): Uint8Array {
  encoder(writer.reset(), message);
  return writer.copy();
}
