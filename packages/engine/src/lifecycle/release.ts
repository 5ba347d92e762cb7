// Lets a worker hand a job back without failing it, for example when it shuts down or wants to snooze the job.

import { CancelCause, FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { ReleaseRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import { type Command, respondWithStatus } from "../core/command.js";
import { changeDocument, DocumentEdit, editWithCheckpoint } from "../core/document.js";
import { noteBytesMax } from "../core/limits.js";
import { assign, enter, enterFirst, leave } from "../core/lists.js";
import { findClaimedJob, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { encodeUtf8, textOf, truncateText } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState } from "../core/tables/job-table.js";
import { memoryNeedOf } from "../core/tables/memory-lines.js";
import type { Queue } from "../core/tables/queues.js";
import { failAttempt } from "./fail.js";
import { endJob, settledState } from "./finish.js";
import { applyReports, isStaleLease, staleFence, timeLimitOf } from "./leases.js";
import { endReportedLease, stopCauseOf } from "./stopping.js";

/**
 * Returns an active job to the front of its priority, or delays it by `delay_ms`, without counting the attempt. With
 * `count_attempt`, the attempt counts and the job goes to the back. With `cancel`, the job is cancelled instead.
 */
export function release(s: State, c: Command): Refusal | undefined {
  const r = c.read(new ReleaseRequestReader());
  if (!r.hasJobId) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const { jobs } = s;
  const row = findClaimedJob(s, r.jobIdBytes);
  if (row < 0 || jobs.state(row) !== JobState.active) endReportedLease(s, r);
  if (row === notFound) return refuse("NOT_FOUND", `job ${r.jobId} not found`);
  if (row < 0 || jobs.state(row) !== JobState.active) return refuse("WRONG_STATE", `job ${r.jobId} is not active`);
  if (isStaleLease(s, row, r)) return staleFence(s, r.jobId, r);
  const refusal = applyReports(s, row, r);
  if (refusal !== undefined) return refusal;
  if (!r.cancel && r.delayMs <= 0 && isStuckAtTimeLimit(s, row)) {
    const failure = Object.assign(new DocumentEdit(), { kind: FailureKind.TIME_LIMIT });
    failure.error = encodeUtf8(timeLimitOf(s, row)!.error);
    failAttempt(s, row, failure, {});
    if (s.needsResponse) respondWithStatus(s.out, "released");
    return undefined;
  }
  const reason = truncateText(r.reasonBytes, noteBytesMax).slice();
  if (s.level >= 2 && r.unknownHistory) s.hooks.handingBack.each(jobs.flags(row), s, row, textOf(reason));
  const change = changeOf(s, row, r, reason);
  if (!r.cancel) s.emitJobEvent(EventType.released, row, returnToQueue(s, row, change, r));
  if (!r.cancel || endJob(s, row, { state: JobState.cancelled, change })) s.events.setReason(reason);
  if (!s.needsResponse) return undefined;
  const isCancelled = r.cancel && settledState(s, row, JobState.cancelled) === "cancelled";
  respondWithStatus(s.out, isCancelled ? "cancelled" : "released");
  return undefined;
}

/** Reports whether its time limit has stopped a job that uses steps before it got anywhere. */
function isStuckAtTimeLimit(s: State, row: number): boolean {
  const flags = s.jobs.flags(row);
  if (stopCauseOf(s, row) !== StopCause.TIME_LIMIT) return false;
  return s.hooks.countSteps.first(flags, s, row) !== undefined && !s.hooks.excusesAttempt.first(flags, s, row, true);
}

/** Reports whether the server has told the worker to release the job. */
function isAskedFor(s: State, row: number): boolean {
  return memoryNeedOf(s.jobs, row) !== 0 || s.hooks.excusesAttempt.first(s.jobs.flags(row), s, row, true) === true;
}

/** Collects the new checkpoint, the reason for the release and the number of releases. */
function changeOf(s: State, row: number, r: ReleaseRequestReader, releaseReason: Uint8Array): DocumentEdit {
  const { cancelCause, releases } = s.job(row).document;
  const change = editWithCheckpoint(r);
  change.setFacts({ releaseReason });
  if (r.cancel) {
    change.report = r;
    change.setFacts({ cancelCause: cancelCause || CancelCause.HANDLER });
  } else if (!r.unstarted && !isAskedFor(s, row)) change.setFacts({ releases: releases + 1 });
  return change;
}

/** Ends the lease of an active job, and puts the job back in its queue. */
export function returnToQueue(
  s: State,
  row: number,
  change: DocumentEdit | undefined,
  { delayMs, countAttempt }: Pick<ReleaseRequestReader, "delayMs" | "countAttempt">,
): Queue {
  const { jobs } = s;
  const queue = leave(s, row);
  if (change) changeDocument(s, row, change);
  assign(s, row, 0);
  jobs.setDueMs(row, delayMs > 0 ? s.logTimeMs + Math.min(delayMs, limits.delayMsMax) : 0);
  if (delayMs > 0) enter(s, row, queue, JobState.scheduled);
  else if (countAttempt) enter(s, row, queue, JobState.pending);
  else enterFirst(s, row, queue);
  // This comes last, because the end of the lease can give a step its outcome, which reads the attempt.
  if (!countAttempt) jobs.setAttempt(row, jobs.attempt(row) - 1);
  return queue;
}
