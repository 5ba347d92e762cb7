// Adds the copies of deleted jobs under their old IDs. A finished job gets a new record in the archive. An unfinished job
// takes the same hooks as a retried one, but keeps its state, its attempts, its times and its holds.

import { putBytes, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { HoldKind, UndeleteCause } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { UndeleteJobsRequest } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { isWorkSpent, runDeferred, staleLookup } from "../../core/command.js";
import { updateFacts } from "../../core/document.js";
import { perCommand } from "../../core/feature.js";
import { always } from "../../core/hooks.js";
import { enter } from "../../core/lists.js";
import { countJobMemory, memoryRefusal } from "../../core/memory.js";
import {
  createQueue,
  findJob,
  findQueueNamed,
  fullQueueName,
  liveJobRow,
  notLive,
  recordState,
  visibleRecord,
} from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { replaceField, textOf } from "../../core/tables/bytes.js";
import { finishedIndex } from "../../core/tables/cohorts.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState, jobStateNames } from "../../core/tables/job-table.js";
import { type Queue, resumesAttempt } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { serverTenant, type Tenant, tenantOf } from "../../core/tenant.js";
import { bytesOfValues, replaceReferences } from "../../core/values.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { writtenOffJobs } from "../../lifecycle/damaged-jobs.js";
import { markAsCurrent } from "../../lifecycle/finish.js";
import { addRowOf, isFinished, stateOfFinished } from "../../lifecycle/finished-jobs.js";
import { holdsOf, rulesOf } from "../../lifecycle/holds.js";
import { parkedFlag, suspendedFlag } from "../../lifecycle/suspension.js";
import { inStartedWorkflow, markStartedWorkflow } from "../../lifecycle/workflow-jobs.js";
import { batchOfJob } from "../batches/index.js";
import { heldByBudget, overridesBudget, reservesFirst, scheduleReview } from "../budgets/holds.js";
import { releaseDependents, unmetDependencyIds } from "../dependencies/index.js";
import { isMissing } from "../dependencies/lookups.js";
import { hasOutput } from "../output/entries.js";
import { isSupersededRun } from "../schedules/schedule.js";
import { inSequence, memberOf, returnToPosition } from "../sequences/members.js";
import { usesSteps } from "../steps/tables.js";
import { returnKeys } from "../unique-keys/index.js";
import { type Copy, idsToLookUp, readCopy, restrictionsOf } from "./copies.js";
import { holdFor, releasedJobs, withOutdatedHold } from "./holds.js";
import { countReturnedChild, hasStoppedChildren, rejoinWorkflow } from "./workflows.js";

/** Has one row for a namespace, with the index of the latest entry that has brought jobs back to it. */
export const latestUndelete = defineTable({ kind: 62, owner: "namespace", numbers: ["index"] });

/** The flags that no feature derives from a job's request or its records. */
const copiedFlags =
  resumesAttempt | suspendedFlag | cancellingFlag | parkedFlag | usesSteps | hasOutput | reservesFirst;

const writtenOff = perCommand(writtenOffJobs);

const takenKeyNote = "Another job has taken one of the job's keys, and may repeat its work. Check that job.";
/** The records of finished children are in the archive, so the command cannot tell which of these cases applies. */
const stoppedChildrenNote =
  "Some of the job's children have ended or begun to roll back. A child that has run an undo cannot continue, so its step fails. The other children continue, but those that were running or have failed are held first.";

interface Outcome {
  jobId: string;
  state: string;
  notes: string[];
}

export function undeleteJobs(s: State, request: UndeleteJobsRequest) {
  s.tenant = tenantOf(s.tenant.namespace);
  const knownIndex = Number(request.knownIndex);
  const copies = request.copies.flatMap((bytes) => readCopy(bytes, s.level) ?? []);
  if (copies.length < request.copies.length) {
    const message = `A copy of a job is damaged, or comes from a newer version of Corvo. Run "corvo undelete" with the server's version.`;
    return refuse("INVALID_VALUE", message, { field: "copies" });
  }
  const refusal = requestRefusal(s, copies, knownIndex);
  if (refusal !== undefined) return refusal;
  latestUndelete.findOrAdd(s, s.tenant.namespace, "").index = s.appliedIndex;
  s.endedNow ??= new Map();
  const jobs: Outcome[] = [];
  for (const copy of copies) {
    if (isWorkSpent(s)) break;
    jobs.push(undeleteJob(s, copy, knownIndex === 0));
  }
  const released = [...releasedJobs(s)].map((seq) => liveJobRow(s, seq)).filter((row) => row !== -1);
  return {
    handled: jobs.length,
    jobs: [...jobs, ...released.map((row) => outcomeOf(s, row))],
    knownIndex: BigInt(knownIndex && s.appliedIndex),
  };
}

function requestRefusal(s: State, copies: Copy[], knownIndex: number): Refusal | undefined {
  const { namespace } = s.tenant;
  if (knownIndex !== 0 && knownIndex < (latestUndelete.find(s, namespace, "")?.index ?? 0)) {
    const message = `Another undelete has brought jobs back since the backup was read, and they may have run. Run "corvo undelete" again.`;
    return refuse("WRONG_STATE", message, { field: "known_index" });
  }
  // The rows of cleared jobs still have their IDs and their links to other jobs.
  if (s.garbage.rows > 0)
    return refuse("OVERLOADED", "The server is still removing the jobs of a cleared queue. Try again shortly.", {
      retryAfterMs: 100,
    });
  const isUnknown = (id: Uint8Array): boolean => {
    if (findJob(s, id, 0, id.length) !== notLive) return false;
    // If the leader found no record, another undelete can have added one since, which then has a mark.
    const hasNoRecord = s.command.fact(s.foundSeq)?.state === 0;
    return (hasNoRecord ? recordState(s, s.foundSeq, undefined, JobState.completed, 0, 0) : stateOfFinished(s)) < 0;
  };
  return copies.flatMap(idsToLookUp).some(isUnknown) ? staleLookup : memoryRefusal(s, namespace);
}

function undeleteJob(s: State, copy: Copy, isOutdated: boolean): Outcome {
  const { job, id: jobId } = copy;
  const { seq, createdMs, state } = job;
  const skipped = (note: string): Outcome => ({ jobId, state: "", notes: [note] });
  const obstacle = obstacleOf(s, copy);
  if (obstacle !== undefined) return skipped(obstacle);
  const queue = createQueue(s, job.buf, job.queueStart, job.queueEnd);
  if (isRefusal(queue)) return skipped(queue.message);
  const refusal = isFinished(state) || s.hooks.admitRetry.first(always, s, job, requestOf(copy), "undeleted", queue);
  if (isRefusal(refusal)) return skipped(refusal.message);

  const values = copy.values.map((value) => s.archive.appendValue(seq, queue, value));
  replaceReferences(s, copy.record, values);
  s.work.archivedBytes += copy.record.length + bytesOfValues(values);
  s.deleted.remove(seq);
  s.feed?.undeleted(seq);
  s.options.collector?.undeleted(seq);
  s.hash.mix(Hashed.undeleted, seq, state);
  s.events.add(EventType.undeleted, seq, createdMs, queue, s.logTimeMs);
  if (isFinished(state)) {
    const record = isOutdated && state !== JobState.completed ? withOutdatedHold(job) : copy.record;
    markAsCurrent(
      s,
      seq,
      queue,
      state,
      s.archive.append(seq, record, job.endedMs, s.servingMsAt(job.endedMs), queue, state, values),
    );
    s.endedNow!.set(seq, { state, createdMs, namespace: queue.namespace });
    const notes = returnKeys(s, job, queue, isOutdated) ? [] : [takenKeyNote];
    if (state === JobState.completed) releaseDependents(s, jobId);
    countReturnedChild(s, job, queue);
    return { jobId, state: jobStateNames[state], notes };
  }
  addUnfinished(s, copy, queue, isOutdated);
  runDeferred(s); // This can cancel a child whose parent is being cancelled.
  const row = liveJobRow(s, seq);
  return row === -1 ? { jobId, state: "cancelled", notes: [] } : outcomeOf(s, row);
}

/** Returns why a copy cannot come back under its ID. */
function obstacleOf(s: State, { job }: Copy): string | undefined {
  const { seq } = job;
  const owner = creationTimeOf(s, seq);
  if (owner === job.createdMs) return "The server still has the job.";
  if (owner !== undefined || seq > s.lastSeq || job.fence > s.lastFence)
    return "The job is not from this server's history, so its ID cannot be used here. Export and import it instead.";
  // An erasure overwrites all values under such a job's sequence number.
  if (writtenOff(s).has(seq))
    return "The job was deleted while its record was damaged, so its ID cannot be used again.";
  const queue = textOf(job.buf, job.queueStart, job.queueEnd);
  if (fullQueueName(s, s.tenant.namespace, queue) !== queue) return "The job belongs to another namespace.";
  if (!hasExpired(s, s.tenant, queue, job.state, job.endedMs, s.logTimeMs)) return undefined;
  return "The job finished longer ago than its queue's retention.";
}

/** Returns when the job that has this sequence number was created, if there is one in any namespace. */
function creationTimeOf(s: State, seq: number): number | undefined {
  const row = liveJobRow(s, seq);
  if (row !== -1) return s.jobs.createdMs(row);
  const fact = s.command.fact(seq);
  const { tenant } = s;
  s.tenant = serverTenant;
  const isArchived = fact?.state && visibleRecord(s, fact, fact.segment, fact.offset) !== 0;
  s.tenant = tenant;
  return isArchived ? fact.createdMs : s.endedNow!.get(seq)?.createdMs;
}

/** Reports whether retention would delete a job again if it came back. Times are in Unix milliseconds. */
export function hasExpired(s: State, tenant: Tenant, name: string, state: number, endedMs: number, nowMs: number) {
  if (!isFinished(state)) return false;
  const queue = findQueueNamed(s, tenant, name);
  return endedMs + (queue ? s.archive.keepMs(queue, state) : s.archive.defaults.keepMs[finishedIndex(state)]) < nowMs;
}

/** Returns a job's request for the hooks. It has only the unmet dependencies, because the others may have expired since. */
function requestOf({ job, unmetDependencies }: Copy): EnqueueRequestReader {
  const stored = job.buf.subarray(job.requestStart, job.requestEnd);
  const request = new EnqueueRequestReader().read(stored);
  if (request.dependsOnCount === 0) return request;
  const { dependsOn, ignoreMissingDependencies } = EnqueueRequestTag;
  const rest = replaceField(replaceField(stored, dependsOn, ""), ignoreMissingDependencies, "");
  const w = new Writer(stored.length);
  putRaw(w, rest, 0, rest.length);
  for (const id of unmetDependencies) putBytes(w, dependsOn, id);
  return request.read(w.view());
}

function addUnfinished(s: State, copy: Copy, queue: Queue, isOutdated: boolean): void {
  const { jobs } = s;
  const { job } = copy;
  const wasRunning = job.state === JobState.active;
  const row = addRowOf(s, job, queue, copy.values.length > 0, wasRunning ? { leaseLost: 1 } : {});
  jobs.setAttempt(row, job.attempt - Number(wasRunning));
  jobs.setFailedMs(row, job.failedMs);
  jobs.setDueMs(row, copy.dueMs);
  // A job that may have completed must not die by expiring, which would send webhooks and callbacks.
  jobs.setExpireMs(row, isOutdated && copy.expireMs > 0 ? -copy.expireMs : copy.expireMs);
  jobs.setSuspicion(row, copy.suspicion);
  s.hooks.revived.each(always, s, row, requestOf(copy), job, queue);
  jobs.setFlag(row, job.jobFlags & (wasRunning || isOutdated ? copiedFlags : copiedFlags | overridesBudget));
  if (job.jobFlags & inStartedWorkflow) markStartedWorkflow(s, row);
  if (jobs.hasFlag(row, inSequence)) returnToPosition(s, row, copy.sequencePosition);
  enter(s, row, queue, wasRunning ? JobState.pending : job.state);
  countJobMemory(s, row, 1);

  for (const hold of holdsOf(s, row)) rulesOf(s, hold).added?.(s, row, hold);
  if (jobs.hasFlag(row, heldByBudget)) scheduleReview(s);
  if (copy.queueSerial !== queue.serial && (copy.queueRestrictions & ~restrictionsOf(s, queue)) !== 0)
    holdFor(s, row, UndeleteCause.QUEUE_DELETED);
  const mode = jobs.hasFlag(row, inSequence) && memberOf(s, row).mode;
  if (mode === SequenceMode.REPLACE || mode === SequenceMode.CANCEL || isSupersededRun(s, row))
    holdFor(s, row, UndeleteCause.SUPERSEDED);
  if (unmetDependencyIds(s, row).some((id) => isMissing(s, id))) holdFor(s, row, UndeleteCause.MISSING_DEPENDENCY);
  if (isOutdated) {
    // The job may have made the reservation that a person had approved.
    updateFacts(s, row, { approvedNanos: 0 });
  }
  if (wasRunning || isOutdated) holdFor(s, row, isOutdated ? UndeleteCause.OUTDATED : UndeleteCause.RUNNING);
  if (jobs.hasFlag(row, usesSteps)) rejoinWorkflow(s, row, job);
}

function outcomeOf(s: State, row: number): Outcome {
  const notes = holdsOf(s, row).flatMap(({ kind, reason }) => (kind === HoldKind.UNDELETED ? reason : []));
  if (batchOfJob(s, row)?.completed)
    notes.push("The job's batch has completed without it, and will not run its callback again.");
  if (s.jobs.hasFlag(row, inSequence))
    notes.push("The job is back in its sequence, but comes after any jobs that have started in the meantime.");
  if (hasStoppedChildren(s, row)) notes.push(stoppedChildrenNote);
  if (s.jobs.expireMs(row) > 0 && s.jobs.expireMs(row) <= s.logTimeMs)
    notes.push("The job's expiry time has passed, so it dies at once. Retry it if it should still run.");
  return { jobId: s.jobId(row), state: jobStateNames[s.jobs.state(row)], notes };
}
