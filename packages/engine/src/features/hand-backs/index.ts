// Lets workers with different code share a queue during a deploy. A worker whose code does not fit a workflow's recorded
// steps hands the job back, and is not offered it again. If no other worker continues the job in time, it is parked.

import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { defineFeature, onTimer } from "../../core/feature.js";
import type { FetchFields, JobRef, LeaseCheck, RetryOptions } from "../../core/hooks.js";
import { type ExplainSubject, formatTime, listedMax, type Reason, ReasonCode } from "../../core/reasons.js";
import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { noBytes, numericKey, textOf } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import { type Queue, resumesAttempt } from "../../core/tables/queues.js";
import { postpone } from "../postponed-jobs/index.js";
import { parkWithError } from "../steps/ending.js";
import { liveRetryRefusal } from "../steps/retry.js";
import { endingOf, findRun, findRunBySeq, usesSteps } from "../steps/tables.js";
import { findHandBacks, type HandBacks, handBackTable } from "./table.js";

/** How long a job that was handed back waits for a worker that can continue it. */
const patienceMs = 10 * 60_000;
/** A job remembers this many workers. An earlier one may get it again, and hands it back again. */
const workersMax = 100;

export const handBacks = defineFeature({
  tables: [handBackTable],
  watchedFlags: [usesSteps],
  timers: [onTimer(handBackTable, giveUp)],
  hooks: {
    handingBack,
    beforeLease: skipForWorker,
    leaseEnded(s, row) {
      // A lease that ends in any other way counts as progress, because the job's own attempts limit its failures.
      const record = findHandBacks(s, row);
      if (record !== undefined && record.fence !== s.jobs.fence(row)) stopTimer(record);
    },
    handleRetry: forgetOnRetry,
    iterationEnded: forget,
    jobRemoved: forget,
    explainJob,
    check(s) {
      for (const { seq } of handBackTable.rows(s)) ensure(liveJobRow(s, seq) !== -1, `hand-backs outlive job ${seq}`);
    },
  },
});

function handingBack(s: State, row: number, reason: string): void {
  const { jobs } = s;
  const run = findRun(s, row);
  if (run === undefined || endingOf(run) !== 0) return;
  const worker = s.workers.byNumber[jobs.worker(row)];
  const refuser = { id: textOf(worker?.id ?? noBytes), hostname: textOf(worker?.host ?? noBytes) };
  const record = handBackTable.findOrAdd(s, run.journal.namespace, numericKey(jobs.seq(row)));
  record.seq = jobs.seq(row);
  record.fence = jobs.fence(row);
  record.save({ workers: [...record.load().workers, refuser].slice(-workersMax), reason });
  startTimer(s, record);
  // The job goes on like one that has woken up, so it keeps its place and pays no rate limit again.
  jobs.setFlag(row, resumesAttempt);
}

function startTimer(s: State, record: HandBacks): void {
  if (record.dueMs === 0) record.dueMs = Math.max(1, s.servingMs + (record.isOverdue ? 0 : patienceMs));
}

function stopTimer(record: HandBacks): void {
  record.dueMs = 0;
  record.isOverdue = false;
}

function skipForWorker(s: State, _queue: Queue, fetch: FetchFields): LeaseCheck | undefined {
  if (handBackTable.count(s) === 0) return undefined;
  const { workerId, hostname } = fetch;
  return (row) => {
    const record = findHandBacks(s, row);
    const refusers = record?.load().workers;
    if (!record || !refusers?.some((one) => one.id === workerId && one.hostname === hostname)) return undefined;
    return () => {
      // After progress, the worker that made it may be gone again.
      startTimer(s, record);
      postpone(s, row, patienceMs - (record.dueMs - s.servingMs), refusers);
    };
  };
}

/** Reports whether a job waits for nothing but a worker, or for the end of its postponement. */
function awaitsWorker({ jobs }: State, row: number): boolean {
  return jobs.state(row) === JobState.pending || jobs.waitsForTime(row);
}

function giveUp(s: State, record: HandBacks): void {
  const run = findRunBySeq(s, record.seq);
  if (run === undefined) return;
  if (s.jobs.state(run.row) === JobState.active) record.isOverdue = true;
  else stopTimer(record);
  if (!awaitsWorker(s, run.row) || endingOf(run) !== 0) return;
  const error = `${record.load().reason} (No other worker has continued the job within ${patienceMs / 60_000} minutes.)`;
  parkWithError(run, error, FailureKind.HANDLER);
}

function forget(s: State, row: number): undefined {
  findHandBacks(s, row)?.remove();
}

/** Offers a job to all workers again. Unless the job is pending, the steps or the lifecycle do the rest of the retry. */
function forgetOnRetry(s: State, row: number, options: RetryOptions): JobRef | undefined {
  if (row < 0 || findHandBacks(s, row) === undefined) return undefined;
  const state = s.jobs.state(row);
  const mayRetry = state === JobState.parked || state === JobState.waiting || awaitsWorker(s, row);
  if (!mayRetry || liveRetryRefusal(s, row, options) !== undefined) return undefined;
  forget(s, row);
  if (state !== JobState.pending) return undefined;
  s.emitJobEvent(EventType.retried, row);
  return { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
}

function explainJob({ s, row }: ExplainSubject, reasons: Reason[]): void {
  const record = findHandBacks(s, row);
  if (record === undefined || record.dueMs === 0 || !awaitsWorker(s, row)) return;
  const { workers, reason: detail } = record.load();
  const names = workers.slice(-listedMax).map(({ id, hostname }) => id || hostname);
  const untilMs = record.dueMs + s.pausedMs;
  const who = workers.length === 1 ? "A worker has" : `${workers.length} workers have`;
  const message = `${who} handed the job back, because its recorded steps do not fit the code. It is parked at ${formatTime(untilMs)}, unless another worker continues it. The error was: ${detail}`;
  // The job's own delay only postpones it, and says nothing about when it will run.
  const others = reasons.filter(({ code }) => code !== ReasonCode.scheduled);
  reasons.length = 0;
  reasons.push({ code: ReasonCode.handedBack, message, detail, untilMs, workers: names.filter(Boolean) }, ...others);
}
