// Explains why a job is not running. Reasons that need someone to act come first, and then those that time resolves.
// Explaining changes nothing and takes less than a millisecond.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { durationText, formatJobId } from "@corvo/protocol";
import { always, type Failure } from "../core/hooks.js";
import { positionInQueue } from "../core/lists.js";
import { type ExplainSubject, formatTime, listedMax, type Reason, ReasonCode, type SlotsOf } from "../core/reasons.js";
import type { State } from "../core/state.js";
import { noBytes, textOf } from "../core/tables/bytes.js";
import { JobState, jobStateNames, Suspicion } from "../core/tables/job-table.js";
import { nextJobIn, type Queue, resumesAttempt } from "../core/tables/queues.js";
import type { Worker } from "../core/tables/workers.js";
import { nameFor, type Tenant } from "../core/tenant.js";
import { explainHolds } from "./holds.js";
import { pausablePattern, pausableQueue, pauseIdOf, pauseIdOfQueue, pauseOf } from "./pauses.js";
import { receivedOverSqs } from "./sqs-leases.js";

function findReasons(subject: ExplainSubject): Reason[] {
  const reasons: Reason[] = [];
  for (const find of [running, explainHolds, scheduled, retryBackoff]) find(subject, reasons);
  subject.s.hooks.explainJob.each(always, subject, reasons);
  for (const find of [...queueFinders, inLine, expires, ready]) find(subject, reasons);
  return reasons;
}

const queueFinders = [paused, gated, workersBusy, noWorker];

function gated(subject: ExplainSubject, found: Reason[]): void {
  if (subject.isInLine) subject.s.hooks.explainQueue.each(always, subject, found);
}

export interface Explanation {
  id: string;
  queue: string;
  state: string;
  reasons: Reason[];
  /** The job's position in its queue, where 1 is next in line. It is 0 if the job has no exact position. */
  place: number;
  pending: number;
  /** How many jobs of the queue are leased per second. */
  ratePerSecond: number;
  /** When the job will probably start, in Unix milliseconds, or 0 if there is no estimate. */
  estimatedStartMs: number;
}

/** The reasons that go away as time passes or other jobs finish. Only for these can a start time be estimated. */
const passing: ReadonlySet<number> = new Set([
  ReasonCode.ready,
  ReasonCode.inLine,
  ReasonCode.concurrencyLimit,
  ReasonCode.throttled,
  ReasonCode.workersBusy,
  ReasonCode.scheduled,
  ReasonCode.retryBackoff,
  ReasonCode.expires,
  ReasonCode.handlerStopping,
  ReasonCode.deadLetter,
]);

/** Explains why an unfinished job is not running. */
export function explain(
  s: State,
  tenant: Tenant,
  row: number,
  clockMs: number,
  fetchWaits: boolean,
  slotsOf: SlotsOf,
): Explanation {
  const { jobs } = s;
  const queue = s.queues.of(jobs.queue(row));
  const state = jobs.state(row);
  const nowMs = Math.max(clockMs, s.logTimeMs);
  const isInLine = state === JobState.pending && jobs.waits(row) === 0;
  const place = isInLine ? placeOf(s, row, queue, nowMs) : 0;
  const subject: ExplainSubject = {
    s,
    tenant,
    row,
    id: formatJobId(jobs.createdMs(row), jobs.seq(row)),
    queue,
    name: nameFor(tenant, queue),
    state,
    nowMs,
    fetchWaits,
    slotsOf,
    isInLine,
    place,
  };
  const reasons = findReasons(subject);
  const ratePerSecond = queue.grants.perSecond(nowMs);
  return {
    id: subject.id,
    queue: subject.name,
    state: jobStateNames[state],
    reasons,
    place,
    pending: queue.pending,
    ratePerSecond,
    estimatedStartMs: estimate(subject, reasons, ratePerSecond),
  };
}

/**
 * Returns the position of a job that is in line. While a scheduler reorders the jobs, or woken jobs pass those that wait
 * for the queue's rate limit, only the next job has one.
 */
function placeOf(s: State, row: number, queue: Queue, nowMs: number): number {
  const isPassing = queue.resumable > 0 && queue.blocksNewAttempts(nowMs);
  if (!queue.scheduler?.reorders && !isPassing) return positionInQueue(s, row, queue);
  return nextJobIn(queue, isPassing ? nowMs : Infinity) === row ? 1 : 0;
}

