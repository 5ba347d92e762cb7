// Keeps large requests from blocking the event loop for all other clients.

import { type CheckedJson, type ClientVerb, hasRawRelations } from "@corvo/protocol";
import { type Call, checkRequestTask, inThread, inTurns, RpcError } from "@corvo/transport";
import { principalOf } from "../auth/principal.js";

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
  if (result === undefined) throw cancelledByClient();
  return result;
}

export function cancelledByClient(): RpcError {
  return new RpcError("canceled", "", "The client cancelled the request before it finished.");
}

/** Scanning this much JSON takes a few milliseconds at worst, and usually less than passing it to a thread. */
const scannedBytesMax = 1024 * 1024;

/**
 * Checks the JSON in a large request's fields in a thread, so that validation does not block the event loop. `verb` is
 * undefined for a frame. The caller must then use the `request` from the result. The promise rejects if the client
 * disconnects.
 *
 * A REST request is reported as valid, because it was checked when it was parsed. For a small RPC request, this returns
 * undefined, and the normal validation checks the JSON.
 */
export function checkedJson(
  call: Call,
  request: Uint8Array,
  verb?: ClientVerb,
): CheckedJson | undefined | Promise<CheckedJson> {
  const isLong = request.length > shortRequestBytesMax;
  if (isLong && hasRawRelations(call.method.input, request)) return checkInThread(call, request, verb);
  if (call.checkedRequest === request) return { request, texts: "valid" };
  return request.length > scannedBytesMax ? checkInThread(call, request, verb) : undefined;
}

async function checkInThread(call: Call, request: Uint8Array, verb: ClientVerb | undefined): Promise<CheckedJson> {
  const identity = principalOf(call)?.identity;
  const settings = { verb, rest: call.protocol === "rest", sender: identity && { callerId: identity.callerId } };
  const { bytes = request, texts } = await inThread(checkRequestTask, call, call.method, request, settings);
  return { request: bytes, texts };
}
