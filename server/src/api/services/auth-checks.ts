// Small helpers shared by the RPC methods for API keys, roles, namespaces and single sign-on.
import type { DescMessage, Message } from "@bufbuild/protobuf";
import { defaultOptions, FieldLimits, refusalOf } from "@corvo/protocol";
import { type Call, type RpcError, rejected } from "@corvo/transport";
import { type Principal, principalOf } from "../../auth/principal.js";

/** Returns the error for an invalid request field. `restCode` is the error code that REST clients receive. */
export function invalid(field: string, message: string, restCode = "AUTH_ERROR"): RpcError {
  return rejected("INVALID_VALUE", message, { field, restCode });
}

const fieldLimits = new FieldLimits();

/**
 * Throws if a request field exceeds its length limit, measuring strings in bytes instead of characters. Call this in
 * handlers that build their own Raft command. A request that is submitted unchanged as a Raft command gets the same
 * check automatically.
 */
export function checkByteLimits(schema: DescMessage, request: Message, restCode?: string): void {
  const violation = fieldLimits.fault(schema, request, defaultOptions);
  if (violation === undefined) return;
  const { reason, message, field } = refusalOf(violation);
  throw rejected(reason, message, { field, restCode });
}

/** Returns the authenticated caller. */
export function principal(call: Call): Principal {
  const found = principalOf(call);
  if (found === undefined) throw rejected("INTERNAL", "the call was not authenticated");
  return found;
}