/** Returns why the next job of a queue does not start, or undefined if nothing blocks the queue. */
export function explainQueue(
  s: State,
  tenant: Tenant,
  queue: Queue,
  clockMs: number,
  fetchWaits: boolean,
  slotsOf: SlotsOf,
): Reason | undefined {
  const reasons: Reason[] = [];
  const subject: ExplainSubject = {
    s,
    tenant,
    row: -1,
    id: "",
    queue,
    name: nameFor(tenant, queue),
    state: JobState.pending,
    nowMs: Math.max(clockMs, s.logTimeMs),
    fetchWaits,
    slotsOf,
    isInLine: queue.pending > 0,
    place: queue.pending === 0 ? 0 : 1,
    isBrief: true,
  };
  for (const find of queue.pending === 0 ? [paused] : queueFinders) {
    find(subject, reasons);
    if (reasons.length > 0) return reasons[0];
  }
  return undefined;
}

/** Estimates a job's start from the lease rate of the last minute. Returns 0 if the queue has no workers. */
function estimate(subject: ExplainSubject, reasons: readonly Reason[], rate: number): number {
  if (subject.state === JobState.active || reasons.some((reason) => !passing.has(reason.code))) return 0;
  if (!hasWorker(subject) || (subject.isInLine && subject.place === 0)) return 0;
  let fromMs = subject.nowMs;
  for (const reason of reasons)
    if (reason.code !== ReasonCode.expires && reason.untilMs !== undefined) fromMs = Math.max(fromMs, reason.untilMs);
  // A job that is not pending yet will join the end of the line.
  const ahead = subject.place > 0 ? subject.place - 1 : subject.queue.pending;
  if (ahead === 0) return fromMs;
  return rate === 0 ? 0 : Math.round(Math.max(fromMs, subject.nowMs + (ahead / rate) * 1000));
}

/** Describes an active job. If its worker has been silent for two thirds of the lease, the worker may have crashed. */
function running({ s, row, id, state, nowMs }: ExplainSubject, found: Reason[]): void {
  if (state !== JobState.active) return;
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  const name = worker === undefined ? "" : textOf(worker.name, 0, worker.idBytes);
  const untilMs = s.jobs.dueMs(row) + s.pausedMs;
  const lastSeenMs = Math.max(worker?.lastSeenMs ?? 0, s.jobs.startedMs(row));
  const sendsHeartbeats = !s.jobs.hasFlag(row, receivedOverSqs);
  const thirdMs = s.jobs.leaseMs(row) / 3;
  const silent = sendsHeartbeats && untilMs - nowMs < thirdMs && nowMs - lastSeenMs > 2 * thirdMs;
  const time = durationText(nowMs - s.jobs.startedMs(row));
  const who = name === "" ? "a worker" : `worker ${name}`;
  found.push({
    code: silent ? ReasonCode.leaseWaitsForWorker : ReasonCode.running,
    message: silent
      ? `The job has been running for ${time} on ${who}, which has not sent a heartbeat since ${formatTime(lastSeenMs)}. Unless a heartbeat arrives, the lease expires and the attempt fails at ${formatTime(untilMs)}.`
      : `The job has been running for ${time} on ${who} (attempt ${s.jobs.attempt(row)}). Its lease expires at ${formatTime(untilMs)}.`,
    untilMs,
    workers: name === "" ? [] : [name],
    atMs: s.jobs.startedMs(row),
    remedy: silent ? { action: RemedyAction.CANCEL, jobId: id } : undefined,
  });
}

function scheduled({ s, row, id, state }: ExplainSubject, found: Reason[]): void {
  if (state !== JobState.scheduled) return;
  const untilMs = s.jobs.dueMs(row);
  found.push({
    code: ReasonCode.scheduled,
    message: `The job is scheduled to run at ${formatTime(untilMs)}.`,
    untilMs,
    // A retry only brings the time forward, which does not start a job that waits for other jobs too.
    remedy: s.jobs.waits(row) === 0 ? { action: RemedyAction.RETRY, jobId: id } : undefined,
  });
}

