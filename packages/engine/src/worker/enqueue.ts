import { putInt32, putText, putUint64, WireError } from "@corvo/gen/corvo/fast/runtime.js";
import { AgentConfigReader, EnqueueRequestReader, EnqueueResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { durationMs, limits, type Refusal, rangeIs, refuse } from "@corvo/protocol";
import { hasRelations, linkJob, relationsRefusal } from "../batch/join.js";
import { heldIdempotencyKey, takeIdempotencyKey } from "../idempotency-key.js";
import { depthRefusal } from "../queue/depth.js";
import { type Command, putJobIdField } from "../state/command.js";
import { countJobMemory } from "../state/job-memory.js";
import { enter } from "../state/lists.js";
import { memoryRefusal } from "../state/memory-share.js";
import { createQueue, findQueue, queueRefusal, tenantOfQueue } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { countEnqueued } from "../state/statistics.js";
import { tenantOf, unknownNamespace } from "../state/tenant.js";
import { TextKind } from "../tables/arena.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState } from "../tables/job-table.js";
import { heldLock, takeKey } from "../unique-key.js";
import { endNew } from "./end-new.js";

/** Numbers of corvo.v1.EnqueueOutcome. */
export const EnqueueOutcome = { pending: 1, scheduled: 2, duplicate: 3, refused: 4, ended: 5 } as const;
const statusOf = ["", "pending", "scheduled", "duplicate", "refused", "ended"];

const reader = new EnqueueRequestReader();
const timestamp = new TimestampReader();
const agent = new AgentConfigReader();

/** Result of a request for a job. */
export interface Inserted {
  /** `pending`, `scheduled`, `duplicate` or `ended`. */
  readonly outcome: number;
  /** Of the new job, or of the holder of its unique key. */
  readonly seq: number;
  readonly createdMs: number;
}

export function enqueue(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const full = noRoomFor(s, r);
  if (full !== undefined) return full;
  const inserted = insert(s, r);
  if ("refused" in inserted) return inserted;
  if (!s.answering) return undefined;
  const w = s.out;
  putJobIdField(w, EnqueueResponseTag.jobId, inserted.createdMs, inserted.seq);
  putText(w, EnqueueResponseTag.status, statusOf[inserted.outcome]);
  if (inserted.outcome === EnqueueOutcome.duplicate) putInt32(w, EnqueueResponseTag.uniqueExisting, 1);
  putUint64(w, EnqueueResponseTag.logIndex, s.appliedIndex);
  return undefined;
}

/** Why a client's job does not fit in its queue or in memory. A repeated idempotency key adds nothing, so it needs no room. */
export function noRoomFor(s: State, r: EnqueueRequestReader): Refusal | undefined {
  const full = (s.depthLimits > 0 ? depthRefusal(s, r) : undefined) ?? noMemoryFor(s, r);
  return full !== undefined && heldIdempotencyKey(s, r) === -1 ? full : undefined;
}

/** Why there is no memory for this job. */
export function noMemoryFor(s: State, r: EnqueueRequestReader): Refusal | undefined {
  if (s.freeBytes === Infinity) return undefined;
  return memoryRefusal(s, tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd).namespace);
}

/**
 * Adds one job, for the namespace of its queue. Refusals, in order: a queue that the tenant cannot have; others that it cannot join (see
 * `relationsRefusal`); too many queues. A repeated idempotency key gets its first job despite the last two.
 * Then: a unique key that is held makes it a duplicate; with `scheduled_at` or `delay_ms` it waits for that
 * time; else it is pending.
 */
export function insert(s: State, r: EnqueueRequestReader): Inserted | Refusal {
  return addForQueue(s, r, false);
}

/** The same for a job whose relations and queue quota were checked at the start of its command. */
export function insertChecked(s: State, r: EnqueueRequestReader): Inserted | Refusal {
  return addForQueue(s, r, true);
}

function addForQueue(s: State, r: EnqueueRequestReader, isChecked: boolean) {
  const { tenant } = s;
  if (!tenant.allNamespaces) return add(s, r, isChecked);
  s.tenant = tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd);
  try {
    return add(s, r, isChecked);
  } finally {
    s.tenant = tenant;
  }
}

