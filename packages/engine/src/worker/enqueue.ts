import { putInt32, putText, putUint64, WireError } from "@corvo/gen/corvo/fast/runtime.js";
import { AgentConfigReader, EnqueueRequestReader, EnqueueResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { durationMs, limits, namespaceIn, type Refusal, rangeIs, refuse, Verb } from "@corvo/protocol";
import { awaitedAgain } from "../batch/dependencies.js";
import { hasRelations, linkJob, relationsRefusal } from "../batch/join.js";
import { sendMember } from "../batch/steps-elsewhere.js";
import { heldIdempotencyKey, takeIdempotencyKey } from "../idempotency-key.js";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { fullNameFor, shardOfFullName, shardOfName } from "../notes/shard-of.js";
import { depthRefusal } from "../queue/depth.js";
import { type Command, putJobIdField } from "../state/command.js";
import { countJobMemory } from "../state/job-memory.js";
import { enter } from "../state/lists.js";
import { memoryRefusal } from "../state/memory-share.js";
import { createQueue, findEntityOf, findQueue, queueRefusal, tenantOfQueue } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { countEnqueued } from "../state/statistics.js";
import { numberedNamespace, tenantOf, unknownNamespace } from "../state/tenant.js";
import { TextKind } from "../tables/arena.js";
import { EntityKind } from "../tables/entities.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState } from "../tables/job-table.js";
import { heldLock, takeKey } from "../unique-key.js";
import { endNew } from "./end-new.js";

/** Numbers of corvo.v1.EnqueueOutcome. */
export const EnqueueOutcome = { pending: 1, scheduled: 2, duplicate: 3, refused: 4, ended: 5 } as const;
const statusOf = ["", "pending", "scheduled", "duplicate", "refused", "ended"];

const reader = new EnqueueRequestReader();
const encoder = new TextEncoder();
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
  const full = (s.depthLimits > 0 ? depthRefusal(s, r) : undefined) ?? noMemoryFor(s, r);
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

/** Why there is no memory for this job. */
export function noMemoryFor(s: State, r: EnqueueRequestReader): Refusal | undefined {
  if (s.freeBytes === Infinity) return undefined;
  return memoryRefusal(s, tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd).namespace);
}

/**
 * Adds one job, for the namespace of its queue. Refusals, in order: a queue that the tenant cannot have; others that it cannot join (see
 * `relationsRefusal`); too many queues. Then: a key that is held makes it a duplicate; with `scheduled_at` or `delay_ms` it waits for that
 * time; else it is pending.
 */
export function insert(s: State, r: EnqueueRequestReader): Inserted | Refusal {
  return addForQueue(s, r, undefined, false);
}

/** The same for a job whose relations and queue quota were checked at the start of its command. */
export function insertChecked(s: State, r: EnqueueRequestReader): Inserted | Refusal {
  return addForQueue(s, r, undefined, true);
}

/** The same for a job that a step in another shard has checked, and for which it has given out this ID. */
export function insertGiven(s: State, r: EnqueueRequestReader, given: JobNumbers): Inserted | Refusal {
  return addForQueue(s, r, given, true);
}

function addForQueue(s: State, r: EnqueueRequestReader, given: JobNumbers | undefined, isChecked: boolean) {
  const { tenant } = s;
  if (!tenant.allNamespaces) return add(s, r, given, isChecked);
  s.tenant = tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd);
  try {
    return add(s, r, given, isChecked);
  } finally {
    s.tenant = tenant;
  }
}

type JobNumbers = Pick<Inserted, "seq" | "createdMs">;

