// Adds the copies of deleted jobs under their old IDs. A finished job gets a new record in the archive. An unfinished job
// takes the same hooks as a retried one, but keeps its attempts, its times and its holds, and is held for approval.

import { putBytes, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { UndeleteJobsRequest } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { isWorkSpent, runDeferred, staleLookup } from "../../core/command.js";
import { updateFacts } from "../../core/document.js";
import { perCommand } from "../../core/feature.js";
import { always } from "../../core/hooks.js";
import { enter } from "../../core/lists.js";
import { memoryRefusal } from "../../core/memory.js";
import {
  createQueue,
  findJobById,
  findQueueNamed,
  fullQueueName,
  liveJobRow,
  notLive,
  recordState,
  visibleRecord,
} from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { replaceField } from "../../core/tables/bytes.js";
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
import { addRowOf, appendAgain, isFinished, stateOfFinished } from "../../lifecycle/finished-jobs.js";
import { addHold, holdsOf, rulesOf } from "../../lifecycle/holds.js";
import { parkedFlag, suspendedFlag } from "../../lifecycle/suspension.js";
import { inStartedWorkflow, markStartedWorkflow } from "../../lifecycle/workflow-jobs.js";
import { batchOfJob } from "../batches/index.js";
import { heldByBudget, reservesFirst, scheduleReview } from "../budgets/holds.js";
import { releaseDependents } from "../dependencies/release.js";
import { hasOutput } from "../output/entries.js";
import { inSequence, returnToPosition } from "../sequences/members.js";
import { usesSteps } from "../steps/tables.js";
import { returnKeys } from "../unique-keys/index.js";
import { type Copy, idsToLookUp, readCopy } from "./copies.js";
import { undeleteHold } from "./hold.js";
import { rejoinWorkflow } from "./workflows.js";

/** The flags that no feature derives from a job's request or its records. */
const copiedFlags =
  resumesAttempt | suspendedFlag | cancellingFlag | parkedFlag | usesSteps | hasOutput | reservesFirst;

const writtenOff = perCommand(writtenOffJobs);

const takenKeyNote = "Another job has taken one of the job's keys, and may repeat its work. Check that job.";
const completedBatchNote = "The job's batch has completed without it, and will not run its callback again.";

interface Outcome {
  jobId: string;
  state: string;
  notes: string[];
}

export function undeleteJobs(s: State, request: UndeleteJobsRequest) {
  s.tenant = tenantOf(s.tenant.namespace);
  const copies = request.copies.flatMap((bytes) => readCopy(bytes, s.level) ?? []);
  if (copies.length < request.copies.length) {
    const message = `A copy of a job is damaged, or comes from a newer version of Corvo. Run "corvo undelete" with the server's version.`;
    return refuse("INVALID_VALUE", message, { field: "copies" });
  }
  const refusal = requestRefusal(s, copies);
  if (refusal !== undefined) return refusal;
  s.endedNow ??= new Map();
  const jobs: Outcome[] = [];
  while (jobs.length < copies.length && !isWorkSpent(s)) {
    const workflow = [copies[jobs.length]];
    while (copies[jobs.length + workflow.length]?.workflowJobs === 0)
      workflow.push(copies[jobs.length + workflow.length]);
    jobs.push(...undeleteWorkflow(s, workflow));
  }
  return { handled: jobs.length, jobs };
}

function requestRefusal(s: State, copies: Copy[]): Refusal | undefined {
  // The rows of cleared jobs still have their IDs and their links to other jobs.
  if (s.garbage.rows > 0)
    return refuse("OVERLOADED", "The server is still removing the jobs of a cleared queue. Try again shortly.", {
      retryAfterMs: 100,
    });
  const isUnknown = (id: Uint8Array): boolean => {
    if (findJobById(s, id) !== notLive) return false;
    // If the leader found no record, another undelete can have added one since, which then has a mark.
    const hasNoRecord = s.command.fact(s.foundSeq)?.state === 0;
    return (hasNoRecord ? recordState(s, s.foundSeq, undefined, JobState.completed, 0, 0) : stateOfFinished(s)) < 0;
  };
  return copies.flatMap(idsToLookUp).some(isUnknown) ? staleLookup : memoryRefusal(s, s.tenant.namespace);
}

/** Brings back all of these jobs, or none. */
function undeleteWorkflow(s: State, copies: Copy[]): Outcome[] {
  const queues: Queue[] = [];
  for (const copy of copies) {
    const queue = (copy === copies[0] && missingRelative(copies)) || obstacleOf(s, copy) || admit(s, copy);
    if (typeof queue !== "string") {
      queues.push(queue);
      continue;
    }
    const noteOfOthers = `A workflow comes back only as a whole, and its job ${copy.id} cannot come back.`;
    return copies.map((one) => ({ jobId: one.id, state: "", notes: [one === copy ? queue : noteOfOthers] }));
  }
  const outcomes = copies.map((copy, i) => undeleteJob(s, copy, queues[i]));
  for (const { job } of copies) if (!isFinished(job.state)) rejoinWorkflow(s, liveJobRow(s, job.seq));
  runDeferred(s);
  return outcomes;
}

/** Returns why these copies are only a part of a workflow. */
function missingRelative(copies: Copy[]): string | undefined {
  const [{ job, workflowJobs }] = copies;
  if (workflowJobs !== copies.length) return "A workflow comes back only as a whole, and some of its jobs are missing.";
  const { hasParentStep, detached } = job.document;
  if (isFinished(job.state) || !hasParentStep || detached) return undefined;
  const { parentId } = requestOf(copies[0]);
  return `A workflow comes back only as a whole, and its job ${parentId} was deleted or had ended earlier.`;
}

/** Returns the queue to which a job returns, or why the queue does not accept it. */
function admit(s: State, copy: Copy): Queue | string {
  const { job } = copy;
  const queue = createQueue(s, job.queueBytes);
  if (isRefusal(queue)) return queue.message;
  const refusal =
    isFinished(job.state) || s.hooks.admitRetry.first(always, s, job, requestOf(copy), "undeleted", queue);
  return isRefusal(refusal) ? refusal.message : queue;
}

function undeleteJob(s: State, copy: Copy, queue: Queue): Outcome {
  const { job, id: jobId } = copy;
  const { seq, createdMs, state } = job;
  const values = copy.values.map((value) => s.archive.appendValue(seq, queue, value));
  replaceReferences(s, copy.record, values);
  s.work.archivedBytes += copy.record.length + bytesOfValues(values);
  s.deleted.remove(seq);
  s.feed?.undeleted(seq);
  s.options.collector?.undeleted(seq);
  s.hash.mix(Hashed.undeleted, seq, state);
  s.events.add(EventType.undeleted, seq, createdMs, queue, s.logTimeMs);
  if (!isFinished(state)) {
    const row = addUnfinished(s, copy, queue);
    return { jobId, state: "held", notes: batchOfJob(s, row)?.completed ? [completedBatchNote] : [] };
  }
  markAsCurrent(s, seq, queue, state, appendAgain(s, copy.record, queue, values, s.servingMsAt(job.endedMs)));
  s.endedNow!.set(seq, { state, createdMs, namespace: queue.namespace });
  const notes = returnKeys(s, job, queue) ? [] : [takenKeyNote];
  if (state === JobState.completed) releaseDependents(s, jobId);
  return { jobId, state: jobStateNames[state], notes };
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
  const queue = job.queueName;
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
  const { request } = job;
  if (request.dependsOnCount === 0) return request;
  const { dependsOn, ignoreMissingDependencies } = EnqueueRequestTag;
  const rest = replaceField(replaceField(request.encoded, dependsOn, ""), ignoreMissingDependencies, "");
  const w = new Writer(request.encodedLength);
  putRaw(w, rest);
  for (const id of unmetDependencies) putBytes(w, dependsOn, id);
  return new EnqueueRequestReader().read(w.view());
}

function addUnfinished(s: State, copy: Copy, queue: Queue): number {
  const { jobs } = s;
  const { job } = copy;
  const wasRunning = job.state === JobState.active;
  const row = addRowOf(s, job, queue, copy.values.length > 0, wasRunning ? { leaseLost: 1 } : {});
  jobs.setAttempt(row, job.attempt - Number(wasRunning));
  jobs.setFailedMs(row, job.failedMs);
  jobs.setDueMs(row, copy.dueMs);
  // A job that may have completed must not die by expiring, which would send webhooks and callbacks.
  jobs.setExpireMs(row, copy.expireMs > 0 ? -copy.expireMs : copy.expireMs);
  jobs.setSuspicion(row, copy.suspicion);
  s.hooks.revived.each(always, s, row, requestOf(copy), job, queue);
  jobs.setFlag(row, job.jobFlags & copiedFlags);
  if (job.jobFlags & inStartedWorkflow) markStartedWorkflow(s, row);
  if (jobs.hasFlag(row, inSequence)) returnToPosition(s, row, copy.sequencePosition);
  enter(s, row, queue, wasRunning ? JobState.pending : job.state);

  for (const hold of holdsOf(s, row)) rulesOf(s, hold).added?.(s, row, hold);
  if (jobs.hasFlag(row, heldByBudget)) scheduleReview(s);
  // The job may have made the reservation that a person had approved.
  updateFacts(s, row, { approvedNanos: 0 });
  // This emits no event, because a webhook for `held` would otherwise ask for thousands of reviews at once.
  if (!holdsOf(s, row).some(({ kind }) => kind === undeleteHold.kind)) addHold(s, row, undeleteHold);
  return row;
}
