// Encodes messages with generated code, for calls that come in large numbers. protobuf-es allocates a buffer for each
// message and looks up each field, which takes longer than the engine needs to execute such a call.

import { type DescMessage, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { shortEncoders } from "@corvo/gen/corvo/v1/short_messages.js";
import { shortCopy } from "./short-copy.js";

const keptBytesMax = 1024 * 1024;
let writer: Writer | undefined;

/** Returns what a generated `encode` function writes. The bytes may share their memory, as `shortCopy` describes. */
export function bytesOf<Init>(encode: (w: Writer, init: Init) => void, init: Init): Uint8Array {
  writer ??= new Writer();
  encode(writer.reset(), init);
  const bytes = shortCopy(writer.view());
  if (writer.buf.length > keptBytesMax) writer = undefined;
  return bytes;
}

/** Works like `toBinary`, except that the messages of short methods lose their unknown fields. */
export function toBytes<Desc extends DescMessage>(schema: Desc, message: MessageShape<Desc>): Uint8Array {
  const encode = shortEncoders[schema.typeName];
  return encode ? bytesOf(encode, message) : toBinary(schema, message);
}
