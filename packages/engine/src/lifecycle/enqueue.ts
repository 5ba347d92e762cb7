// Adds one job. Apart from its large texts, which become values, the request is stored as it was received. A new job
// option therefore needs no code here: the features that declare it in their `jobOptions` get the request through their
// hooks.

import { putInt32, putRaw, putText, putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { EnqueueRequestReader, EnqueueRequestTag, EnqueueResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { durationMs, isRefusal, limits, overflowPrefix, quoted, type Refusal, rangeIs, refuse } from "@corvo/protocol";
import type { Command } from "../core/command.js";
import { textTooLong } from "../core/command.js";
import { always, type JobRef } from "../core/hooks.js";
import { noteBytesMax } from "../core/limits.js";
import { enter } from "../core/lists.js";
import { countJobMemory } from "../core/memory.js";
import { shareOf } from "../core/quotas.js";
import { doorRefusal } from "../core/reserve.js";
import { createQueue, findQueue, queueRefusal, tenantOfQueue } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { TextKind } from "../core/tables/arena.js";
import { cutText, fieldEnd, putJobIdField, replaceField, textOf, varintAt } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { tenantOf, unknownNamespace } from "../core/tenant.js";
import { isStoredUnchanged, writeRequest } from "../core/values.js";
import { holdJob } from "./holds.js";
import { countEnqueued } from "./statistics.js";

/** The values of `corvo.v1.EnqueueOutcome`. */
export const EnqueueOutcome = { pending: 1, scheduled: 2, duplicate: 3, refused: 4, merged: 6 } as const;
const statusOf = ["", "pending", "scheduled", "duplicate", "refused", "", "merged"];

const reader = new EnqueueRequestReader();
const timestamp = new TimestampReader();

/** The result of an attempt to add a job. */
export interface Inserted extends JobRef {
  /** An `EnqueueOutcome` other than `refused`. For a duplicate or a merge, the job is the one that existed already. */
  readonly outcome: number;
}

export function enqueue(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const full = capacityRefusal(s, r);
  if (full !== undefined) return full;
  const inserted = insert(s, r);
  if ("refused" in inserted) return inserted;
  if (!s.needsResponse) return undefined;
  const w = s.out;
  putJobIdField(w, EnqueueResponseTag.jobId, inserted.createdMs, inserted.seq);
  putText(w, EnqueueResponseTag.status, statusOf[inserted.outcome]);
  if (inserted.outcome === EnqueueOutcome.duplicate) putInt32(w, EnqueueResponseTag.uniqueExisting, 1);
  if (inserted.outcome === EnqueueOutcome.merged) putInt32(w, EnqueueResponseTag.merged, 1);
  putUint64(w, EnqueueResponseTag.logIndex, s.appliedIndex);
  return undefined;
}

/** Lets the caller of `insert` do what the hook `created` does, before those hooks run. */
export type OnCreated = (row: number, stored: Writer, request: EnqueueRequestReader) => void;

const stored = new Writer(4096);
/** The fields that features add to a new job's request. */
const added = new Writer(256);

/** Returns why a client's job does not fit in its queue or in memory. A request that adds nothing needs no room. */
export function capacityRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  const full = gateRefusal(s, r, false) ?? jobMemoryRefusal(s, r);
  return full !== undefined && findOriginal(s, r) === undefined ? full : undefined;
}

/** Returns the job's queue if one of its gates can reject new jobs. */
export function gatedQueue(s: State, r: EnqueueRequestReader): Queue | undefined {
  const queue = s.queues.withGates.size === 0 ? undefined : findQueue(s, r.buf, r.queueStart, r.queueEnd);
  return queue?.gates.some((gate) => gate.limitsDepth) ? queue : undefined;
}

export function gateRefusal(s: State, r: EnqueueRequestReader, inList: boolean): Refusal | undefined {
  const queue = gatedQueue(s, r);
  if (queue === undefined || s.hooks.willMerge.first(s.registry.optionsIn(r), s, r, queue, inList)) return undefined;
  return s.hooks.admitToQueue.first(always, s, r, queue, inList);
}

export function findOriginal(s: State, r: EnqueueRequestReader): JobRef | Refusal | undefined {
  return s.hooks.findOriginal.first(s.registry.optionsIn(r), s, r);
}

export function keyOfOtherQueue(r: EnqueueRequestReader, holder: string, queue: string): Refusal {
  const key = textOf(r.buf, r.idempotencyKeyStart, r.idempotencyKeyEnd);
  const message = `The idempotency key ${quoted(key)} belongs to ${holder}, in the queue ${quoted(queue)}. Give each job its own key, for example by starting the key with the queue's name.`;
  return refuse("ALREADY_EXISTS", message, { field: "idempotency_key" });
}

/** Returns an error if there is no memory for a client's job, or for the list of this size that it is part of. */
export function jobMemoryRefusal(s: State, r: EnqueueRequestReader, listBytes = 0): Refusal | undefined {
  if (s.freeBytes === Infinity) return undefined;
  const { namespace } = tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd);
  return doorRefusal(s, namespace, findQueue(s, r.buf, r.queueStart, r.queueEnd), listBytes);
}

