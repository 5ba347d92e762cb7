import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ErrorGroupTextReader, encodeErrorGroupText } from "@corvo/gen/corvo/internal/v1/stats_fast.js";
import { errorCause, errorWords } from "@corvo/protocol";
import { Counted } from "../tables/counters.js";
import { EntityKind } from "../tables/entities.js";
import { sameBytes } from "../tables/hash-index.js";
import { type FinishedState, JobState } from "../tables/job-table.js";
import type { Queue } from "../tables/queues.js";
import { textOf } from "./command.js";
import { hasRoomFor, oldestOf } from "./namespace-quotas.js";
import { findEntityAnywhere } from "./resolve.js";
import type { State } from "./state.js";
import type { Tenant } from "./tenant.js";

const sampleCharsMax = 500;

/** Numbers of an error group's entity. */
export const GroupNumber = {
  failures: 0,
  dead: 1,
  firstMs: 2,
  lastMs: 3,
  lastSeq: 4,
  lastCreatedMs: 5,
  setMs: 6,
} as const;

const w = new Writer(2048);
const group = new ErrorGroupTextReader();
const encoder = new TextEncoder();

/** A job was added. */
export function countEnqueued(s: State, queue: Queue): void {
  s.counters.count(queue, Counted.enqueued);
  queue.activity.enqueued.add(s.logTimeMs);
  const totals = s.measured.of(queue);
  if (totals !== undefined) totals.enqueued++;
}

/** Counts a lease. Call it while the job is still pending, because its due time is when it became pending. */
export function countStarted(s: State, row: number, queue: Queue): void {
  s.counters.count(queue, Counted.started);
  queue.activity.started.add(s.logTimeMs);
  const ms = Math.max(0, s.logTimeMs - s.jobs.dueMs(row));
  s.counters.waited(queue, ms);
  s.measured.waiting.add(ms);
  s.measured.of(queue)?.waiting.add(ms);
}

/** Counts the end of an attempt: by an ack, a failure, a hold or a continuation. */
export function countRun(s: State, row: number, queue: Queue): void {
  s.counters.ran(queue, Math.max(0, s.logTimeMs - s.jobs.startedMs(row)));
}

/** Counts the end of a job for any reason. Call it while the row exists. */
export function countEnded(s: State, row: number, queue: Queue, state: FinishedState): void {
  if (s.jobs.state(row) === JobState.active) countRun(s, row, queue);
  s.counters.count(
    queue,
    state === JobState.completed ? Counted.completed : state === JobState.dead ? Counted.dead : Counted.cancelled,
  );
  if (state === JobState.completed) queue.activity.completed.add(s.logTimeMs);
  const totals = s.measured.of(queue);
  if (totals === undefined) return;
  if (state === JobState.completed) totals.completed++;
  else if (state === JobState.dead) totals.dead++;
}

/** Counts another event of a job in a queue. */
export function countOther(s: State, queue: Queue, field: number): void {
  s.counters.count(queue, field);
}

/** Counts a failed attempt, for its queue and for the group of similar errors. */
export function countFailure(
  s: State,
  queue: Queue,
  seq: number,
  createdMs: number,
  buf: Uint8Array,
  start: number,
  end: number,
  died: boolean,
): void {
  s.counters.count(queue, Counted.failed);
  queue.activity.failed.add(s.logTimeMs);
  const totals = s.measured.of(queue);
  if (totals !== undefined) totals.failed++;
  const error = textOf(buf, start, Math.min(end, start + 4 * sampleCharsMax));
  const words = errorWords(error);
  const key = encoder.encode(errorCause(queue.name, words));
  const { entities } = s;
  const { namespace } = queue;
  let row = entities.find(EntityKind.fingerprint, namespace, key, 0, key.length);
  // A worker can choose an error that gives the ID of any other group.
  if (row !== -1 && !isOfQueue(s, row, queue)) return;
  if (row === -1) {
    if (!hasRoomFor(s, EntityKind.fingerprint, namespace, s.errorGroupsMax))
      entities.remove(oldestOf(s, EntityKind.fingerprint, namespace));
    w.reset();
    encodeErrorGroupText(w, { queue: queue.name, words, sample: error.slice(0, sampleCharsMax) });
    row = entities.add(EntityKind.fingerprint, namespace, key, 0, key.length, w.buf, 0, w.pos);
    entities.setNum(row, GroupNumber.firstMs, s.logTimeMs);
  }
  entities.setNum(row, GroupNumber.failures, entities.num(row, GroupNumber.failures) + 1);
  if (died) entities.setNum(row, GroupNumber.dead, entities.num(row, GroupNumber.dead) + 1);
  entities.setNum(row, GroupNumber.lastMs, s.logTimeMs);
  entities.setNum(row, GroupNumber.lastSeq, seq);
  entities.setNum(row, GroupNumber.lastCreatedMs, createdMs);
  s.errorTrends.add(entities.serial(row), s.logTimeMs);
}

/** The group with this ID in the namespace of a tenant, or in any. -1: there is none. */
export function groupRow(s: State, tenant: Tenant, buf: Uint8Array, start: number, end: number): number {
  return tenant.allNamespaces
    ? findEntityAnywhere(s, EntityKind.fingerprint, buf, start, end)
    : s.entities.find(EntityKind.fingerprint, tenant.namespace, buf, start, end);
}

function isOfQueue({ entities }: State, row: number, { nameBytes }: Queue): boolean {
  const { buf, queueStart, queueEnd } = group.read(
    entities.textMemory(row),
    entities.textStart(row),
    entities.textEnd(row),
  );
  return sameBytes(buf, queueStart, queueEnd, nameBytes, 0, nameBytes.length);
}
