// Processes large requests in small steps, so that one request cannot block the event loop for all other clients.

import type { DescMessage } from "@bufbuild/protobuf";
import { type CheckedJson, checkJsonTexts, convertedRefusal, hasRawRelations, relationsInSteps } from "@corvo/protocol";
import { type Call, inTurns, RpcError } from "@corvo/transport";
import { toRpcError } from "../util/messages.js";

/**
 * A request of up to this many bytes is processed without yielding to the event loop, which takes less than a
 * millisecond.
 */
export const shortRequestBytesMax = 64 * 1024;

/**
 * Runs the `steps` that process a large request, and lets other work run between the steps. Rejects if the caller
 * disconnects.
 */
export async function whileWanted<T extends object>(call: Call, steps: Iterator<void, T>): Promise<T> {
  const result = await inTurns(steps, call.principal, () => !call.aborted);
  if (result === undefined) throw new RpcError("canceled", "", "The client cancelled the request before it finished.");
  return result;
}

/**
 * Checks the syntax of a request's JSON fields in advance, so that the main validation can skip them. A large request
 * is checked in small steps to avoid blocking the event loop, and the caller must then use the `request` from the
 * result. A REST request was already checked when it was parsed. For a small RPC request, this returns undefined and
 * leaves the check to the main validation. Rejects if the client disconnects.
 */
export function checkedJson(call: Call, request: Uint8Array): CheckedJson | undefined | Promise<CheckedJson> {
  const { input } = call.method;
  const isLong = request.length > shortRequestBytesMax;
  if (isLong && hasRawRelations(input, request)) return whileWanted(call, withRelations(input, request));
  if (call.checkedRequest === request) return { request, texts: "valid" };
  return isLong ? whileWanted(call, checkJsonTexts(input, request)) : undefined;
}

function* withRelations(input: DescMessage, request: Uint8Array): Generator<void, CheckedJson> {
  const converted = yield* relationsInSteps(input, request);
  const refusal = convertedRefusal(input, converted);
  if (refusal !== undefined) throw toRpcError(refusal);
  return yield* checkJsonTexts(input, converted);
}
