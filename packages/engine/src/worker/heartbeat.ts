import { beginMessage, endMessage, putBool, putRange, putText } from "@corvo/gen/corvo/fast/runtime.js";
import {
  HeartbeatJobResponseTag,
  HeartbeatJobUpdateReader,
  HeartbeatRequestReader,
  HeartbeatResponseTag,
  WorkerFactsReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, limits, type Refusal, refuse } from "@corvo/protocol";
import { withinIteration } from "../agent/iteration-timeout.js";
import { alert, BudgetInt, BudgetNum, OnExceed, perJobBudget } from "../budget/budgets.js";
import { holdForBudget } from "../budget/holds.js";
import { enterUsage } from "../budget/ledger.js";
import { spend } from "../budget/spend.js";
import { tagBudgets } from "../budget/tag-budgets.js";
import { UsageReport } from "../budget/usage-report.js";
import { eventDataBytesMax } from "../limits.js";
import { type Command, putTimestampField, textOf } from "../state/command.js";
import { hasWrittenEnough } from "../state/command-work.js";
import { changeDocument, edit, reportedBytes } from "../state/document.js";
import { BudgetHold, factsOf, JobFacts } from "../state/job-facts.js";
import { isTagWorkSpent, tooMuchTagWork } from "../state/job-tags.js";
import { textRefusal } from "../state/memory-share.js";
import { findClaimedJob, findJob, keptJob, notFound } from "../state/resolve.js";
import { isOtherLease } from "../state/stale-fence.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { sameBytes } from "../tables/hash-index.js";
import { JobFlag, JobState } from "../tables/job-table.js";
import { Hashed } from "../tables/rolling-hash.js";
import { cancelJob } from "../transitions/finish.js";

const reader = new HeartbeatRequestReader();
const update = new HeartbeatJobUpdateReader();
const worker = new WorkerFactsReader();
const report = new UsageReport();
const facts = new JobFacts();
const overBudgetText = new TextEncoder().encode("per-job budget exceeded");

/** Minimum lease after a heartbeat that names no duration. Clients of Corvo 0.3 rely on it. */
const leaseMsMin = 60_000;

/**
 * Extends leases to now + the given duration, or max(60 s, the lease given at the fetch), but not beyond the end of an agent's iteration;
 * stores progress and checkpoints; records usage. For a job that the caller no longer holds, the response is `cancel`
 * with, in this order: `not_found`, `not_active`, `stale_fence`. Refused as a whole if there is no memory for the data,
 * or if the budgets for its usage need too much work (see `tagWorkMax`). It may stop early: see `restOf`.
 */
export function heartbeat(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.jobsCount > limits.itemsMax) return refuse("TOO_LARGE", `more than ${limits.itemsMax} jobs`, { field: "jobs" });
  const refusal = reportsRefusal(s, r);
  if (refusal !== undefined) return refusal;
  let isRecorded = false;
  let earliestMs = Infinity;
  for (let i = 0; i < r.jobsCount; i++) {
    if (i > 0 && hasWrittenEnough(s)) {
      s.memo.stoppedAfter = i;
      break;
    }
    const row = findClaimedJob(s, r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
    update.read(r.buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    let reason = "";
    let overBudget = false;
    let endsMs = 0;
    if (row === notFound) reason = "not_found";
    else if (row < 0 || s.jobs.state(row) !== JobState.active) reason = "not_active";
    else if (isOtherLease(s, row, update)) {
      reason = "stale_fence";
      s.measured.staleFences++;
    } else {
      const seq = s.jobs.seq(row);
      renewLease(s, row, r.buf, update, update.leaseDuration * 1000);
      if (!isRecorded) {
        recordHeartbeat(s, row);
        if (r.hasWorker) recordVersion(s, row, worker.read(r.buf, r.workerStart, r.workerEnd));
      }
      isRecorded = true;
      overBudget = update.hasUsage && charge(s, row, r.buf, update);
      endsMs = leaseEndsMs(s, overBudget ? keptJob(s, seq) : row);
      if (endsMs > 0) earliestMs = Math.min(earliestMs, endsMs);
    }
    if (s.answering) answer(s, r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i], reason, overBudget, endsMs);
  }
  if (s.answering && earliestMs < Infinity) putTimestampField(s.out, HeartbeatResponseTag.leaseExpiresAt, earliestMs);
  return undefined;
}