function add(s: State, r: EnqueueRequestReader, given: JobNumbers | undefined, isChecked: boolean): Inserted | Refusal {
  const { jobs } = s;
  const { buf } = r;
  const known = findQueue(s, buf, r.queueStart, r.queueEnd);
  const refusal = known === undefined ? checkItem(s, r) : requestIdRefusal(r);
  if (refusal !== undefined) return refusal;
  const dueMs = dueOf(s, r);
  if (r.hasAgent) agent.read(buf, r.agentStart, r.agentEnd);
  if (known === undefined && isForElsewhere(s, r))
    return placedVerbs.has(s.command.verb) ? inOtherShard : addElsewhere(s, r, dueMs);
  const joins = hasRelations(s, r);
  const no = joins && !isChecked ? relationsRefusal(s, r) : undefined;
  if (no !== undefined) return no;
  const again = given === undefined ? heldIdempotencyKey(s, r) : -1;
  if (again !== -1) return holderOf(s, again);
  const queue = known ?? createQueue(s, buf, r.queueStart, r.queueEnd, isChecked);
  if ("refused" in queue) return queue;
  if (s.tenant.namespace === unknownNamespace) s.tenant = tenantOf(queue.namespace);
  const unique = r.uniqueKeyEnd > r.uniqueKeyStart;
  const holder = unique ? heldLock(s, queue, r) : -1;
  if (holder !== -1) {
    const job = { seq: s.locks.seq(holder), createdMs: s.locks.createdMs(holder) };
    takeIdempotencyKey(s, job, queue.namespace, r);
    return { outcome: EnqueueOutcome.duplicate, ...job };
  }
  const seq = given?.seq ?? (s.lastSeq += s.shards);
  const nowMs = s.logTimeMs;
  const createdMs = given?.createdMs ?? nowMs;
  const row = jobs.add(seq);
  jobs.setCreatedMs(row, createdMs);
  jobs.setPriority(row, priorityOf(buf, r.priorityStart, r.priorityEnd));
  jobs.setMaxRetries(row, r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault);
  jobs.setDueMs(row, dueMs);
  jobs.setExpireMs(row, expiryOf(r, Math.max(nowMs, dueMs)));
  jobs.setRequest(row, joins ? linkJob(s, row, r) : s.arena.put(TextKind.request, row, buf, r.start, r.end));
  s.sequences.set(seq, row);
  if (r.hasAgent) jobs.setFlags(row, jobs.flags(row) | JobFlag.agent);
  if (r.callbackUrlEnd > r.callbackUrlStart && !r.hasEnding) jobs.setHasCallback(row);
  if (given !== undefined) awaitedAgain(s, row); // its ID was known before it arrived
  if (unique) takeKey(s, row, queue, r);
  takeIdempotencyKey(s, { seq, createdMs }, queue.namespace, r);
  enter(s, row, queue, dueMs > 0 ? JobState.scheduled : JobState.pending);
  countJobMemory(s, row, 1);
  countEnqueued(s, queue);
  s.events.add(EventType.enqueued, seq, createdMs, queue, nowMs);
  if (r.hasEnding) {
    endNew(s, row, r);
    return { outcome: EnqueueOutcome.ended, seq, createdMs };
  }
  return { outcome: dueMs > 0 ? EnqueueOutcome.scheduled : EnqueueOutcome.pending, seq, createdMs };
}

export function holderOf({ locks }: State, lock: number): Inserted {
  return { outcome: EnqueueOutcome.duplicate, seq: locks.seq(lock), createdMs: locks.createdMs(lock) };
}

/** The server sends their jobs to the right shard. As notes, these would skip its checks. */
const placedVerbs: ReadonlySet<Verb> = new Set([Verb.ENQUEUE, Verb.ENQUEUE_BATCH, Verb.LIFECYCLE]);
const inOtherShard = refuse("UNSUPPORTED", "the queue belongs to another shard", { field: "queue" });

/** Why this command cannot add a job to the queue of this request in this shard. */
export function placeRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  if (s.shards === 1 || !placedVerbs.has(s.command.verb)) return undefined;
  return findQueue(s, r.buf, r.queueStart, r.queueEnd) === undefined && isForElsewhere(s, r) ? inOtherShard : undefined;
}

/** A new queue of another shard: the server sends all other jobs to their shard itself. */
function isForElsewhere(s: State, r: EnqueueRequestReader): boolean {
  return s.shards > 1 && shardOfName(s, r.buf, r.queueStart, r.queueEnd) !== s.shard;
}

/**
 * A step adds a job to a queue of another shard, which gets it as a note. Its ID is known now. The server has brought its
 * idempotency key and a part of its batch here. For keys that belong to the queue, see `notes/step-jobs.ts`.
 */
function addElsewhere(s: State, r: EnqueueRequestReader, dueMs: number): Inserted {
  const again = heldIdempotencyKey(s, r);
  if (again !== -1) return holderOf(s, again);
  s.change();
  const seq = (s.lastSeq += s.shards);
  const createdMs = s.logTimeMs;
  const queue = fullNameFor(s, r.buf, r.queueStart, r.queueEnd);
  const namespace = namespaceIn(queue) || "default";
  const scoped = s.tenant.inScope !== undefined;
  // With a unique key, only the other shard knows which job gets the idempotency key.
  if (r.idempotencyKeyEnd > r.idempotencyKeyStart && !scoped && r.uniqueKeyEnd === r.uniqueKeyStart) {
    const number = numberedNamespace(s, encoder.encode(namespace), 0, namespace.length);
    if (number !== unknownNamespace) takeIdempotencyKey(s, { seq, createdMs }, number, r);
  }
  const note = { namespace, request: r.buf.slice(r.start, r.end), seq, createdMs, scoped };
  const batch = findEntityOf(s, s.tenant, EntityKind.batch, r.buf, r.batchIdStart, r.batchIdEnd);
  if (batch === -1) sendNote(s, shardOfFullName(s, queue), { ...note, kind: NoteKind.addJob });
  else sendMember(s, batch, shardOfFullName(s, queue), { ...note, kind: NoteKind.addStep });
  return { outcome: dueMs > 0 ? EnqueueOutcome.scheduled : EnqueueOutcome.pending, seq, createdMs };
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
