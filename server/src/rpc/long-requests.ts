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
 * Checks the JSON syntax in a large request's fields in small steps, so that validation does not block the event loop.
 * The caller must then use the `request` from the result. The promise rejects if the client disconnects.
 *
 * A REST request is reported as valid, because it was checked when it was parsed. For a small RPC request, this returns
 * undefined, and the normal validation checks the JSON.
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
