import type { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { shardOfName } from "../notes/shard-of.js";
import { withQueue } from "../queue/overflow.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { insert } from "../worker/enqueue.js";
import { BatchFlag, BatchInt, BatchNumber, completeWhenDone, memberReplaced } from "./batch.js";
import { addPart, batchOf, homeOf } from "./parts.js";

/**
 * The next step of a chain replaces a member of a batch, also in another shard. It goes there through the shard of the batch,
 * which so learns of it before the part that it has left reports its end. The batch counts the steps that it has passed on, and
 * waits until parts have reported as many.
 */

/** Sends the step that replaces a member of this batch or part. */
export function stepLeaves(s: State, batch: number, r: EnqueueRequestReader): void {
  passOn(s, textOf(s.entities.keyOf(batch)), batch, r);
  memberReplaced(s, s.entities.serial(batch));
  completeWhenDone(s, batch);
}

/** The step of a note is added here, or is on its way through the shard of its batch. */
export function stepArrives(s: State, n: NoteReader, r: EnqueueRequestReader): void {
  const batchId = textOf(n.buf, n.batchIdStart, n.batchIdEnd);
  if (shardOfName(s, r.buf, r.queueStart, r.queueEnd) !== s.shard) return passOn(s, batchId, batchOf(s, n), r);
  const batch = homeOf(s, batchId) === s.shard ? batchOf(s, n) : runningPart(s, n);
  const job = withQueue(s, r);
  s.intoBatch = batch === -1 ? 0 : s.entities.serial(batch);
  if (job !== undefined) insert(s, job);
  s.intoBatch = 0;
  if (batch !== -1) completeWhenDone(s, batch);
}

/** `batch` -1: it no longer exists, and the chain goes on without it. */
function passOn(s: State, batchId: string, batch: number, r: EnqueueRequestReader): void {
  const { entities: e } = s;
  const job = { namespace: s.namespaceNames[s.tenant.namespace], request: r.buf.slice(r.start, r.end) };
  const note = { ...job, kind: NoteKind.addStep, batchId };
  const home = homeOf(s, batchId);
  if (home !== s.shard) return sendNote(s, home, note);
  const target = shardOfName(s, r.buf, r.queueStart, r.queueEnd);
  if (batch === -1) return sendNote(s, target, { ...job, kind: NoteKind.addJob });
  const sealed = (e.flag(batch) & BatchFlag.sealed) !== 0;
  if (!sealed) e.setInt4(batch, BatchInt.parts, e.int4(batch, BatchInt.parts) | (1 << target));
  e.setInt4(batch, BatchInt.steps, e.int4(batch, BatchInt.steps) + 1);
  sendNote(s, target, { ...note, sealed });
}

/** The part that gets the step of a note. One that has reported its end begins again. */
function runningPart(s: State, n: NoteReader): number {
  const { entities: e } = s;
  const known = batchOf(s, n);
  const part = known === -1 ? addPart(s, n) : known;
  e.setFlag(part, BatchFlag.part | (n.sealed ? BatchFlag.sealed : 0));
  e.setNum(part, BatchNumber.completedMs, 0);
  e.setInt4(part, BatchInt.steps, e.int4(part, BatchInt.steps) + 1);
  return part;
}