/** Adds a job in the namespace of its queue, unless the queue's name, a feature or the quota of queues forbids it. */
export function insert(s: State, r: EnqueueRequestReader, onCreated?: OnCreated): Inserted | Refusal {
  return addInNamespace(s, r, "client", onCreated);
}

/** Adds a job for a schedule, a chain or a batch. Features avoid rejecting such a job, because it would be lost. */
export function insertUnattended(s: State, r: EnqueueRequestReader, onCreated?: OnCreated): Inserted | Refusal {
  return addInNamespace(s, r, "unattended", onCreated);
}

/**
 * Adds a job without asking features or checking the quota of queues. A command cannot be rejected once it has added a
 * job, so the caller checks all its jobs first.
 */
export function insertPrevalidated(s: State, r: EnqueueRequestReader, onCreated?: OnCreated): Inserted | Refusal {
  return addInNamespace(s, r, "prevalidated", onCreated);
}

/** Says how a job is checked before it is added. */
type Admission = "client" | "unattended" | "prevalidated";

function addInNamespace(s: State, r: EnqueueRequestReader, admission: Admission, onCreated: OnCreated | undefined) {
  const { tenant } = s;
  if (!tenant.allNamespaces) return add(s, r, admission, onCreated);
  s.tenant = tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd);
  try {
    return add(s, r, admission, onCreated);
  } finally {
    s.tenant = tenant;
  }
}

function add(
  s: State,
  r: EnqueueRequestReader,
  admission: Admission,
  onCreated: OnCreated | undefined,
): Inserted | Refusal {
  const { jobs, hooks } = s;
  const { buf } = r;
  const isChecked = admission === "prevalidated";
  const known = findQueue(s, buf, r.queueStart, r.queueEnd);
  const refusal = known === undefined ? jobRefusal(s, r) : fieldsRefusal(r);
  if (refusal !== undefined) return refusal;
  const dueMs = dueOf(r, s.logTimeMs);
  const options = s.registry.optionsIn(r);
  if (options !== 0) {
    const original = hooks.findOriginal.first(options, s, r);
    if (isRefusal(original)) return original;
    if (original !== undefined) return { ...original, outcome: EnqueueOutcome.duplicate };
    const notAdmitted = isChecked ? undefined : hooks.admit.first(options, s, r, admission === "unattended");
    if (notAdmitted !== undefined) return notAdmitted;
  }
  const queue = known ?? createQueue(s, buf, r.queueStart, r.queueEnd, isChecked);
  if ("refused" in queue) return queue;
  if (s.tenant.namespace === unknownNamespace) s.tenant = tenantOf(queue.namespace);
  const existing = options === 0 ? undefined : absorb(s, r, queue, options);
  if (existing !== undefined) return existing;

  const seq = (s.lastSeq += s.idStep);
  const createdMs = s.logTimeMs;
  const row = jobs.add(seq);
  jobs.setCreatedMs(row, createdMs);
  jobs.setPriority(row, priorityOf(r));
  jobs.setMaxRetries(row, r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault);
  jobs.setDueMs(row, dueMs);
  jobs.setExpireMs(row, expiryOf(r, Math.max(createdMs, dueMs)));
  if (options === 0 && onCreated === undefined && isStoredUnchanged(r))
    jobs.setRequest(row, s.arena.put(TextKind.request, row, buf, r.start, r.end));
  else {
    jobs.setQueue(row, queue.number);
    added.reset();
    onCreated?.(row, added, r);
    hooks.created.each(options, s, row, r, queue, added);
    writeRequest(stored.reset(), s, row, r, false);
    putRaw(stored, added.buf, 0, added.pos);
    jobs.setRequest(row, s.arena.put(TextKind.request, row, stored.buf, 0, stored.pos));
  }
  s.sequences.set(seq, row);
  const isScheduled = jobs.dueMs(row) > 0;
  enter(s, row, queue, isScheduled ? JobState.scheduled : JobState.pending);
  countJobMemory(s, row, 1);
  countEnqueued(s, queue);
  s.events.add(EventType.enqueued, seq, createdMs, queue, createdMs);
  if (r.importedHoldEnd > r.importedHoldStart) holdImported(s, row, r);
  return { outcome: isScheduled ? EnqueueOutcome.scheduled : EnqueueOutcome.pending, seq, createdMs };
}

function holdImported(s: State, row: number, { buf, importedHoldStart, importedHoldEnd }: EnqueueRequestReader): void {
  const reason = textOf(buf, importedHoldStart, cutText(buf, importedHoldStart, importedHoldEnd, noteBytesMax));
  holdJob(s, row, { kind: HoldKind.IMPORTED, reason });
}

/** Returns the existing job that takes the place of a new one, if the request is a duplicate or can be merged. */
function absorb(s: State, r: EnqueueRequestReader, queue: Queue, options: number): Inserted | undefined {
  const duplicate = s.hooks.findDuplicate.first(options, s, r, queue);
  const job = duplicate ?? s.hooks.merge.first(options, s, r, queue);
  if (job === undefined) return undefined;
  s.hooks.absorbed.each(options, s, job, r, queue);
  return { ...job, outcome: duplicate === undefined ? EnqueueOutcome.merged : EnqueueOutcome.duplicate };
}

