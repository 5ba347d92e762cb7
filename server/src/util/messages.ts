// Provides helpers for RPC handlers that decode and encode protobuf messages, build timestamps, and turn the engine's
// errors into exceptions.
import {
  create,
  type DescField,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  mergeFromBinary,
  toBinary,
  type UnknownField,
} from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { malformedText, messageParts, partsRefusal, type Refusal } from "@corvo/protocol";
import { RpcError, rejected } from "@corvo/transport";

/**
 * Unknown protobuf fields are dropped when decoding. Keeping a 2-byte field takes 300 bytes of memory, so a 16 MiB
 * request could exhaust the server's memory.
 */
const withoutUnknownFields = { readUnknownFields: false };

/**
 * Decodes a request without its unknown fields. Throws an RpcError if the bytes are invalid, or if the message has more
 * values than a JSON request may have.
 */
export function decode<M extends DescMessage>(schema: M, bytes: Uint8Array): MessageShape<M> {
  checkParts(schema, bytes);
  try {
    return fromBinary(schema, bytes, withoutUnknownFields);
  } catch {
    throw malformed(schema);
  }
}

/** A large request is decoded in parts of this size, each of which takes less than a millisecond. */
const partBytesMax = 64 * 1024;

/** Decodes a large request in steps, so that other work can run between them. */
export function* decodeSteps<M extends DescMessage>(schema: M, bytes: Uint8Array): Generator<void, MessageShape<M>> {
  const message = create(schema);
  for (const part of messageParts(bytes, partBytesMax)) {
    checkParts(schema, part);
    try {
      mergeFromBinary(schema, message, part, withoutUnknownFields);
    } catch {
      throw malformed(schema);
    }
    yield;
  }
  return message;
}

function checkParts(schema: DescMessage, bytes: Uint8Array): void {
  const refusal = partsRefusal(schema, bytes);
  if (refusal !== undefined) throw toRpcError(refusal);
}

function malformed(schema: DescMessage): RpcError {
  return rejected("INVALID_MESSAGE", malformedText(schema));
}

export function encode<M extends DescMessage>(schema: M, response: MessageInitShape<M>): Uint8Array {
  return toBinary(schema, create(schema, response));
}

/**
 * Wraps an already encoded message so that it can be added to a response's `$unknown` list, whose bytes protobuf copies
 * to the output unchanged. This lets a long response be encoded piece by piece, over several turns of the event loop.
 */
export function encodedField({ number: no }: DescField, bytes: Uint8Array): UnknownField {
  return { no, wireType: WireType.LengthDelimited, data: new BinaryWriter().bytes(bytes).finish() };
}

export { timeMsMax, timestamp } from "@corvo/protocol";

/** Returns the lower-case name of a job state, as the REST API shows it. */
export function stateName(state: number): string {
  return JobState[state].toLowerCase();
}

/** Converts an error value from validation or the engine to an exception that the transport can send. */
export function toRpcError(refusal: Refusal): RpcError {
  return new RpcError(refusal.code, refusal.reason, refusal.message, {
    field: refusal.field,
    retryAfterMs: refusal.retryAfterMs,
  });
}

/** Returns the error that sends a waiting caller to another node. */
export function serverStopping(): RpcError {
  return rejected("SHUTTING_DOWN", "The server is shutting down. Try again shortly.", { retryAfterMs: 100 });
}
