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
  type EnqueueRequestReader,
  EnqueueRequestTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, limits, type Refusal, refuse } from "@corvo/protocol";
import { type Command, dryRun, listTooLong } from "../core/command.js";
import { updateFacts } from "../core/document.js";
import type { Acknowledged } from "../core/hooks.js";
import { findClaimedJob, liveJobRow, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { JobState } from "../core/tables/job-table.js";
import { acknowledge } from "./ack.js";
import { cancellingFlag } from "./cancellation.js";
import { addJobs, type CheckedJobs, checkJobs } from "./enqueue-list.js";
import { settledState } from "./finish.js";
import { checkpointRefusal, recordHeartbeat, recordUsage, renewLease } from "./heartbeat.js";
import { Inheritance } from "./inheritance.js";
import { applyReports, isStaleLease, staleFence } from "./leases.js";
import { keyOfCause, stableKeyOf } from "./stable-keys.js";
import { endReportedLease } from "./stopping.js";

/**
 * Adds a running job's children and then completes the job, or keeps it running if the request has `keep`. Everything
 * is checked before anything changes.
 */
export function commit(s: State, c: Command): Refusal | undefined {
  const r = c.read(new CommitRequestReader());
  if (!r.hasJobId) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  if (r.jobsCount > limits.itemsMax) return listTooLong("jobs", r.jobsCount);
  const row = findClaimedJob(s, r.jobIdBytes);
  if (!r.keep && (row < 0 || s.jobs.state(row) !== JobState.active)) endReportedLease(s, r);
  if (row === notFound) return refuse("NOT_FOUND", `job ${r.jobId} not found`);
  if (row < 0 || s.jobs.state(row) !== JobState.active) return refuse("WRONG_STATE", `job ${r.jobId} is not active`);
  if (isStaleLease(s, row, r)) return staleFence(s, r.jobId, r);
  if (r.keep && (r.hasAgentStatus || r.hasResultJson || r.hasResultError)) {
    const message =
      'A request with "keep" leaves the job running, so it cannot include "result" or "agent_status". Remove those fields, or omit "keep" to complete the job.';
    return refuse("INVALID_VALUE", message, { field: "keep" });
  }
  // A workflow that was cancelled or cannot end yet does not complete now, so nothing may follow it.
  const isCancelled = !r.keep && s.jobs.hasFlag(row, cancellingFlag);
  const isPostponed = !r.keep && s.hooks.postponeAck.first(s.jobs.flags(row), s, row, r) !== undefined;
  const inheritance = r.jobsCount === 0 || isCancelled || isPostponed ? undefined : new Inheritance(s, row);
  const jobs = inheritance && checkChildren(s, r, inheritance);
  if (jobs !== undefined && isRefusal(jobs)) return jobs;
  const refusal = r.keep
    ? (checkpointRefusal(s, row, r) ?? applyReports(s, row, r))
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

/** Checks a commit's jobs as a batch. They are the running job's children, unless they name another parent. */
function checkChildren(s: State, r: CommitRequestReader, inheritance: Inheritance): CheckedJobs | Refusal {
  const refusal = inheritance.sizeRefusal(r.jobsCount, "jobs");
  if (refusal !== undefined) return refusal;
  const w = new Writer(r.encodedLength + 64 * r.jobsCount);
  for (let i = 0; i < r.jobsCount; i++) {
    const job = r.jobsAt(i);
    const at = beginMessage(w, EnqueueBatchRequestTag.jobs, job.encodedLength + 40);
    if (isChild(job, inheritance)) {
      const problem = inheritance.putChild(w, job.encoded);
      if (problem !== undefined)
        return refuse("INVALID_VALUE", `job ${i}: ${problem}`, { field: `jobs[${i}].tags_json` });
    } else putRaw(w, job.encoded);
    endMessage(w, at);
  }
  return checkJobs(s, new EnqueueBatchRequestReader().read(w.view()), "commit");
}

function isChild(job: EnqueueRequestReader, { parentId }: Inheritance): boolean {
  return !job.hasParentId || job.parentId === parentId;
}

function addChildren(s: State, parent: number, jobs: CheckedJobs, inheritance: Inheritance): Int32Array {
  const firstSeq = s.lastSeq + s.idStep;
  const parentKey = stableKeyOf(s, parent);
  let { jobsCommitted } = s.job(parent).document;
  // These jobs have no names, and a handler that runs again may add other work in the same position. The queue and the
  // payload are therefore part of the cause.
  const outcomes = addJobs(s, jobs, CommitResponseTag.jobIds, (_row, stored, r) => {
    const key = keyOfCause("commit", parentKey, jobsCommitted++, r.queue, r.payloadJsonBytes);
    putText(stored, EnqueueRequestTag.stableKey, key);
  });
  updateFacts(s, parent, { jobsCommitted });
  for (let seq = firstSeq; seq <= s.lastSeq; seq += s.idStep) {
    const row = liveJobRow(s, seq);
    if (row !== -1 && isChild(s.job(row).request, inheritance)) inheritance.adopt(row);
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
  renewLease(s, row, s.jobs.leaseMs(row), r);
  recordHeartbeat(s, row);
  if (r.hasUsage) recordUsage(s, row, r.usageBytes);
}
