import {
  beginMessage,
  endMessage,
  putBool,
  putDouble,
  putInt32,
  putRange,
  putText,
  putUint32,
  putUint64,
} from "@corvo/gen/corvo/fast/runtime.js";
import { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  AgentConfigReader,
  AgentStateTag,
  EnqueueRequestReader,
  FetchBatchJobTag,
  FetchBatchRequestReader,
  FetchBatchResponseTag,
  FetchRequestReader,
  FetchResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import { beginIteration } from "../agent/iteration-timeout.js";
import { fetchRefusal, hasBudgets, queueVerdict } from "../budget/budgets.js";
import { holdForBudget, mustHold } from "../budget/holds.js";
import { usdOf } from "../budget/money.js";
import { budgetJobsMax, fetchBytesMax } from "../limits.js";
import { type Command, putJobIdField, textOf } from "../state/command.js";
import { hasWrittenEnough } from "../state/command-work.js";
import { BudgetHold } from "../state/job-facts.js";
import { isTagWorkSpent } from "../state/job-tags.js";
import { assign, enter, leave } from "../state/lists.js";
import { findQueue, fullNameOf } from "../state/resolve.js";
import { nameBytesFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import { countStarted } from "../state/statistics.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState, Suspicion } from "../tables/job-table.js";
import { priorities, type Queue } from "../tables/queues.js";
import type { Worker } from "../tables/workers.js";
import { mayShareWorker, postpone } from "./crash-isolation.js";

const encoder = new TextEncoder();
const single = new FetchRequestReader();
const batch = new FetchBatchRequestReader();
const request = new EnqueueRequestReader();
const document = new JobDocumentReader();
const agent = new AgentConfigReader();

/** Fields of requests with queues and a worker: FetchRequest, FetchBatchRequest, LifecycleStreamRequest. */
export interface Fetcher {
  buf: Uint8Array;
  queuesCount: number;
  queuesStart: Int32Array;
  queuesEnd: Int32Array;
  workerIdStart: number;
  workerIdEnd: number;
  hostnameStart: number;
  hostnameEnd: number;
  leaseDuration: number;
  hasFreeSlots?: boolean;
  freeSlots?: number;
}

/** FetchResponse has the fields of FetchBatchJob with numbers that are higher by one, except the fence. */
const nextNumber = FetchResponseTag.jobId - FetchBatchJobTag.jobId;

/** Leases the next job of the first queue that has one available. */
export function fetch(s: State, c: Command): Refusal | undefined {
  const r = single.read(c.buf, c.start, c.end);
  const refusal = checkFetcher(r) ?? overBudget(s, r);
  if (refusal !== undefined) return refusal;
  grant(s, r, 1, (row) => writeFetchResponse(s, row));
  return undefined;
}

/** Writes a FetchResponse with a leased job. */
export function writeFetchResponse(s: State, row: number): void {
  putBool(s.out, FetchResponseTag.found, true);
  writeLeased(s, row, nextNumber);
}

/** Leases up to `count` jobs, queue by queue in the order of the request. */
export function fetchBatch(s: State, c: Command): Refusal | undefined {
  const r = batch.read(c.buf, c.start, c.end);
  const refusal = checkFetcher(r) ?? overBudget(s, r);
  if (refusal !== undefined) return refusal;
  grant(s, r, Math.min(Math.max(r.count, 1), limits.itemsMax), (row) =>
    writeLeasedItem(s, row, FetchBatchResponseTag.jobs),
  );
  return undefined;
}

export function checkFetcher(r: Fetcher): Refusal | undefined {
  if (r.queuesCount === 0) return refuse("REQUIRED", "at least one queue is required", { field: "queues" });
  if (r.queuesCount > limits.fetchQueuesMax) {
    return refuse("TOO_LARGE", `more than ${limits.fetchQueuesMax} queues`, { field: "queues" });
  }
  return undefined;
}

/** A budget with `reject` on one of the queues refuses the whole request. */
export function overBudget(s: State, r: Fetcher): Refusal | undefined {
  if (!hasBudgets(s)) return undefined;
  for (let i = 0; i < r.queuesCount; i++) {
    const queue = fullNameOf(s, s.tenant.namespace, r.buf, r.queuesStart[i], r.queuesEnd[i]);
    const refusal = fetchRefusal(s, encoder.encode(queue));
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/**
 * Leases up to `countMax` jobs. Skips a queue that is paused, has reached its limit of active jobs, or has reached its
 * throttle. Otherwise jobs are leased by priority, then in the order in which they were added. Jobs that a budget
 * blocks are held instead, and jobs that must be kept apart from the worker's other jobs are postponed. A worker that
 * gets at least one job is registered. Beyond the worker's free slots, a queue gives jobs only until one must not be
 * fetched ahead. Large jobs end the fetch early (see `fetchBytesMax` and `tagWorkMax`).
 */
export function grant(s: State, r: Fetcher, countMax: number, write: (row: number) => void): void {
  const leaseMs = Math.min(r.leaseDuration > 0 ? r.leaseDuration * 1000 : limits.leaseMsDefault, limits.leaseMsMax);
  let worker: Worker | undefined;
  const budgets = hasBudgets(s);
  let skipsLeft = budgetJobsMax;
  // The highest suspicion among the jobs of this fetch. Nothing else is known about a worker without a name.
  let fetchedSuspicion: number = Suspicion.none;
  const freeSlots = r.hasFreeSlots ? r.freeSlots! : countMax;
  const { memo, grants } = s;
  grants.start = s.out.pos;
  for (let i = 0; i < r.queuesCount && s.granted < countMax && memo.leasedBytes < fetchBytesMax; i++) {
    const queue = findQueue(s, r.buf, r.queuesStart[i], r.queuesEnd[i]);
    if (queue === undefined) continue;
    const verdict = budgets ? queueVerdict(s, queue.nameBytes) : 0;
    queue.askedMs = s.logTimeMs;
    while (s.granted < countMax && memo.leasedBytes < fetchBytesMax && queue.pending > 0 && queue.open(s.logTimeMs)) {
      if (budgets && isTagWorkSpent(s)) {
        s.wake(queue); // waiting fetches go on from here
        return;
      }
      const row = headOf(queue);
      if (s.granted >= freeSlots && !mayWaitInWorker(s, row, queue)) break;
      const reason = budgets ? mustHold(s, row, queue, verdict) : undefined;
      const suspicion = s.jobs.suspicion(row);
      const mustWait =
        suspicion !== Suspicion.none &&
        !mayShareWorker(suspicion, (worker ?? findWorker(s, r, queue.namespace))?.suspicion ?? fetchedSuspicion);
      if (reason !== undefined || mustWait) {
        if (skipsLeft-- === 0 || hasWrittenEnough(s)) {
          s.wake(queue); // there may be more jobs behind them, so waiting fetches must try again
          return;
        }
        if (reason === undefined) postpone(s, row);
        else holdForBudget(s, row, reason, BudgetHold.spent);
        continue;
      }
      if (worker === undefined && r.workerIdEnd + r.hostnameEnd > 0) worker = registered(s, r, queue.namespace);
      fetchedSuspicion = Math.max(fetchedSuspicion, suspicion);
      lease(s, row, queue, leaseMs, worker);
      grants.seqs[s.granted++] = s.jobs.seq(row);
      memo.leasedBytes += textBytes(s, row);
      if (s.answering) write(row);
      grants.end = s.out.pos;
    }
  }
}

/**
 * Reports whether a job may be fetched ahead. If the worker crashes, such a job loses an attempt without having run, so
 * it must have another one. A suspect would be isolated by a crash that it did not cause.
 */
function mayWaitInWorker({ jobs }: State, row: number, queue: Queue): boolean {
  return jobs.attempt(row) + 1 < jobs.maxRetries(row) && jobs.suspicion(row) === Suspicion.none && !mustStartNow(queue);
}

/** A throttle counts fetches. Jobs that waited in a worker would start together, and so exceed its rate. */
function mustStartNow(queue: Queue): boolean {
  return queue.throttle !== undefined;
}

/** Size of the stored text of a job. The same on all replicas, also on those that write no answer. */
export function textBytes({ jobs, arena }: State, row: number): number {
  const document = jobs.document(row);
  return arena.length(jobs.request(row)) + (document === 0 ? 0 : arena.length(document));
}

/** The next job in line. */
export function headOf(queue: Queue): number {
  const { head } = queue;
  let priority = 0;
  while (priority < priorities - 1 && head[priority] === -1) priority++;
  return head[priority];
}

function lease(s: State, row: number, queue: Queue, leaseMs: number, worker: Worker | undefined): void {
  const { jobs } = s;
  leave(s, row);
  countStarted(s, row, queue);
  jobs.setAttempt(row, jobs.attempt(row) + 1);
  jobs.setStartedMs(row, s.logTimeMs);
  jobs.setFence(row, ++s.lastFence);
  jobs.setLeaseMs(row, leaseMs);
  if (jobs.expireMs(row) > 0) jobs.setExpireMs(row, -jobs.expireMs(row));
  const endsMs = s.servingMs + leaseMs;
  const flags = jobs.flags(row);
  jobs.setDueMs(row, (flags & JobFlag.agent) === 0 ? endsMs : beginIteration(s, row, endsMs));
  if ((flags & JobFlag.overruled) !== 0) jobs.setFlags(row, flags & ~JobFlag.overruled);
  assign(s, row, worker === undefined ? 0 : worker.number);
  enter(s, row, queue, JobState.active);
  queue.throttle?.record(s.logTimeMs);
  queue.grants.add(s.logTimeMs);
  s.events.add(EventType.started, jobs.seq(row), jobs.createdMs(row), queue, s.logTimeMs);
  s.events.attempt(jobs.attempt(row), worker);
}

function findWorker(s: State, r: Fetcher, namespace: number): Worker | undefined {
  return s.workers.find(namespace, r.buf, r.workerIdStart, r.workerIdEnd, r.hostnameStart, r.hostnameEnd);
}

function registered(s: State, r: Fetcher, namespace: number): Worker {
  const { buf } = r;
  let worker = findWorker(s, r, namespace);
  if (worker === undefined) {
    s.change();
    worker = s.workers.add(namespace, buf, r.workerIdStart, r.workerIdEnd, r.hostnameStart, r.hostnameEnd, s.logTimeMs);
    worker.cutSerial = s.cut?.serial ?? 0;
  } else s.touchWorker(worker);
  s.workers.heard(worker, s.logTimeMs);
  worker.fetchedFence = s.lastFence;
  if (!sameQueues(worker, r)) {
    worker.queues = [];
    for (let i = 0; i < r.queuesCount; i++) worker.queues.push(textOf(buf, r.queuesStart[i], r.queuesEnd[i]));
  }
  return worker;
}

/** True if the worker fetched from the same queues last time. Only for ASCII; other names are decoded each time. */
function sameQueues(worker: Worker, r: Fetcher): boolean {
  if (worker.queues.length !== r.queuesCount) return false;
  for (let i = 0; i < r.queuesCount; i++) {
    const name = worker.queues[i];
    const start = r.queuesStart[i];
    if (name.length !== r.queuesEnd[i] - start) return false;
    for (let k = 0; k < name.length; k++) if (name.charCodeAt(k) !== r.buf[start + k]) return false;
  }
  return true;
}

/** Writes one leased job as a nested FetchBatchJob. */
export function writeLeasedItem(s: State, row: number, tag: number): void {
  const at = beginMessage(s.out, tag, itemBytesGuess);
  writeLeased(s, row, 0);
  if (mustStartNow(s.queues.of(s.jobs.queue(row)))) putBool(s.out, FetchBatchJobTag.startNow, true);
  itemBytesGuess = endMessage(s.out, at);
}
let itemBytesGuess = 300;

/** Writes the fields of FetchBatchJob with shifted numbers. */
function writeLeased(s: State, row: number, shift: number): void {
  const { jobs, arena, out: w } = s;
  const address = jobs.request(row);
  const memory = arena.memory(address);
  const start = arena.start(address);
  const end = start + arena.length(address);
  const queue = s.queues.of(jobs.queue(row));
  putJobIdField(w, FetchBatchJobTag.jobId + shift, jobs.createdMs(row), jobs.seq(row));
  const name = nameBytesFor(s.tenant, queue);
  putRange(w, FetchBatchJobTag.queue + shift, name, 0, name.length);
  const r = request.read(memory, start, end);
  if (r.payloadJsonEnd === r.payloadJsonStart) putText(w, FetchBatchJobTag.payloadJson + shift, "{}");
  else putRange(w, FetchBatchJobTag.payloadJson + shift, memory, r.payloadJsonStart, r.payloadJsonEnd);
  putUint32(w, FetchBatchJobTag.attempt + shift, jobs.attempt(row));
  if (jobs.maxRetries(row) !== 0) putInt32(w, FetchBatchJobTag.maxRetries + shift, jobs.maxRetries(row));
  putUint32(w, FetchBatchJobTag.leaseDuration + shift, jobs.leaseMs(row) / 1000);
  const stored = writeStored(s, row, shift);
  writeRest(s, r, stored, shift);
  putUint64(w, FetchBatchJobTag.fence, jobs.fence(row));
}

/** Writes fields that few requests have. */
function writeRest(s: State, r: EnqueueRequestReader, stored: boolean, shift: number): void {
  const { out: w } = s;
  const memory = r.buf;
  if (!stored && r.checkpointJsonEnd > r.checkpointJsonStart) {
    putRange(w, FetchBatchJobTag.checkpointJson + shift, memory, r.checkpointJsonStart, r.checkpointJsonEnd);
  }
  if (r.tagsJsonEnd > r.tagsJsonStart)
    putRange(w, FetchBatchJobTag.tagsJson + shift, memory, r.tagsJsonStart, r.tagsJsonEnd);
  if (r.traceparentEnd > r.traceparentStart)
    putRange(w, FetchBatchJobTag.traceparent, memory, r.traceparentStart, r.traceparentEnd);
  if (r.hasAgent) {
    const at = beginMessage(w, FetchBatchJobTag.agent + shift, 16);
    const config = agent.read(memory, r.agentStart, r.agentEnd);
    if (config.maxIterations > 0) putUint32(w, AgentStateTag.maxIterations, config.maxIterations);
    if (config.maxCostUsd > 0) putDouble(w, AgentStateTag.maxCostUsd, config.maxCostUsd);
    if (config.iterationTimeoutEnd > config.iterationTimeoutStart) {
      putRange(w, AgentStateTag.iterationTimeout, memory, config.iterationTimeoutStart, config.iterationTimeoutEnd);
    }
    putUint32(w, AgentStateTag.iteration, storedIteration);
    if (storedCostNanos > 0) putDouble(w, AgentStateTag.totalCostUsd, usdOf(storedCostNanos));
    endMessage(w, at);
  }
}

/** Current iteration of an agent job, from the document that was read last. */
let storedIteration = 1;
let storedCostNanos = 0;

/**
 * Writes the note of a revision, the number of releases and the stored checkpoint. True: there is a checkpoint that is newer than that of the
 * request.
 */
function writeStored(s: State, row: number, shift: number): boolean {
  const address = s.jobs.document(row);
  storedIteration = 1;
  storedCostNanos = 0;
  if (address === 0) return false;
  const memory = s.arena.memory(address);
  const start = s.arena.start(address);
  const d = document.read(memory, start, start + s.arena.length(address));
  storedIteration = Math.max(1, d.iteration);
  storedCostNanos = d.agentCostNanos;
  if (d.revisionNoteEnd > 0)
    putRange(s.out, FetchBatchJobTag.revisionNote, memory, d.revisionNoteStart, d.revisionNoteEnd);
  if (d.releases !== 0) putUint32(s.out, FetchBatchJobTag.releases, d.releases);
  if (d.checkpointJsonEnd === 0) return false;
  putRange(s.out, FetchBatchJobTag.checkpointJson + shift, memory, d.checkpointJsonStart, d.checkpointJsonEnd);
  return true;
}
