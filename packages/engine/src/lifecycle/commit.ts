// A commit lets a running job add other jobs and save a checkpoint, or finish, in one atomic command.

import {
  beginMessage,
  endMessage,
  putBytes,
  putInt32,
  putPackedInt32,
  putRaw,
  putText,
  putUint64,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import {
  CommitRequestReader,
  CommitResponseTag,
  EnqueueBatchRequestReader,
  EnqueueBatchRequestTag,
  EnqueueRequestReader,
  EnqueueRequestTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, limits, type Refusal, refuse } from "@corvo/protocol";
import { type Command, dryRun, listTooLong } from "../core/command.js";
import { readDocument, updateFacts } from "../core/document.js";
import type { Acknowledged } from "../core/hooks.js";
import { findClaimedJob, liveJobRow, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { textOf } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { acknowledge } from "./ack.js";
import { cancellingFlag } from "./cancellation.js";
import { addJobs, type CheckedJobs, checkJobs } from "./enqueue-list.js";
import { settledState } from "./finish.js";
import { checkpointRefusal, type ProgressReport, recordHeartbeat, recordUsage, renewLease } from "./heartbeat.js";
import { Inheritance } from "./inheritance.js";
import { applyReports, isStaleLease, staleFence } from "./leases.js";
import { keyOfCause, stableKeyOf } from "./stable-keys.js";
import { endReportedLease } from "./stopping.js";

const reader = new CommitRequestReader();
const job = new EnqueueRequestReader();
const children = new EnqueueBatchRequestReader();
const w = new Writer(64 * 1024);

/**
 * Adds a running job's children and then completes the job, or keeps it running if the request has `keep`. Everything
 * is checked before anything changes.
 */
export function commit(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.jobIdEnd === r.jobIdStart) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  if (r.jobsCount > limits.itemsMax) return listTooLong("jobs", r.jobsCount);
  const id = (): string => textOf(c.buf, r.jobIdStart, r.jobIdEnd);
  const row = findClaimedJob(s, c.buf, r.jobIdStart, r.jobIdEnd);
  if (!r.keep && (row < 0 || s.jobs.state(row) !== JobState.active)) endReportedLease(s, r);
  if (row === notFound) return refuse("NOT_FOUND", `job ${id()} not found`);
  if (row < 0 || s.jobs.state(row) !== JobState.active) return refuse("WRONG_STATE", `job ${id()} is not active`);
  if (isStaleLease(s, row, r)) return staleFence(s, id(), r);
  if (
    r.keep &&
    (r.agentStatusEnd > r.agentStatusStart ||
      r.resultJsonEnd > r.resultJsonStart ||
      r.resultErrorEnd > r.resultErrorStart)
  ) {
    return refuse(
      "INVALID_VALUE",
      'A request with "keep" leaves the job running, so it cannot include "result" or "agent_status". Remove those fields, or omit "keep" to complete the job.',
      {
        field: "keep",
      },
    );
  }
  // A workflow that was cancelled or cannot end yet does not complete now, so nothing may follow it.
  const isCancelled = !r.keep && s.jobs.hasFlag(row, cancellingFlag);
  const isPostponed = !r.keep && s.hooks.postponeAck.first(s.jobs.flags(row), s, row, r) !== undefined;
  const inheritance = r.jobsCount === 0 || isCancelled || isPostponed ? undefined : new Inheritance(s, row);
  const jobs = inheritance && (writeChildren(r, inheritance) ?? checkJobs(s, children.read(w.view()), "commit"));
  if (jobs !== undefined && isRefusal(jobs)) return jobs;
  const refusal = r.keep
    ? (checkpointRefusal(s, row, progressIn(r)) ?? applyReports(s, row, r))
    : dryRun(s, s.logTimeMs, () => refusalOf(s, row, r, c.flags));
  if (refusal !== undefined) return refusal;
  // Add the children first, while their parent still exists.
  const outcomes = jobs && addChildren(s, row, jobs, inheritance!);
  const acknowledged = r.keep ? undefined : acknowledgeCommit(s, row, r, c.flags);
  if (r.keep) keep(s, row, r);
  if (!s.needsResponse) return undefined;
  const { out } = s;
  putText(
    out,
    CommitResponseTag.state,
    settledState(s, row, r.keep || isCancelled ? JobState.cancelled : JobState.completed),
  );
  if (acknowledged && acknowledged.iteration > 0) {
    const { holdReason, iteration } = acknowledged;
    if (holdReason.length > 0) putBytes(out, CommitResponseTag.holdReason, holdReason);
    putInt32(out, CommitResponseTag.iteration, iteration);
  }
  if (jobs && outcomes) putPackedInt32(out, CommitResponseTag.outcomes, outcomes, r.jobsCount);
  putUint64(out, CommitResponseTag.logIndex, s.appliedIndex);
  return undefined;
}

/** Writes a commit's jobs to `w` as a batch. They are the running job's children, unless they name another parent. */
function writeChildren(r: CommitRequestReader, inheritance: Inheritance): Refusal | undefined {
  const refusal = inheritance.sizeRefusal(r.jobsCount, "jobs");
  if (refusal !== undefined) return refusal;
  w.reset();
  for (let i = 0; i < r.jobsCount; i++) {
    job.read(r.buf, r.jobsStart[i], r.jobsEnd[i]);
    const at = beginMessage(w, EnqueueBatchRequestTag.jobs, job.end - job.start + 40);
    if (isChild(job, inheritance)) {
      const problem = inheritance.putChild(w, r.buf.subarray(job.start, job.end));
      if (problem !== undefined)
        return refuse("INVALID_VALUE", `job ${i}: ${problem}`, { field: `jobs[${i}].tags_json` });
    } else putRaw(w, r.buf, job.start, job.end);
    endMessage(w, at);
  }
  return undefined;
}

function isChild({ buf, parentIdStart, parentIdEnd }: EnqueueRequestReader, { parentId }: Inheritance): boolean {
  return parentIdEnd === parentIdStart || textOf(buf, parentIdStart, parentIdEnd) === parentId;
}

function addChildren(s: State, parent: number, jobs: CheckedJobs, inheritance: Inheritance): Int32Array {
  const firstSeq = s.lastSeq + s.idStep;
  const parentKey = stableKeyOf(s, parent);
  let { jobsCommitted } = readDocument(s, parent);
  // These jobs have no names, and a handler that runs again may add other work in the same position. The queue and the
  // payload are therefore part of the cause.
  const outcomes = addJobs(s, jobs, CommitResponseTag.jobIds, (_row, stored, r) => {
    const queue = textOf(r.buf, r.queueStart, r.queueEnd);
    const payload = r.buf.subarray(r.payloadJsonStart, r.payloadJsonEnd);
    putText(stored, EnqueueRequestTag.stableKey, keyOfCause("commit", parentKey, jobsCommitted++, queue, payload));
  });
  updateFacts(s, parent, { jobsCommitted });
  for (let seq = firstSeq; seq <= s.lastSeq; seq += s.idStep) {
    const row = liveJobRow(s, seq);
    if (row !== -1 && isChild(s.readRequest(row, job), inheritance)) inheritance.adopt(row);
  }
  return outcomes;
}

function refusalOf(s: State, row: number, r: CommitRequestReader, flags: number): Refusal | undefined {
  const acknowledged = acknowledge(s, row, r, flags);
  return isRefusal(acknowledged) ? acknowledged : undefined;
}

/**
 * Applies a commit's ack, which was checked before the children were added. The memory that the children take must
 * therefore not cause an error now. If the ack still fails, this returns undefined and the job stays active, because
 * the children cannot be taken back.
 */
function acknowledgeCommit(s: State, row: number, r: CommitRequestReader, flags: number): Acknowledged | undefined {
  const { freeBytes } = s;
  s.freeBytes = Infinity;
  const acknowledged = acknowledge(s, row, r, flags);
  s.freeBytes = freeBytes;
  return isRefusal(acknowledged) ? undefined : acknowledged;
}

/** Renews the lease of a commit with `keep`. A budget may hold or cancel the job. */
function keep(s: State, row: number, r: CommitRequestReader): void {
  const news = progressIn(r);
  renewLease(s, row, r.buf, news, s.jobs.leaseMs(row));
  recordHeartbeat(s, row);
  if (r.hasUsage) recordUsage(s, row, r.buf, news);
}

function progressIn({
  checkpointJsonStart,
  checkpointJsonEnd,
  usageStart,
  usageEnd,
}: CommitRequestReader): ProgressReport {
  return { progressJsonStart: 0, progressJsonEnd: 0, checkpointJsonStart, checkpointJsonEnd, usageStart, usageEnd };
}