function add(s: State, r: EnqueueRequestReader, isChecked: boolean): Inserted | Refusal {
  const { jobs } = s;
  const { buf } = r;
  const known = findQueue(s, buf, r.queueStart, r.queueEnd);
  const refusal = known === undefined ? checkItem(s, r) : requestIdRefusal(r);
  if (refusal !== undefined) return refusal;
  const dueMs = dueOf(s, r);
  if (r.hasAgent) agent.read(buf, r.agentStart, r.agentEnd);
  const again = heldIdempotencyKey(s, r);
  if (again !== -1) return holderOf(s, again);
  const joins = hasRelations(s, r);
  const no = joins && !isChecked ? relationsRefusal(s, r) : undefined;
  if (no !== undefined) return no;
  const queue = known ?? createQueue(s, buf, r.queueStart, r.queueEnd, isChecked);
  if ("refused" in queue) return queue;
  if (s.tenant.namespace === unknownNamespace) s.tenant = tenantOf(queue.namespace);
  const unique = r.uniqueKeyEnd > r.uniqueKeyStart;
  const holder = unique ? heldLock(s, queue, r) : -1;
  if (holder !== -1) {
    const duplicate = holderOf(s, holder);
    takeIdempotencyKey(s, duplicate, queue.namespace, r);
    return duplicate;
  }
  const seq = (s.lastSeq += s.idStep);
  const createdMs = s.logTimeMs;
  const row = jobs.add(seq);
  jobs.setCreatedMs(row, createdMs);
  jobs.setPriority(row, priorityOf(buf, r.priorityStart, r.priorityEnd));
  jobs.setMaxRetries(row, r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault);
  jobs.setDueMs(row, dueMs);
  jobs.setExpireMs(row, expiryOf(r, Math.max(createdMs, dueMs)));
  jobs.setRequest(row, joins ? linkJob(s, row, r) : s.arena.put(TextKind.request, row, buf, r.start, r.end));
  s.sequences.set(seq, row);
  if (r.hasAgent) jobs.setFlags(row, jobs.flags(row) | JobFlag.agent);
  if (r.callbackUrlEnd > r.callbackUrlStart && !r.hasEnding) jobs.setHasCallback(row);
  if (unique) takeKey(s, row, queue, r);
  takeIdempotencyKey(s, { seq, createdMs }, queue.namespace, r);
  enter(s, row, queue, dueMs > 0 ? JobState.scheduled : JobState.pending);
  countJobMemory(s, row, 1);
  countEnqueued(s, queue);
  s.events.add(EventType.enqueued, seq, createdMs, queue, createdMs);
  if (r.hasEnding) {
    endNew(s, row, r);
    return { outcome: EnqueueOutcome.ended, seq, createdMs };
  }
  return { outcome: dueMs > 0 ? EnqueueOutcome.scheduled : EnqueueOutcome.pending, seq, createdMs };
}

function holderOf({ locks }: State, lock: number): Inserted {
  return { outcome: EnqueueOutcome.duplicate, seq: locks.seq(lock), createdMs: locks.createdMs(lock) };
}

/** What makes an item impossible whatever else there is. Validation has said most of it before; here it keeps a bad entry from doing harm. */
export function checkItem(s: State, r: EnqueueRequestReader): Refusal | undefined {
  return queueRefusal(s, r.buf, r.queueStart, r.queueEnd) ?? requestIdRefusal(r);
}

function requestIdRefusal(r: EnqueueRequestReader): Refusal | undefined {
  if (r.requestIdEnd - r.requestIdStart <= limits.requestIdBytesMax) return undefined;
  return refuse("TOO_LARGE", `request_id is longer than ${limits.requestIdBytesMax} bytes`, {
    field: "request_id",
  });
}

/** A refusal for bytes that are not a valid message. */
export function badMessage(error: unknown): Refusal {
  if (!(error instanceof WireError)) throw error;
  return refuse("INVALID_MESSAGE", error.message);
}

/** Names of the highest priorities. The others are digits. */
const priorityNames = ["critical", "high", "normal"];

export function priorityName(priority: number): string {
  return priorityNames[priority] ?? String(priority);
}

/** `critical`, `high`, or a digit for a priority below normal. Everything else is normal. */
export function priorityOf(buf: Uint8Array, start: number, end: number): number {
  if (end === start) return 2;
  if (end === start + 1) return buf[start] > 0x32 && buf[start] <= 0x39 ? buf[start] - 0x30 : 2;
  if (rangeIs(buf, start, end, "critical")) return 0;
  return rangeIs(buf, start, end, "high") ? 1 : 2;
}

/** When a new job can be fetched; 0: at once. */
function dueOf(s: State, r: EnqueueRequestReader): number {
  if (r.hasScheduledAt) return timeOf(r.buf, r.scheduledAtStart, r.scheduledAtEnd);
  return r.delayMs > 0 ? s.logTimeMs + Math.min(r.delayMs, limits.delayMsMax) : 0;
}

/** Milliseconds of a Timestamp, rounded up so that no timer is early. */
function timeOf(buf: Uint8Array, start: number, end: number): number {
  timestamp.read(buf, start, end);
  const ms = timestamp.seconds * 1000 + Math.ceil(timestamp.nanos / 1e6);
  return Math.min(Math.max(ms, 1), Number.MAX_SAFE_INTEGER);
}

/** When a job dies that may be fetched from this moment on, and is not; 0: never. */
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
