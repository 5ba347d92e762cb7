import type { DescMessage } from "@bufbuild/protobuf";
import { manyPartsRefusal } from "@corvo/protocol";
import { RpcError } from "../rpc.js";
import { checkKnownFields } from "./known-fields.js";

/** Throws if a protobuf message has too many parts, or an unknown field where that is an error. */
export function checkMessage(type: DescMessage, message: Uint8Array): void {
  const refusal = manyPartsRefusal(type, message);
  if (refusal) throw new RpcError(refusal.code, refusal.reason, refusal.message);
  checkKnownFields(type, message);
}