function reportsRefusal(s: State, r: HeartbeatRequestReader): Refusal | undefined {
  for (let i = 0; i < r.jobsCount; i++) {
    update.read(r.buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    if (s.freeBytes === Infinity && !update.hasUsage) continue;
    const row = findJob(s, r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
    if (row < 0 || s.jobs.state(row) !== JobState.active || isOtherLease(s, row, update)) continue;
    const refusal = newsRefusal(s, row, update);
    if (refusal !== undefined) {
      const id = textOf(r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
      return { ...refusal, field: `jobs["${id}"].${refusal.field}` };
    }
    if (!update.hasUsage) continue;
    if (isTagWorkSpent(s)) return tooMuchTagWork("jobs");
    tagBudgets(s, row); // counts the work before anything changes
  }
  return undefined;
}

/** Data that a heartbeat, or a step that keeps its job, reports. All ranges refer to one buffer. */
export interface JobNews {
  progressJsonStart: number;
  progressJsonEnd: number;
  checkpointJsonStart: number;
  checkpointJsonEnd: number;
  usageStart: number;
  usageEnd: number;
}

/** Why there is no memory for the reported data. */
export function newsRefusal(s: State, row: number, update: JobNews): Refusal | undefined {
  if (s.freeBytes === Infinity) return undefined;
  const { checkpoint, progress } = reportedBytes(s, row);
  return (
    textRefusal(s, row, "checkpoint_json", update.checkpointJsonEnd - update.checkpointJsonStart, checkpoint) ??
    textRefusal(s, row, "progress_json", update.progressJsonEnd - update.progressJsonStart, progress)
  );
}

/** Extends the lease of the job and stores the reported data. `leaseMs` 0 or less: at least `leaseMsMin`. */
export function renewLease(s: State, row: number, buf: Uint8Array, update: JobNews, leaseMs: number): void {
  const { jobs } = s;
  const lastsMs = leaseMs > 0 ? Math.min(leaseMs, limits.leaseMsMax) : Math.max(leaseMsMin, jobs.leaseMs(row));
  let dueMs = s.servingMs + lastsMs;
  if ((jobs.flags(row) & JobFlag.agent) !== 0) dueMs = withinIteration(s, row, dueMs);
  jobs.keep(row);
  jobs.setDueMs(row, dueMs);
  s.leases.move(row, dueMs, jobs.fence(row));
  s.hash.mix(Hashed.leaseExtended, jobs.seq(row), dueMs);
  const change = edit.clear(buf);
  if (update.progressJsonEnd > update.progressJsonStart) {
    change.progressStart = update.progressJsonStart;
    change.progressEnd = update.progressJsonEnd;
  }
  if (update.checkpointJsonEnd > update.checkpointJsonStart) {
    change.checkpointStart = update.checkpointJsonStart;
    change.checkpointEnd = update.checkpointJsonEnd;
  }
  changeDocument(s, row, change);
  if (change.progressEnd === 0) return;
  s.events.add(EventType.progress, jobs.seq(row), jobs.createdMs(row), s.queues.of(jobs.queue(row)), s.logTimeMs);
  if (change.progressEnd - change.progressStart <= eventDataBytesMax)
    s.events.attach(buf.slice(change.progressStart, change.progressEnd));
}

/**
 * Records usage since the last report. True: the job exceeds its lowest per-job budget, and was held, cancelled or left
 * unchanged.
 */
export function charge(s: State, row: number, buf: Uint8Array, update: JobNews): boolean {
  if (!report.read(buf, update.usageStart, update.usageEnd)) return false;
  const { jobs } = s;
  const queue = s.queues.of(jobs.queue(row));
  enterUsage(s, queue, report, false);
  spend(s, row, queue, report.costNanos);
  const change = edit.clear(buf);
  const before = factsOf(s, row, facts).costNanos;
  facts.costNanos += report.costNanos;
  const { costNanos } = facts;
  change.facts = facts;
  changeDocument(s, row, change);
  const budget = perJobBudget(s, row, queue);
  const limit = budget === -1 ? Infinity : s.entities.num(budget, BudgetNum.perJob);
  if (costNanos <= limit) return false;
  if (before <= limit) alert(s, row, queue, budget, "per_job", costNanos, limit);
  const onExceed = s.entities.int4(budget, BudgetInt.onExceed);
  if (onExceed === OnExceed.hold) {
    holdForBudget(
      s,
      row,
      `per-job budget exceeded for job "${formatJobId(jobs.createdMs(row), jobs.seq(row))}"`,
      BudgetHold.perJob,
    );
  } else if (onExceed === OnExceed.reject) {
    cancelJob(s, row);
    s.events.because(overBudgetText);
  }
  return true;
}

/** Records a heartbeat for the worker that holds the first live job of the request. */
export function recordHeartbeat(s: State, row: number): void {
  const number = s.jobs.worker(row);
  if (number === 0) return;
  const worker = s.workers.byNumber[number]!;
  s.touchWorker(worker);
  s.workers.heard(worker, s.logTimeMs);
}

/** A failed attempt names the version of its worker. */
function recordVersion(s: State, row: number, { buf, versionStart, versionEnd }: WorkerFactsReader): void {
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  if (worker === undefined || sameBytes(worker.version, 0, worker.version.length, buf, versionStart, versionEnd))
    return;
  worker.version = buf.slice(versionStart, versionEnd);
}

/** End of the lease by the server's clock, if there is no outage. 0: the job is not leased any more. */
function leaseEndsMs(s: State, row: number): number {
  return row >= 0 && s.jobs.state(row) === JobState.active ? s.jobs.dueMs(row) + s.pausedMs : 0;
}

function answer(
  s: State,
  buf: Uint8Array,
  keyStart: number,
  keyEnd: number,
  reason: string,
  overBudget: boolean,
  endsMs: number,
): void {
  const { out: w } = s;
  const entry = beginMessage(w, HeartbeatResponseTag.jobs, 60);
  putRange(w, 10, buf, keyStart, keyEnd);
  const value = beginMessage(w, 18, 20);
  putText(w, HeartbeatJobResponseTag.status, reason === "" ? "ok" : "cancel");
  if (reason !== "") putText(w, HeartbeatJobResponseTag.reason, reason);
  if (overBudget) putBool(w, HeartbeatJobResponseTag.budgetExceeded, true);
  if (endsMs > 0) putTimestampField(w, HeartbeatJobResponseTag.leaseExpiresAt, endsMs);
  endMessage(w, value);
  endMessage(w, entry);
}
