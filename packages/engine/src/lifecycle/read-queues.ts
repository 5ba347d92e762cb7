// Reads queues and workers for the API, the dashboard and metrics.

import { formatJobId } from "@corvo/protocol";
import { always, type QueueSettings } from "../core/hooks.js";
import type { Reason, SlotsOf } from "../core/reasons.js";
import { canAccess } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { textOf } from "../core/tables/bytes.js";
import { type Activity, measuredQueuesMax, otherQueues, QueueTotals } from "../core/tables/queue-metrics.js";
import { List, priorities, type Queue, schedulerList } from "../core/tables/queues.js";
import type { StepGroup } from "../core/tables/waiting-steps.js";
import type { Worker } from "../core/tables/workers.js";
import { nameFor, serverTenant, type Tenant, writtenNameFor } from "../core/tenant.js";
import { explainQueue } from "./explain.js";
import { pauseIdOfQueue } from "./pauses.js";
import { type QueueRetention, retentionOf } from "./retention.js";

/** A queue with its settings and counters. */
export interface QueueRecord extends QueueSettings {
  name: string;
  paused: boolean;
  pausedByPattern?: string;
  /** Whether a queue that a pattern has paused is paused by its name too. */
  pausedByName?: boolean;
  pauseId?: string;
  textIndex: boolean;
  createdMs: number;
  pending: number;
  active: number;
  held: number;
  completed: number;
  dead: number;
  scheduled: number;
  waiting: number;
  rollingBack: number;
  parked: number;
  retrying: number;
  cancelled: number;
  /** The number of stored jobs in all states. */
  enqueued: number;
  /** The number of failed attempts since the queue was created. */
  failed: number;
  /** When the job that is next in line was created, or 0 if no job is pending. */
  oldestPendingMs: number;
  /** The queue's own retention settings, if it has any. */
  retention: QueueRetention | undefined;
  /** The space in the archive that the values of unfinished jobs use. */
  unfinishedBytes: number;
  /** The space in the archive that finished jobs and their values use. */
  finishedBytes: number;
}

/** Yields a tenant's queues, oldest first. */
export function* queueRecords(s: State, tenant: Tenant): Generator<QueueRecord> {
  for (const queue of s.queues.bySerial.values()) if (canAccess(tenant, queue)) yield queueRecord(s, tenant, queue);
}

function settingsOf(s: State, queue: Queue) {
  const settings = { maxConcurrency: 0, maxDepth: 0, rateLimit: 0, rateWindowMs: 0, maxGroupDepth: 0, ageingMs: 0 };
  if (queue.gates.length > 0) s.hooks.describeQueue.each(always, queue, settings);
  return settings;
}

export function queueRecord(s: State, tenant: Tenant, q: Queue): QueueRecord {
  const live =
    q.pending + q.blocked + q.active + q.held + q.retrying + q.scheduled + q.waiting + q.rollingBack + q.parked;
  const settings = settingsOf(s, q);
  return {
    name: nameFor(tenant, q),
    paused: q.isPaused,
    ...(q.pausedBy && { pausedByPattern: q.pausedBy.pattern, pausedByName: q.paused }),
    ...(q.isPaused && { pauseId: pauseIdOfQueue(s, q) }),
    textIndex: q.hasTextIndex,
    ...settings,
    createdMs: q.createdMs,
    pending: q.pending + q.blocked,
    active: q.active,
    held: q.held,
    completed: q.completed,
    dead: q.dead,
    scheduled: q.scheduled,
    waiting: q.waiting,
    rollingBack: q.rollingBack,
    parked: q.parked,
    retrying: q.retrying,
    cancelled: q.cancelled,
    enqueued: live + q.completed + q.dead + q.cancelled,
    failed: q.failed,
    oldestPendingMs: oldestPendingMs(s, q),
    retention: retentionOf(q),
    unfinishedBytes: q.unfinishedBytes,
    finishedBytes: q.finishedBytes,
  };
}

/**
 * Returns when the first job of the highest priority was created, or 0 if no job is pending. The longest-waiting job of
 * the queue's scheduler counts instead if it is older, even if it cannot start.
 */
export function oldestPendingMs({ jobs }: State, { head }: Queue): number {
  const rows = [head.subarray(0, priorities).find((row) => row !== -1) ?? -1, head[schedulerList]];
  const times = rows.filter((row) => row !== -1).map((row) => jobs.createdMs(row));
  return times.length === 0 ? 0 : Math.min(...times);
}

