import type { NoteInit, NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { numberedNamespace, tenantOf, unknownNamespace } from "../state/tenant.js";
import { BatchFlag, BatchInt, BatchNumber, completeWhenDone, memberReplaced } from "./batch.js";
import { addPart, batchOf, homeOf } from "./parts.js";

/**
 * A member of a batch can go to another shard: as the next step of its chain, by a move, or as a new job of a step. It goes there
 * through the shard of the batch, which so learns of it before the part that it has left reports its end. The batch counts the
 * members that it has passed on, and waits until parts have reported as many.
 */

/** Sends a note with a job that replaces a member of this batch or part. `target`: the shard of its queue. */
export function memberLeaves(s: State, batch: number, target: number, note: NoteInit): void {
  sendMember(s, batch, target, note);
  memberReplaced(s, s.entities.serial(batch));
  completeWhenDone(s, batch);
}

/** The same for a further member. */
export function sendMember(s: State, batch: number, target: number, note: NoteInit): void {
  const namespace = s.namespaceNames[s.entities.namespace(batch)];
  const batchNamespace = namespace === note.namespace ? undefined : namespace;
  passOn(s, batch, target, { ...note, batchId: textOf(s.entities.keyOf(batch)), batchNamespace });
}

/** Passes a note on, or calls `add` with the batch or part that its job joins. -1: that no longer exists. */
export function memberArrives(s: State, n: NoteReader, target: number, add: (batch: number) => void): void {
  const batchId = textOf(n.buf, n.batchIdStart, n.batchIdEnd);
  const batch = batchFor(s, n, target === s.shard && homeOf(s, batchId) !== s.shard ? runningPart : batchOf);
  if (target !== s.shard) return passOn(s, batch, target, { ...jobOf(s, n), batchId });
  add(batch);
  if (batch !== -1) completeWhenDone(s, batch);
}

/** Calls `find` in the namespace of the batch. A caller that reaches all namespaces can put jobs of others into it. */
function batchFor(s: State, n: NoteReader, find: (s: State, n: NoteReader) => number): number {
  if (n.batchNamespaceEnd === n.batchNamespaceStart) return find(s, n);
  const { tenant } = s;
  s.tenant = tenantOf(numberedNamespace(s, n.buf, n.batchNamespaceStart, n.batchNamespaceEnd));
  const batch = s.tenant.namespace === unknownNamespace ? -1 : find(s, n);
  s.tenant = tenant;
  return batch;
}

function jobOf(s: State, n: NoteReader): NoteInit {
  const { buf, kind, seq, createdMs, scoped } = n;
  const content =
    kind === NoteKind.takeJob
      ? { moved: buf.subarray(n.movedStart, n.movedEnd) }
      : { request: buf.subarray(n.requestStart, n.requestEnd) };
  const batchNamespace = textOf(buf, n.batchNamespaceStart, n.batchNamespaceEnd);
  return { kind, namespace: s.namespaceNames[s.tenant.namespace], batchNamespace, seq, createdMs, scoped, ...content };
}

/** `batch` -1: it no longer exists, and the job goes on without it. */
function passOn(s: State, batch: number, target: number, note: NoteInit & { batchId: string }): void {
  const { entities: e } = s;
  const home = homeOf(s, note.batchId);
  if (home !== s.shard) return sendNote(s, home, note);
  if (batch === -1) return sendNote(s, target, { ...note, batchId: "" });
  const sealed = (e.flag(batch) & BatchFlag.sealed) !== 0;
  if (!sealed) e.setInt4(batch, BatchInt.parts, e.int4(batch, BatchInt.parts) | (1 << target));
  e.setInt4(batch, BatchInt.steps, e.int4(batch, BatchInt.steps) + 1);
  sendNote(s, target, { ...note, sealed });
}

/** The part that gets the job of a note. One that has reported its end begins again. */
function runningPart(s: State, n: NoteReader): number {
  const { entities: e } = s;
  const known = batchOf(s, n);
  const part = known === -1 ? addPart(s, n) : known;
  e.setFlag(part, BatchFlag.part | (n.sealed ? BatchFlag.sealed : 0));
  e.setNum(part, BatchNumber.completedMs, 0);
  e.setInt4(part, BatchInt.steps, e.int4(part, BatchInt.steps) + 1);
  return part;
}
