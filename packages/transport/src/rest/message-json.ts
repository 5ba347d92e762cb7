// Formats a message as REST does, for routes that write their responses themselves.

import { type DescMessage, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { ProtoToJson } from "./encode.js";
import { planOf } from "./plan.js";

const encoder = new ProtoToJson();

/** Returns a message as one line of JSON, without a line break. */
export function restJson<Desc extends DescMessage>(schema: Desc, message: MessageShape<Desc>): string {
  const plan = planOf(schema);
  encoder.open(plan, toBinary(schema, message));
  encoder.write(plan, undefined);
  return encoder.takeBytes().toString().trimEnd();
}