/** A queue with its current rates. */
export interface QueueActivity extends QueueRecord {
  /** This rate and the next three are averages over about the last 10 seconds. */
  enqueuedPerSecond: number;
  startedPerSecond: number;
  completedPerSecond: number;
  failedPerSecond: number;
  /** When the longest-waiting job became ready to run, or Infinity if no job is ready. */
  readySinceMs: number;
  /** Why the next job does not start, if something blocks it. */
  why: Reason | undefined;
}

type Rates = Pick<Activity, "enqueued" | "started" | "completed" | "failed">;

const minuteMs = 60_000;

/**
 * Yields a tenant's queues with their rates. `fetchWaits` tells whether a fetch is waiting for the queue with a full
 * name.
 */
export function* queueActivity(
  s: State,
  tenant: Tenant,
  nowMs: number,
  fetchWaits: (queue: string) => boolean,
  slotsOf: SlotsOf,
  queues: Iterable<Queue> = s.queues.bySerial.values(),
): Generator<QueueActivity> {
  for (const queue of queues) {
    if (!canAccess(tenant, queue)) continue;
    const rate = (kind: keyof Rates): number => (queue.wasActive ? rounded(queue.activity[kind].perSecond(nowMs)) : 0);
    yield {
      ...queueRecord(s, tenant, queue),
      enqueuedPerSecond: rate("enqueued"),
      startedPerSecond: rate("started"),
      completedPerSecond: rate("completed"),
      failedPerSecond: rate("failed"),
      readySinceMs: readySinceMs(s, queue),
      why: explainQueue(s, tenant, queue, nowMs, fetchWaits(queue.name), slotsOf),
    };
  }
}

/** Rounds a rate, so that tiny changes do not cause updates in the dashboard. */
function rounded(perSecond: number): number {
  return perSecond >= 100 ? Math.round(perSecond) : Math.round(perSecond * 10) / 10;
}

/** Returns a queue's number of pending jobs at the start of each of the last `minutes` minutes, oldest first. */
export function pendingTrend(s: State, queue: Queue, nowMs: number, minutes: number): number[] {
  const trend = new Array<number>(minutes).fill(0);
  const first = Math.floor(nowMs / minuteMs) - minutes + 1;
  let pending = queue.pending + queue.blocked;
  let at = minutes - 1;
  // Nothing changed in a minute without a row, so that minute has the same number as the next row.
  s.counters.pendingBefore(queue, (minute, before) => {
    for (; at >= 0 && first + at > minute; at--) trend[at] = pending;
    pending = before;
    return at >= 0;
  });
  for (; at >= 0; at--) trend[at] = pending;
  const created = Math.floor(queue.createdMs / minuteMs) - first;
  return trend.map((jobs, i) => (i <= created ? 0 : jobs));
}

/** The lists of a queue, by the state of their jobs. See `listOf`. */
const listsByState = {
  pending: [...Array.from({ length: priorities }, (_, priority) => priority), schedulerList],
  active: [List.active],
  held: [List.held],
  retrying: [List.retrying],
  scheduled: [List.scheduled],
  waiting: [List.waiting],
  rolling_back: [List.rollingBack],
  parked: [List.parked],
};

export interface MeasuredQueue {
  record: QueueRecord;
  /** The queue's own counters, or undefined if it is counted among the other queues. */
  totals: QueueTotals | undefined;
  /** For each state that has jobs, when its first job was created. All times are Unix milliseconds. */
  oldestMs: [state: string, createdMs: number][];
  /** When the longest-waiting job became ready to run, or Infinity if no job is ready. */
  readySinceMs: number;
  /** When a worker last fetched from the queue, or 0 if none has since this node started. */
  askedMs: number;
  /** The steps at which the queue's jobs are waiting. Read them before the next log entry is applied. */
  waitingSteps: Iterable<StepGroup>;
}

const firstRows = ({ head }: Queue, lists: number[]): number[] =>
  lists.map((list) => head[list]).filter((row) => row !== -1);

/** The due time of a pending job is when it became pending. */
const readySinceMs = (s: State, queue: Queue): number =>
  Math.min(...firstRows(queue, listsByState.pending).map((row) => s.jobs.dueMs(row)));