function retryBackoff({ s, row, state }: ExplainSubject, found: Reason[]): void {
  if (state !== JobState.retrying) return;
  const untilMs = s.jobs.dueMs(row);
  const detail = lastError(s, row);
  const isolation =
    s.jobs.suspicion(row) === Suspicion.isolated
      ? " The job may have crashed its worker, so it will not share a worker with other jobs that are suspected of a crash."
      : "";
  found.push({
    code: ReasonCode.retryBackoff,
    message: `Attempt ${s.jobs.attempt(row)} failed. The job will be retried at ${formatTime(untilMs)} or later.${isolation}`,
    untilMs,
    limit: s.jobs.maxRetries(row),
    current: s.jobs.attempt(row),
    detail,
  });
}

function expires({ s, row, state }: ExplainSubject, found: Reason[]): void {
  const untilMs = s.jobs.expireMs(row);
  if (untilMs <= 0 || state === JobState.active) return;
  found.push({
    code: ReasonCode.expires,
    message: `The job expires if it has not started by ${formatTime(untilMs)}.`,
    untilMs,
  });
}

/** Returns the beginning of a job's latest error, or an empty string. */
export function lastError(s: State, row: number): string {
  return textOf(lastFailure(s, row)?.error.subarray(0, 1024) ?? noBytes);
}

export function lastFailure(s: State, row: number): Failure | undefined {
  const last = s.job(row).document.failures.at(-1);
  return last && { kind: last.kind, error: last.errorBytes, step: last.stepBytes, errorType: last.errorTypeBytes };
}

/** Workers repeat their long polls at least once a minute, so a queue without a fetch for this long has no worker. */
const askedAgoMsMax = 75_000;
/** A worker counts as present for this long after its last request. */
const workerCountsMs = 60_000;
/** Only this many of the most recently seen workers are searched for those that fetch from a queue. */
const workersSearched = 1000;
const workersSearchedBriefly = 20;

/** Reports whether the job will become available by itself, in which case the state of its queue matters. */
function concerns({ state }: ExplainSubject): boolean {
  return state === JobState.pending || state === JobState.scheduled || state === JobState.retrying;
}

function paused(subject: ExplainSubject, found: Reason[]): void {
  const { s, queue, name } = subject;
  if (!concerns(subject)) return;
  if (queue.pausedBy !== undefined) {
    const { pattern } = queue.pausedBy;
    const { actor, atMs, reason } = pauseOf(s, pausablePattern(queue.namespace, pattern)) ?? queue.pausedBy;
    const namespace = name === queue.ownName ? "" : s.namespaceNames[queue.namespace];
    found.push({
      code: ReasonCode.queuePaused,
      message: `Queue ${name} matches the pattern ${pattern}, which was paused${actor && ` by ${actor}`} at ${formatTime(atMs)}.${reason && ` Reason: ${reason}`}`,
      name,
      key: pattern,
      actor,
      atMs,
      detail: reason,
      remedy: { action: RemedyAction.RESUME_QUEUES, name: pattern, namespace, pauseId: pauseIdOfQueue(s, queue) },
    });
  }
  if (!queue.paused) return;
  // A pause of engine level 1 is described only by its event, which a busy server soon drops.
  const event =
    pauseOf(s, pausableQueue(queue)) ??
    (queue.pauseSeq < s.events.firstSeq ? undefined : s.events.record(queue.pauseSeq));
  const by =
    event === undefined ? "" : `${event.actor === "" ? "" : ` by ${event.actor}`} at ${formatTime(event.atMs)}`;
  found.push({
    code: ReasonCode.queuePaused,
    message: `Queue ${name} ${by === "" ? "is" : "was"} paused${by}.${event?.reason ? ` Reason: ${event.reason}` : ""}`,
    name,
    actor: event?.actor,
    atMs: event?.atMs,
    detail: event?.reason,
    remedy: { action: RemedyAction.RESUME_QUEUE, name, pauseId: pauseIdOf(s, pausableQueue(queue)) },
  });
}

/**
 * Reports that all workers of the queue are busy. Workers without jobs are ignored: if they were alive, they would be
 * fetching.
 */