/** Checks the job's queue name and fields. Validation has done so too, but a bad log entry must do no harm. */
export function jobRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  return queueRefusal(s, r.buf, r.queueStart, r.queueEnd) ?? fieldsRefusal(r);
}

const tagsByField = new Map<number, number>(Object.values(EnqueueRequestTag).map((tag) => [tag >>> 3, tag]));

function fieldsRefusal(r: EnqueueRequestReader): Refusal | undefined {
  // The reader ignores a wrong wire type but `fieldEnd` follows it, so storing the request could cut a field apart.
  for (let at = r.start; r.hasUnknown && at < r.end; at = fieldEnd(r.buf, at, r.end)) {
    const tag = varintAt(r.buf, at);
    if ((tagsByField.get(tag >>> 3) ?? tag) !== tag) return refuse("INVALID_MESSAGE", "A field has a wrong wire type.");
  }
  if (r.requestIdEnd - r.requestIdStart <= limits.requestIdBytesMax) return undefined;
  return textTooLong("request_id", r.requestIdEnd - r.requestIdStart, limits.requestIdBytesMax);
}

/** The names of the three highest priorities. Lower priorities are written as digits. */
const priorityNames = ["critical", "high", "normal"];

export function priorityName(priority: number): string {
  return priorityNames[priority] ?? String(priority);
}

/** Parses a priority: `critical`, `high`, a digit from 3 to 9, or `low` for 5. Anything else means `normal`. */
export function priorityOf(r: Pick<EnqueueRequestReader, "buf" | "priorityStart" | "priorityEnd">): number {
  const { buf, priorityStart: start, priorityEnd: end } = r;
  if (end === start) return 2;
  if (end === start + 1) return buf[start] > 0x32 && buf[start] <= 0x39 ? buf[start] - 0x30 : 2;
  if (rangeIs(buf, start, end, "critical")) return 0;
  if (rangeIs(buf, start, end, "low")) return 5;
  return rangeIs(buf, start, end, "high") ? 1 : 2;
}

type TimeFields = Pick<EnqueueRequestReader, "buf" | "hasScheduledAt" | `scheduledAt${"Start" | "End"}` | "delayMs">;

/** Returns when a new job becomes due, or 0 if it can run immediately. */
export function dueOf(r: TimeFields, createdMs: number): number {
  if (r.hasScheduledAt) return timeOf(r.buf, r.scheduledAtStart, r.scheduledAtEnd);
  return r.delayMs > 0 ? createdMs + Math.min(r.delayMs, limits.delayMsMax) : 0;
}

/** Converts a `Timestamp` to milliseconds, rounding up so that no timer fires early. */
function timeOf(buf: Uint8Array, start: number, end: number): number {
  timestamp.read(buf, start, end);
  const ms = timestamp.seconds * 1000 + Math.ceil(timestamp.nanos / 1e6);
  return Math.min(Math.max(ms, 1), Number.MAX_SAFE_INTEGER);
}

/** Returns when a job expires if it becomes available at `fromMs` and is never fetched, or 0 if it does not expire. */
export function expiryOf(r: EnqueueRequestReader, fromMs: number): number {
  let afterMs: number;
  if (r.expireAfterMs > 0) afterMs = r.expireAfterMs;
  else {
    if (r.expireAfterEnd === r.expireAfterStart) return 0;
    afterMs = durationMs(r.buf, r.expireAfterStart, r.expireAfterEnd);
    if (Number.isNaN(afterMs)) return 0;
  }
  return Math.min(Math.max(fromMs + afterMs, 1), Number.MAX_SAFE_INTEGER);
}

/** Follow-up jobs can create this many queues beyond a namespace's quota. The memory limit does not count queues. */
const queuesBeyondMax = 1000;

/**
 * Adds a job that no caller asked for, such as the next step of a chain. Nobody could be told about a refusal, so the
 * namespace may exceed its quota of queues. Far above the quota, the job goes to an overflow queue, where an operator
 * can find it. Returns undefined if the job could not be added.
 */
export function insertFollowUp(s: State, request: Uint8Array, onCreated?: OnCreated): JobRef | undefined {
  let r = new EnqueueRequestReader().read(request);
  if (findQueue(s, r.buf, r.queueStart, r.queueEnd) === undefined) {
    const { namespace } = s.tenant;
    const max = (namespace === 0 ? s.queuesMax : shareOf(s.queuesMax)) + queuesBeyondMax;
    if (s.queues.countOf(namespace) >= max)
      r = new EnqueueRequestReader().read(replaceField(request, EnqueueRequestTag.queue, `${overflowPrefix}0`));
    if (isRefusal(createQueue(s, r.buf, r.queueStart, r.queueEnd, true))) return undefined;
  }
  const inserted = insertUnattended(s, r, onCreated);
  return isRefusal(inserted) ? undefined : inserted;
}
