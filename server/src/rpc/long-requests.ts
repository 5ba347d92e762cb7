// Processes long requests in steps, so that one large request cannot block the event loop for all other clients.

import type { DescMessage } from "@bufbuild/protobuf";
import { type CheckedJson, checkJsonTexts, convertedRefusal, hasRawRelations, relationsInSteps } from "@corvo/protocol";
import { type Call, inTurns, RpcError } from "@corvo/transport";
import { toRpcError } from "../util/messages.js";

/** A request up to this size is processed in one step, which takes less than a millisecond. */
export const shortRequestBytesMax = 64 * 1024;

/** Reads a long request in steps, so that other work can run between them. Rejects if the caller disconnects. */
export async function whileWanted<T extends object>(call: Call, steps: Iterator<void, T>): Promise<T> {
  const result = await inTurns(steps, call.principal, () => !call.aborted);
  if (result === undefined) throw new RpcError("canceled", "", "The client cancelled the request before it finished.");
  return result;
}

/**
 * Checks the JSON fields of a request ahead of validation, so that validation can skip them. JSON in a REST request was
 * already checked when the request was parsed. JSON in a large request is checked here in small steps, and the caller
 * must then validate the `request` in the result. For any other request, this returns undefined. Rejects if the client
 * disconnects.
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