/** Yields the queues of all namespaces, the oldest first. */
export function* measuredQueues(s: State): Generator<MeasuredQueue> {
  let left = measuredQueuesMax;
  for (const queue of s.queues.bySerial.values()) {
    if (left-- > 0 && queue.name !== otherQueues) queue.totals ??= new QueueTotals();
    const oldestMs: MeasuredQueue["oldestMs"] = [];
    if (queue.totals !== undefined)
      for (const [state, lists] of Object.entries(listsByState)) {
        const rows = firstRows(queue, lists);
        if (rows.length > 0) oldestMs.push([state, Math.min(...rows.map((row) => s.jobs.createdMs(row)))]);
      }
    const { totals, askedMs } = queue;
    const waitingSteps = s.waitingSteps.groupsOf(queue);
    yield {
      record: queueRecord(s, serverTenant, queue),
      totals,
      oldestMs,
      readySinceMs: readySinceMs(s, queue),
      askedMs,
      waitingSteps,
    };
  }
}

export interface WorkerRecord {
  id: string;
  namespace: string;
  hostname: string;
  queues: readonly string[];
  lastHeartbeatMs: number;
  startedMs: number;
  /** The number of jobs that the worker holds. */
  active: number;
  /** The IDs of up to 100 of the worker's jobs, if they were requested. */
  jobIds: readonly string[];
}

const jobIdsMax = 100;
/** At most this many active jobs are searched for the workers' `jobIds`. */
const activeSearched = 20_000;

/** Returns the IDs of active jobs, grouped by worker number. */
function jobsByWorker({ queues, jobs }: State, tenant: Tenant): Map<number, string[]> {
  const found = new Map<number, string[]>();
  let left = activeSearched;
  for (const queue of queues.bySerial.values()) {
    if (!canAccess(tenant, queue)) continue;
    for (let row = queue.head[List.active]; row !== -1 && left > 0; row = jobs.next(row), left--) {
      const number = jobs.worker(row);
      if (number === 0) continue;
      const ids = found.get(number);
      if (ids === undefined) found.set(number, [formatJobId(jobs.createdMs(row), jobs.seq(row))]);
      else if (ids.length < jobIdsMax) ids.push(formatJobId(jobs.createdMs(row), jobs.seq(row)));
    }
  }
  return found;
}

function shownQueues(s: State, tenant: Tenant, { queues, namespace }: Worker): string[] {
  return queues.map((name) => writtenNameFor(s, tenant, namespace, name));
}

/**
 * Yields one record for each worker ID in a namespace, with the host and queues of its latest fetch. Workers without an
 * ID are omitted.
 */
export function* workerRecords(s: State, tenant: Tenant, withJobs: boolean): Generator<WorkerRecord> {
  const jobs = withJobs ? jobsByWorker(s, tenant) : new Map<number, string[]>();
  const byId = new Map<string, Worker[]>();
  for (let worker = s.workers.oldest; worker !== undefined; worker = worker.newer) {
    if (worker.idBytes === 0 || (!tenant.allNamespaces && worker.namespace !== tenant.namespace)) continue;
    const key = `${textOf(worker.name, 0, worker.idBytes)}/${worker.namespace}`;
    const others = byId.get(key);
    if (others === undefined) byId.set(key, [worker]);
    else others.push(worker);
  }
  for (const hosts of byId.values()) {
    const last = hosts.reduce((one, other) => (other.fetchedFence > one.fetchedFence ? other : one));
    yield {
      id: textOf(last.name, 0, last.idBytes),
      namespace: s.namespaceNames[last.namespace],
      hostname: textOf(last.name, last.idBytes, last.name.length),
      queues: shownQueues(s, tenant, last),
      lastHeartbeatMs: Math.max(...hosts.map(({ lastSeenMs }) => lastSeenMs)),
      startedMs: Math.min(...hosts.map(({ startedMs }) => startedMs)),
      active: hosts.reduce((sum, worker) => sum + worker.jobs, 0),
      jobIds: hosts.flatMap(({ number }) => jobs.get(number) ?? []).slice(0, jobIdsMax),
    };
  }
}

export function sortedWorkers(workers: Iterable<WorkerRecord>): WorkerRecord[] {
  const order = ({ id, namespace }: WorkerRecord): string => `${id}\0${namespace === "default" ? "" : namespace}`;
  const keyed = Array.from(workers, (worker) => ({ worker, key: order(worker) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ worker }) => worker);
}
