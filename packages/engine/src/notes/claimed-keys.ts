import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { type EnqueueRequestReader, encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { textOf } from "../state/command.js";
import { findQueueOf, fullNameOf, keptJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { Hashed } from "../tables/rolling-hash.js";
import { heldLock } from "../unique-key.js";
import { NoteKind } from "./kinds.js";
import { borrowKey, isLent, lend, sendKeyNote } from "./lent-keys.js";
import { sendNote } from "./send.js";
import { shardOfFullName } from "./shard-of.js";

/**
 * A finished job that runs again outside the shard of its unique key asks that shard for it. The job borrows the key only when the
 * answer arrives. Otherwise it could return it from a third shard before the question has arrived, and the loan would never end.
 */

/** Call it for a job with this request that runs again, if its first queue is not here. */
export function claimKey(s: State, row: number, namespace: number, r: EnqueueRequestReader): void {
  const shard = shardOfFullName(s, fullNameOf(s, namespace, r.buf, r.queueStart, r.queueEnd));
  if (shard === s.shard) return;
  const w = new Writer(256);
  const queue = textOf(r.buf, r.queueStart, r.queueEnd);
  encodeEnqueueRequest(w, { queue, uniqueKey: textOf(r.buf, r.uniqueKeyStart, r.uniqueKeyEnd) });
  const job = { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
  sendNote(s, shard, { kind: NoteKind.claimKey, namespace: s.namespaceNames[namespace], request: w.copy(), ...job });
}

/** Lends the key, if it is free or is kept for the `unique_period` of this job. */
export function keyClaimed(s: State, { seq, createdMs }: NoteReader, r: EnqueueRequestReader, source: number): void {
  const { locks } = s;
  const queue = findQueueOf(s, s.tenant, r.buf, r.queueStart, r.queueEnd);
  if (queue === undefined || isLent(s, seq) || keptJob(s, seq) !== -1) return;
  const held = heldLock(s, queue, r);
  if (held !== -1 && locks.seq(held) !== seq) return;
  const before = locks.find(queue.serial, r.buf, r.uniqueKeyStart, r.uniqueKeyEnd);
  if (before !== -1) locks.remove(before);
  lend(s, locks.add(queue, r.buf, r.uniqueKeyStart, r.uniqueKeyEnd, seq, createdMs));
  s.hash.mix(Hashed.uniqueKey, seq, 0);
  sendNote(s, source, { kind: NoteKind.keyLent, seq });
}

/** A job that has ended or left meanwhile does not need the key. */
export function keyLent(s: State, { seq }: NoteReader, lender: number): void {
  const row = keptJob(s, seq);
  if (row === -1 || s.jobs.lock(row) !== -1) return sendKeyNote(s, lender, { kind: NoteKind.returnKey, seq });
  s.jobs.touch(row);
  borrowKey(s, row, lender);
}