function workersBusy(subject: ExplainSubject, found: Reason[]): void {
  const { s, queue } = subject;
  if (!subject.isInLine || subject.fetchWaits) return;
  const busy = [...workersOf(subject)].filter((worker) => worker.jobs > 0);
  let slots = 0;
  for (const worker of busy) {
    const own = subject.slotsOf(worker, s.namespaceNames[queue.namespace]);
    if (own === 0 || worker.jobs < own) return;
    slots += own;
  }
  if (slots === 0) return;
  const code = ReasonCode.workersBusy;
  // A brief search may have missed some workers, so it gives no numbers.
  if (subject.isBrief === true) return void found.push({ code, message: "All workers are busy." });
  const workers = busy.slice(0, listedMax).map((worker) => textOf(worker.name, 0, worker.idBytes));
  const message = `All workers are busy (${slots} of ${slots} slots in use).`;
  found.push({ code, message, limit: slots, current: slots, workers });
}

function noWorker(subject: ExplainSubject, found: Reason[]): void {
  const { queue, name, nowMs } = subject;
  if (!concerns(subject) || subject.fetchWaits || nowMs - queue.askedMs <= askedAgoMsMax) return;
  // Busy workers can go without a fetch for as long as their jobs run.
  if (found.some(({ code }) => code === ReasonCode.workersBusy)) return;
  const known = lastWorker(subject);
  const worker = known === undefined ? "" : textOf(known.name, 0, known.idBytes);
  const atMs = Math.max(queue.askedMs, known?.lastSeenMs ?? 0);
  found.push({
    code: ReasonCode.noWorker,
    message:
      atMs === 0
        ? `No worker is fetching jobs from queue ${name}.`
        : `No worker is fetching jobs from queue ${name}. ${worker === "" ? "A worker" : `Worker ${worker}`} was last seen at ${formatTime(atMs)}.`,
    name,
    atMs,
    workers: worker === "" ? [] : [worker],
  });
}

/** Reports whether a fetch is waiting for the queue, or one of the queue's workers was seen within the last minute. */
function hasWorker(subject: ExplainSubject): boolean {
  return subject.fetchWaits || lastWorker(subject, subject.nowMs - workerCountsMs) !== undefined;
}

/** Returns the queue's most recently seen worker, if it was seen since `sinceMs`. */
function lastWorker(subject: ExplainSubject, sinceMs = 0): Worker | undefined {
  const [worker] = workersOf(subject, sinceMs);
  return worker;
}

/** Yields the queue's workers that were seen since `sinceMs`, the most recent first. */
function* workersOf({ s, queue, isBrief, slotsOf }: ExplainSubject, sinceMs = 0): Generator<Worker> {
  let left = isBrief === true ? workersSearchedBriefly : workersSearched;
  for (let one = s.workers.lastHeard; one !== undefined && one.lastSeenMs >= sinceMs && left-- > 0; one = one.older)
    if (fetchesFrom(one, queue) || slotsOf(one, s.namespaceNames[one.namespace], queue.name) > 0) yield one;
}

/** Reports whether the worker's last fetch named the queue, with or without its namespace prefix. */
function fetchesFrom({ namespace, queues }: Worker, queue: Queue): boolean {
  return namespace === queue.namespace && (queues.includes(queue.ownName) || queues.includes(queue.name));
}

function inLine(subject: ExplainSubject, found: Reason[]): void {
  const { s, name, place } = subject;
  const described = subject.isInLine && place === 0 ? s.hooks.explainPosition.first(always, subject) : undefined;
  if (described !== undefined) found.push(described);
  else if (subject.isInLine && place === 0 && s.jobs.hasFlag(subject.row, resumesAttempt) && found.length === 0)
    found.push({ code: ReasonCode.inLine, message: `Other woken jobs are ahead of this job in queue ${name}.` });
  if (place < 2) return;
  const others = place === 2 ? "1 other job is" : `${place - 1} other jobs are`;
  found.push({ code: ReasonCode.inLine, message: `${others} ahead of this job in queue ${name}.`, current: place - 1 });
}

/** Reports that nothing blocks the job. It must run after all other finders. */
function ready({ name, place }: ExplainSubject, found: Reason[]): void {
  if (place === 0 || found.some((reason) => reason.code !== ReasonCode.expires)) return;
  found.unshift({
    code: ReasonCode.ready,
    message: `The job is ready to run, and is next in line in queue ${name}.`,
  });
}
