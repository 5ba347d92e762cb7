// Every job has a stable key, which its handler sends to other systems as an idempotency key, and with which the keys of
// its steps start. A job that a caller asks for has its ID as its key, and stores nothing. A job that Corvo creates gets
// a new ID if Corvo creates it again after a restore, so its key is a hash of its cause, and is stored in its request.

import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { hashParts } from "@corvo/protocol";
import type { State } from "../core/state.js";

/**
 * What has made Corvo create a job. The parts must be the same whenever this work is created, and different for all other
 * work. They always include a job's key or an ID, which no other namespace or shard has.
 */
type Cause =
  | [kind: "child" | "undo", stepKey: string]
  | [kind: "commit", jobKey: string, position: number, queue: string, payload: Uint8Array]
  | [kind: "chain", previousJobKey: string, step: number]
  | [kind: "batch", batchId: string]
  | [kind: "schedule", scheduleId: string, dueMs: number];

/** A key is as long as a job's ID, which leaves it 104 bits. */
const keyDigits = 26;

/** Returns the key of a job that Corvo creates. Other systems store these keys, so the formula must never change. */
export function keyOfCause(...cause: Cause): string {
  return `key_${hashParts(cause).slice(0, keyDigits)}`;
}

/** The reader is shared, because every step needs the key. */
const request = new EnqueueRequestReader();

export function stableKeyOf(s: State, row: number): string {
  return s.readRequest(row, request).stableKey || s.jobId(row);
}
