import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  encodeMovedJob,
  type MovedJobInit,
  MovedJobReader,
  NoteReader,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, jobIdSequences, namespaceIn } from "@corvo/protocol";
import { shiftIteration } from "../agent/iteration-timeout.js";
import { archiveIterations, reviveIterations } from "../agent/iterations.js";
import { joinBatch } from "../batch/batch.js";
import { hasDependents, release } from "../batch/dependencies.js";
import { takeLinks, takeLinksOfRecord, tieLinks } from "../batch/moved-links.js";
import { memberArrives, memberLeaves } from "../batch/steps-elsewhere.js";
import { keepHold } from "../budget/holds.js";
import { NoteKind } from "../notes/kinds.js";
import { borrowKey, lendKey } from "../notes/lent-keys.js";
import { NoteNum, sendNote } from "../notes/send.js";
import { shardOfFullName } from "../notes/shard-of.js";
import { isFinished, keepFence, putRecord, queueOfRecord, record, voidRecord } from "../state/archive-record.js";
import { type Command, textOf } from "../state/command.js";
import { addToCount, countOf } from "../state/counts.js";
import { countJobMemory } from "../state/job-memory.js";
import { enter, leave } from "../state/lists.js";
import { createQueue, keptJob, tenantOfJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { type Tenant, tenantName, tenantOf } from "../state/tenant.js";
import { MarkKind } from "../tables/archive-marks.js";
import { TextKind } from "../tables/arena.js";
import { EntityKind } from "../tables/entities.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState } from "../tables/job-table.js";
import { Hashed } from "../tables/rolling-hash.js";
import { countedAs, forget, putJob } from "../transitions/finish.js";
import { continueLease, leaseOf } from "./moved-lease.js";

const w = new Writer(4096);
const sent = new NoteReader();
const moved = new MovedJobReader();
const job = new ArchivedJobReader();
const request = new EnqueueRequestReader();
const encoder = new TextEncoder();

/**
 * Moves the job of a command to a queue of another shard. It keeps its ID, so from then on the shard that its ID names does
 * not have it. `row` below 0: it is finished, and its record was read last. `queue`: the name in the whole server.
 */
export function moveAway(s: State, c: Command, row: number, queue: string): void {
  const batch = row < 0 ? -1 : s.entities.bySerial(EntityKind.batch, s.jobs.batch(row));
  s.change();
  const { tenant } = s;
  s.tenant = row < 0 ? tenantOf(queueOfRecord(s).namespace) : tenantOfJob(s, row);
  const namespace = namespaceIn(queue) || "default";
  const name = encoder.encode(queue);
  const seq = (row < 0 ? record.seq : s.jobs.seq(row)) % jobIdSequences;
  const taken =
    row < 0 ? takeRecord(s, c, name, namespace === s.namespaceNames[s.tenant.namespace]) : takeJob(s, row, name);
  w.reset();
  encodeMovedJob(w, taken);
  const note = { kind: NoteKind.takeJob, namespace, seq, moved: w.copy() };
  if (batch === -1) sendNote(s, shardOfFullName(s, queue), note);
  else memberLeaves(s, batch, shardOfFullName(s, queue), note);
  s.tenant = tenant;
}

function takeRecord(s: State, c: Command, queue: Uint8Array, keepsNamespace: boolean): MovedJobInit {
  const links = keepsNamespace ? takeLinksOfRecord(s, record) : {};
  w.reset();
  putRecord(w, queue);
  voidRecord(s, c);
  s.marks.set(record.seq, MarkKind.revived, c.segment, c.offset);
  s.feed?.deleted(record.seq);
  return { ...links, record: w.copy() };
}

function takeJob(s: State, row: number, queue: Uint8Array): MovedJobInit {
  const { jobs } = s;
  const state = jobs.state(row);
  const flags = jobs.flags(row);
  w.reset();
  putJob(w, s, row, state, queue, undefined);
  if ((flags & JobFlag.agent) !== 0) archiveIterations(s, row, w);
  const priority = jobs.priority(row);
  const maxRetries = jobs.maxRetries(row);
  const note = {
    record: w.copy(),
    dueMs: jobs.dueMs(row),
    priority,
    maxRetries,
    fetched: jobs.expireMs(row) < 0,
    lease: state === JobState.active ? leaseOf(s, row) : undefined,
    keyShard: lendKey(s, row) + 1,
    ...takeLinks(s, row),
  };
  removeMoved(s, row);
  if (state === JobState.active) gotForeignJobs(s); // commands of its worker must look for it before it has arrived
  return note;
}

/** Removes a live job that is in another shard from now on. */
export function removeMoved(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  const state = s.jobs.state(row);
  leave(s, row);
  s.feed?.deleted(seq);
  s.hash.mix(Hashed.movedAway, seq, state);
  forget(s, row);
}

/** For each job: true if a note that waits here has it, for a queue that the tenant may see. */
export function areOnTheirWay(
  s: State,
  tenant: Tenant,
  ids: readonly { createdMs: number; seq40: number }[],
): boolean[] {
  const { entities: e } = s;
  const notes = new Map(ids.map(({ seq40 }) => [seq40, -1]));
  notes.delete(0); // other notes have this number
  for (let row = e.first(EntityKind.note); row !== -1; row = e.following(row))
    if (notes.get(e.num(row, NoteNum.movedSeq)) === -1) notes.set(e.num(row, NoteNum.movedSeq), row);
  return ids.map(({ createdMs, seq40 }) => hasJob(s, tenant, notes.get(seq40) ?? -1, createdMs));
}

function hasJob(s: State, tenant: Tenant, row: number, createdMs: number): boolean {
  if (row === -1) return false;
  const { entities: e } = s;
  const n = sent.read(e.textMemory(row), e.textStart(row), e.textEnd(row));
  const m = moved.read(n.buf, n.movedStart, n.movedEnd);
  const r = job.read(m.buf, m.recordStart, m.recordEnd);
  if (r.createdMs !== createdMs) return false;
  if (tenant.allNamespaces) return true;
  const queue = textOf(r.buf, r.queueStart, r.queueEnd);
  const namespace = namespaceIn(queue);
  if ((namespace || "default") !== tenantName(s, tenant)) return false;
  return tenant.inScope?.(namespace === "" ? queue : queue.slice(namespace.length + 2)) ?? true;
}

/** The job of a note comes to this shard, or is on its way through the shard of its batch. */
export function takeMoved(s: State, n: NoteReader): void {
  const m = moved.read(n.buf, n.movedStart, n.movedEnd);
  const r = job.read(m.buf, m.recordStart, m.recordEnd);
  if (n.batchIdEnd === n.batchIdStart) return addMoved(s, m, r, -1);
  const target = shardOfFullName(s, textOf(r.buf, r.queueStart, r.queueEnd));
  memberArrives(s, n, target, (batch) => addMoved(s, m, r, batch));
}

function addMoved(s: State, m: MovedJobReader, r: ArchivedJobReader, batch: number): void {
  if (keptJob(s, r.seq) >= 0) return; // a second copy, after the loss of a log: see `notes/agree.ts`
  const queue = createQueue(s, r.buf, r.queueStart, r.queueEnd, true);
  if (isRefusal(queue)) return;
  if (isFinished(r.state)) {
    const bytes = r.buf.slice(r.start, r.end);
    const place = s.archive.append(r.seq, bytes, r.endedMs, queue.serial, countedAs[r.state]);
    s.touchQueue(queue);
    queue.countFinished(r.state, 1);
    s.marks.set(r.seq, MarkKind.moved, place.segment, place.offset);
    s.hash.mix(Hashed.recordMoved, r.seq, queue.serial);
    s.endedNow?.set(r.seq, { state: r.state, createdMs: r.createdMs, namespace: queue.namespace });
    tieLinks(s, -1, m, r);
    if (r.state === JobState.completed) release(s, r.seq, r.createdMs, queue.namespace);
  } else {
    const row = addRow(s, r, m);
    reviveIterations(s, r, queue.namespace);
    if (m.keyShard !== 0) borrowKey(s, row, m.keyShard - 1);
    if (batch !== -1) joinBatch(s, row, batch);
    tieLinks(s, row, m, r);
    const aheadMs = r.state === JobState.active ? continueLease(s, row, m) : 0;
    enter(s, row, queue, r.state);
    countJobMemory(s, row, 1);
    if (aheadMs !== 0) shiftIteration(s, row, aheadMs);
    if ((m.flags & JobFlag.overBudget) !== 0) keepHold(s, row);
    // Jobs here may have begun to wait for it while it was on its way.
    if (hasDependents(s, r.seq, r.createdMs, queue.namespace))
      s.jobs.setFlags(row, s.jobs.flags(row) | JobFlag.awaited);
  }
  gotForeignJobs(s);
  s.events.add(EventType.moved, r.seq, r.createdMs, queue, s.logTimeMs);
}

function addRow(s: State, r: ArchivedJobReader, m: MovedJobReader): number {
  const { arena, jobs } = s;
  const row = jobs.add(r.seq);
  jobs.setCreatedMs(row, r.createdMs);
  jobs.setPriority(row, m.priority);
  jobs.setMaxRetries(row, m.maxRetries);
  jobs.setDueMs(row, m.dueMs);
  jobs.setExpireMs(row, m.fetched ? -r.expireMs : r.expireMs);
  jobs.setAttempt(row, r.attempt);
  jobs.setStartedMs(row, r.startedMs);
  jobs.setFailedMs(row, r.failedMs);
  keepFence(s, row, r.fence);
  jobs.setFlags(row, m.flags & ~(JobFlag.overBudget | JobFlag.unseen));
  jobs.setArrived(row);
  // It was here before.
  if (s.marks.find(r.seq) !== -1) jobs.setRevived(row);
  jobs.setRequest(row, arena.put(TextKind.request, row, r.buf, r.requestStart, r.requestEnd));
  const { callbackUrlStart, callbackUrlEnd } = request.read(r.buf, r.requestStart, r.requestEnd);
  if (callbackUrlEnd > callbackUrlStart) jobs.setHasCallback(row);
  if (r.documentEnd > r.documentStart)
    jobs.setDocument(row, arena.put(TextKind.document, row, r.buf, r.documentStart, r.documentEnd));
  s.sequences.set(r.seq, row);
  return row;
}

const foreignJobs = "jobs of other shards";

/** Call it when this shard gets jobs whose IDs name other shards, or sends an active one away. */
export function gotForeignJobs(s: State): void {
  addToCount(s, foreignJobs, 1);
}

/** True if this shard ever got such jobs. */
export function hadForeignJobs(s: State): boolean {
  return countOf(s, foreignJobs) > 0;
}
