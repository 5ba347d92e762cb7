import { NoteReader, NotesCommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { callbackAdded } from "../batch/batch.js";
import { release } from "../batch/dependencies.js";
import { batchOf, partEnded, partSealed } from "../batch/parts.js";
import { countMember, revivedInPart } from "../batch/recount.js";
import { memberArrives } from "../batch/steps-elsewhere.js";
import { unwatchFor, watchedNotThere, watchedStateUnknown, watchFor } from "../batch/watch.js";
import { takeMoved } from "../job/move-away.js";
import { withQueue } from "../queue/overflow.js";
import { takeSchedule } from "../schedule/put.js";
import { keyedSlotArrived } from "../schedule/schedule.js";
import { type Command, staleLookup, textOf } from "../state/command.js";
import { addToCount, countOf } from "../state/counts.js";
import type { State } from "../state/state.js";
import { numberedNamespace, tenantOf, unknownNamespace } from "../state/tenant.js";
import { dropKeptKey } from "../unique-key.js";
import { callbackWebhook } from "../webhook/callbacks.js";
import { type Inserted, insert } from "../worker/enqueue.js";
import { budgetReached, budgetSpent, dropBudget, putBudget } from "./budgets.js";
import { keyClaimed, keyLent } from "./claimed-keys.js";
import { NoteKind } from "./kinds.js";
import { keyReturned } from "./lent-keys.js";
import { notesFrom, sendNote } from "./send.js";
import { shardOfName } from "./shard-of.js";
import { addJobOfStep } from "./step-jobs.js";

const reader = new NotesCommandReader();
const note = new NoteReader();
const request = new EnqueueRequestReader();

/**
 * Applies notes of another shard. Those that were applied before are skipped, and a missing one refuses the command, so
 * each has its effect once and in order, however often they are sent.
 */
export function applyNotes(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const { source, first, notesCount } = r;
  const applied = countOf(s, notesFrom(source));
  if (first > applied + 1) return refuse("WRONG_STATE", `note ${applied + 1} of shard ${source} is missing`);
  const known = applied + 1 - first;
  const fresh = Array.from({ length: Math.max(0, notesCount - known) }, (_, i) =>
    c.buf.slice(r.notesStart[known + i], r.notesEnd[known + i]),
  );
  const { tenant } = s;
  const each = (run: (n: NoteReader) => boolean): boolean =>
    fresh.every((bytes) => {
      const n = note.read(bytes, 0, bytes.length);
      s.tenant = tenantOf(numberedNamespace(s, bytes, n.namespaceStart, n.namespaceEnd));
      // This shard has no number left for the namespace. The note is lost, also one with a job: see docs/security.md.
      return s.tenant.namespace === unknownNamespace || run(n);
    });
  const isKnown = each((n) => n.kind !== NoteKind.watchJob || !watchedStateUnknown(s, n));
  s.endedNow = new Map(); // the leader could not look up the finished jobs that these notes bring
  if (isKnown)
    each((n) => {
      applyNote(s, n, source);
      return true;
    });
  s.tenant = tenant;
  if (!isKnown) return staleLookup; // the leader must read the archive
  if (fresh.length > 0) addToCount(s, notesFrom(source), fresh.length);
  return undefined;
}

function applyNote(s: State, n: NoteReader, source: number): void {
  const { namespace } = s.tenant;
  switch (n.kind) {
    case NoteKind.addJob:
      return addJob(s, n, source);
    case NoteKind.addStep:
      return addMember(s, n);
    case NoteKind.callbackAdded: {
      const batch = batchOf(s, n);
      if (batch !== -1) callbackAdded(s, s.entities.serial(batch), n.seq, n.createdMs);
      return;
    }
    case NoteKind.watchJob:
      return watchFor(s, n, source);
    case NoteKind.unwatchJob:
      return unwatchFor(s, n, source);
    case NoteKind.jobNotHere:
      return watchedNotThere(s, n, source);
    case NoteKind.returnKey:
      return keyReturned(s, n);
    case NoteKind.dropKey:
      return dropKeptKey(s, n.seq, request.read(n.buf, n.requestStart, n.requestEnd));
    case NoteKind.claimKey:
      return keyClaimed(s, n, request.read(n.buf, n.requestStart, n.requestEnd), source);
    case NoteKind.keyLent:
      return keyLent(s, n, source);
    case NoteKind.countMember:
      return countMember(s, n);
    case NoteKind.memberRevived:
      return revivedInPart(s, n, source);
    case NoteKind.jobCompleted:
      return release(s, n.seq, n.createdMs, namespace);
    case NoteKind.batchSealed:
      return partSealed(s, n);
    case NoteKind.partEnded:
      return partEnded(s, n, source);
    case NoteKind.takeJob:
      return takeMoved(s, n);
    case NoteKind.takeSchedule:
      return takeSchedule(s, n);
    case NoteKind.runSlot:
      return keyedSlotArrived(s, n);
    case NoteKind.putBudget:
      return putBudget(s, n);
    case NoteKind.dropBudget:
      return dropBudget(s, n);
    case NoteKind.budgetSpent:
      return budgetSpent(s, n, source);
    case NoteKind.budgetReached:
      return budgetReached(s, n);
    case NoteKind.addCallbackWebhook:
      return void callbackWebhook(s, namespace);
  }
}

/**
 * A job that something in the other shard asks for: the callback of a batch, the next step of a chain, or a job of a
 * step, whose ID its worker knows already.
 */
function addJob(s: State, n: NoteReader, source: number): void {
  const added = insertOf(s, n);
  if (n.batchIdEnd === n.batchIdStart || added === undefined || isRefusal(added)) return;
  const batchId = textOf(n.buf, n.batchIdStart, n.batchIdEnd);
  const namespace = s.namespaceNames[s.tenant.namespace];
  const { seq, createdMs } = added;
  sendNote(s, source, { kind: NoteKind.callbackAdded, namespace, batchId, seq, createdMs });
}

/** The same for a member of a batch. */
function addMember(s: State, n: NoteReader): void {
  if (n.batchIdEnd === n.batchIdStart) return void insertOf(s, n);
  const { buf, queueStart, queueEnd } = request.read(n.buf, n.requestStart, n.requestEnd);
  memberArrives(s, n, shardOfName(s, buf, queueStart, queueEnd), (batch) => {
    s.intoBatch = batch === -1 ? 0 : s.entities.serial(batch);
    insertOf(s, n);
    s.intoBatch = 0;
  });
}

function insertOf(s: State, n: NoteReader): Inserted | Refusal | undefined {
  const given = request.read(n.buf, n.requestStart, n.requestEnd);
  if (n.seq !== 0) return void addJobOfStep(s, n, given);
  const r = withQueue(s, given);
  return r && insert(s, r);
}
