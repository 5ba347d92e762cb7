// Checks a binary protobuf request before a handler decodes it.

import { manyPartsRefusal, unknownFieldRefusal } from "@corvo/protocol";
import { type Route, RpcError } from "../calls/handler.js";
import { checksUnknownFields } from "../descriptors/access.js";
import { extensions } from "../descriptors/extensions.js";

/**
 * Throws if a protobuf request has too many fields and items, or an unknown field. The handlers of hot routes find
 * unknown fields themselves while they validate a request, which costs them nothing.
 */
export function checkMessage({ method, hot }: Route, message: Uint8Array): void {
  const refusal =
    manyPartsRefusal(method.input, message) ??
    (!hot && checksUnknownFields(method, extensions) ? unknownFieldRefusal(method.input, message) : undefined);
  if (refusal) throw new RpcError(refusal.code, refusal.reason, refusal.message, { field: refusal.field });
}
