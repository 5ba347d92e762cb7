// Executes codeQ's batch requests. A batch is tried as one command first, and its items are executed separately if that
// is rejected.

import { Verb } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { executeOwn } from "../rpc/commands.js";
import { endOfBatch } from "../tracing/spans.js";
import type { CodeqDeps } from "./deps.js";

/**
 * If a batch fails with one of these error codes, its items are not retried one by one. Either the batch may have been
 * applied after all, or the individual commands would fail too.
 */
const final = new Set(["unknown", "internal", "unavailable"]);

/**
 * Executes a whole batch as one Raft command, and returns the response. Returns undefined if the command was rejected
 * and changed nothing. The caller must then execute each item separately, because in codeQ the items of a batch succeed
 * or fail independently.
 */
export async function executeBatch(
  deps: CodeqDeps,
  call: Call,
  verb: Verb.ENQUEUE_BATCH | Verb.ACK_BATCH,
  request: Uint8Array,
): Promise<Uint8Array | undefined> {
  const spans = endOfBatch(verb === Verb.ACK_BATCH ? "AckBatch" : "EnqueueBatch", call);
  try {
    const response = await executeOwn(deps, call, verb, request);
    spans?.done(response);
    return response;
  } catch (cause) {
    spans?.failed(cause instanceof RpcError ? cause.code : "internal");
    if (cause instanceof RpcError && !final.has(cause.code)) return undefined;
    throw cause;
  }
}

/** The maximum number of a batch's items that run at the same time. */
const runningMax = 64;

/**
 * Completes a batch by calling `respond` for each item that has no entry in `responses` yet. The calls start in order,
 * and up to `runningMax` run concurrently. Each call first waits for this client's turn, so that a batch of expensive
 * items cannot starve other clients. Throws if the caller has disconnected.
 */
export async function completeRemaining<T>(
  { readTurns }: CodeqDeps,
  call: Call,
  responses: (T | undefined)[],
  respond: (at: number) => Promise<T>,
): Promise<T[]> {
  const inTurn = async (at: number): Promise<void> => {
    await readTurns.next(call);
    if (call.aborted) throw rejected("CANCELED", "The client cancelled the request before it finished.");
    responses[at] = await respond(at);
  };
  const running: Promise<void>[] = [];
  for (let at = 0; at < responses.length; at++)
    if (responses[at] === undefined && running.push(inTurn(at)) === runningMax) await Promise.all(running.splice(0));
  await Promise.all(running);
  return responses as T[];
}
