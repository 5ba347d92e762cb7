// Reads and changes the requests of all three kinds of fetch: a single one, a batch and a frame.

import { putInt32, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  FetchBatchRequestReader,
  FetchBatchRequestTag,
  FetchRequestReader,
  LifecycleStreamRequestReader,
  LifecycleStreamRequestTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { textOf, Verb } from "@corvo/protocol";
import type { Command } from "./commands.js";

const single = new FetchRequestReader();
const batch = new FetchBatchRequestReader();
const frame = new LifecycleStreamRequestReader();

/** Returns a key that all copies of a retried fetch share, or undefined if it has no request ID. */
export function requestKeyOf({ verb, namespace, requestHash, body }: Command): string | undefined {
  if (requestHash === undefined) return undefined;
  const r = (verb === Verb.LIFECYCLE ? frame : verb === Verb.FETCH ? single : batch).read(body, 0, body.length);
  const id =
    "retryIdEnd" in r ? textOf(body, r.retryIdStart, r.retryIdEnd) : textOf(body, r.requestIdStart, r.requestIdEnd);
  return `${verb} ${namespace} ${id}`;
}

/** Returns how many jobs the worker of a fetch can start at once, and at least 1. */
export function slotsOf({ verb, body }: Command): number {
  if (verb === Verb.FETCH) return 1;
  const r = (verb === Verb.LIFECYCLE ? frame : batch).read(body, 0, body.length);
  const count = "fetchCount" in r ? r.fetchCount : r.count;
  return Math.max(1, r.hasFreeSlots ? Math.min(count, r.freeSlots) : count);
}

/**
 * Returns the same fetch for `count` jobs. In protobuf the last value of a field counts. The command keeps the hash of the
 * original request, so a retry of that request still finds the response.
 */
export function withCount(command: Command, count: number): Command {
  const { verb, body } = command;
  if (verb === Verb.FETCH) return command;
  const w = new Writer(body.length + 16);
  putRaw(w, body, 0, body.length);
  putInt32(w, verb === Verb.LIFECYCLE ? LifecycleStreamRequestTag.fetchCount : FetchBatchRequestTag.count, count);
  return { ...command, body: w.view() };
}
