// The commands with which operators manage single jobs. Bulk operations run them for up to 60,000 jobs a second, so they
// read their requests in place.

import {
  ApproveJobRequestReader,
  CancelJobRequestReader,
  ChangeJobPriorityRequestReader,
  MoveJobRequestReader,
  RejectJobRequestReader,
  RetryJobRequestReader,
} from "@corvo/gen/corvo/v1/job_fast.js";
import { EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, quoted, type Refusal, refuse, Verb } from "@corvo/protocol";
import { type Command, respondWithStatus, staleLookup } from "../core/command.js";
import { changeDocument, edit, readFacts, updateFacts } from "../core/document.js";
import { rawCommand } from "../core/feature.js";
import { always } from "../core/hooks.js";
import { noteBytesMax } from "../core/limits.js";
import { assign, enter, leave, releaseHeld } from "../core/lists.js";
import { countJobMemory, replacePayload, replaceRequest } from "../core/memory.js";
import { attachRecords, detachRecords } from "../core/owned-records.js";
import {
  createQueue,
  findJob,
  liveJobRow,
  notFound,
  queueRefusal,
  tenantOfJob,
  tenantOfQueue,
} from "../core/resolve.js";
import type { State } from "../core/state.js";
import { cutText, noBytes, replaceField, textOf } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState, jobStateNames } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { referencesOfJob } from "../core/values.js";
import { expiryOf, priorityName, priorityOf } from "./enqueue.js";
import { addTombstone, announceEnd, cancelJob, finish, freeJob } from "./finish.js";
import {
  archivedJob,
  archivedState,
  isFinished,
  rearchive,
  revivalRefusal,
  revive,
  voidRecord,
} from "./finished-jobs.js";
import { interruptWorker, revokeLease } from "./leases.js";
import { countRun } from "./statistics.js";
import { askingFlag, endSuspension, isHeldForReview, stopAsking, suspend, suspendedFlag } from "./suspension.js";

export const jobCommands = [
  rawCommand(Verb.RETRY, retry),
  rawCommand(Verb.REQUEUE, requeue),
  rawCommand(Verb.CANCEL, cancel),
  rawCommand(Verb.HOLD, hold),
  rawCommand(Verb.APPROVE, approve),
  rawCommand(Verb.REJECT, reject),
  rawCommand(Verb.MOVE, move),
  rawCommand(Verb.CHANGE_PRIORITY, changePriority),
  rawCommand(Verb.DELETE, deleteJob),
];

/** All requests that name one job have its ID in field 1. */
const reader = new CancelJobRequestReader();

/** The job that an operator's command refers to. */
export interface TargetJob {
  /** The job's ID as the request has it. */
  readonly id: string;
  /** The job's row, which is negative if the job has finished or does not exist. */
  readonly row: number;
  /** A value of `JobState`, or 0 if the job does not exist. */
  readonly state: number;
}

/** Finds a command's job, either in memory or in the archive record that the leader attached to the command. */
export function findTargetJob(s: State, c: Command): TargetJob | Refusal {
  const { jobIdStart, jobIdEnd } = reader.read(c.buf, c.start, c.end);
  if (jobIdEnd === jobIdStart) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const id = textOf(c.buf, jobIdStart, jobIdEnd);
  const row = findJob(s, c.buf, jobIdStart, jobIdEnd);
  // The job may have been retried since the leader found it in the archive. The attached record is then ignored.
  if (row >= 0) return { id, row, state: s.jobs.state(row) };
  const state = row === notFound ? 0 : archivedState(s, c);
  return state < 0 ? staleLookup : { id, row, state };
}

/** Uses the request's note as the reason of the newest event. */
function explainEvent(s: State, c: Command): void {
  const { noteStart, noteEnd } = reader.read(c.buf, c.start, c.end);
  s.events.setReason(c.buf, noteStart, noteEnd);
}

export function jobNotFound(job: TargetJob): Refusal {
  return refuse("NOT_FOUND", `job "${job.id}" not found`);
}

function wrongState(message: string): Refusal {
  return refuse("WRONG_STATE", message);
}

/**
 * Returns the error of hold, approve and reject. Clients of Corvo 0.3 expect one text for a missing job and a wrong
 * state.
 */
function cannotBe(job: TargetJob, done: string): Refusal {
  const message = `job "${job.id}" not found or cannot be ${done} from current state`;
  return job.state === 0 ? refuse("NOT_FOUND", message) : wrongState(message);
}

const request = new EnqueueRequestReader();

/** Makes a waiting or active job pending immediately, without resetting its attempts. */
function bringForward(s: State, row: number): Queue {
  const { jobs } = s;
  const queue = leave(s, row);
  if (jobs.state(row) === JobState.active) {
    countRun(s, row, queue);
    revokeLease(s, row);
  }
  endSuspension(s, row);
  if (jobs.expireMs(row) > 0) jobs.setExpireMs(row, expiryOf(s.readRequest(row, request), s.logTimeMs));
  assign(s, row, 0);
  enter(s, row, queue, JobState.pending);
  return queue;
}

/**
 * Runs a job again, with a new expiry time. A finished job gets all its attempts back. A scheduled, retrying or active
 * job becomes pending immediately. Bulk operations skip active jobs, because a filter must not restart jobs that are
 * running normally.
 */
function retry(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  const { fromStep, fromStart } = retryOptions(c);
  if (row < 0 && isFinished(state)) {
    const refusal = revivalRefusal(s, "retried");
    if (refusal !== undefined) return refusal;
    const queue = revive(s, c);
    s.events.add(EventType.retried, archivedJob.seq, archivedJob.createdMs, queue, s.logTimeMs);
  } else if (fromStep !== "" || fromStart) {
    const message = `Job "${job.id}" is ${jobStateNames[state]}. Only a finished job can repeat its steps, so cancel it first. If it is a child job, that also fails its parent's step.`;
    return refuse("WRONG_STATE", message, { field: fromStart ? "from_start" : "from_step" });
  } else if (
    state === JobState.scheduled ||
    state === JobState.retrying ||
    (!c.inBulk && (state === JobState.active || s.jobs.hasFlag(row, askingFlag)))
  ) {
    s.emitJobEvent(EventType.retried, row, bringForward(s, row));
  } else return wrongState(`job "${job.id}" cannot be retried from state "${jobStateNames[state]}"`);
  if (s.needsResponse) respondWithStatus(s.out, "retried");
  return undefined;
}

const retryRequest = new RetryJobRequestReader();

/** Returns which steps a retry asks to repeat. Other commands have the defaults. */
export function retryOptions(c: Command): { fromStep: string; fromStart: boolean } {
  const r = retryRequest.read(c.buf, c.start, c.verb === Verb.RETRY ? c.end : c.start);
  return { fromStep: textOf(c.buf, r.fromStepStart, r.fromStepEnd), fromStart: r.fromStart };
}

/** Runs a dead job once more. Its attempts are not reset, so it is dead again after its next failure. */
function requeue(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row >= 0 || state !== JobState.dead)
    return wrongState(`job "${job.id}" cannot be requeued from state "${jobStateNames[state]}"`);
  const refusal = revivalRefusal(s, "requeued");
  if (refusal !== undefined) return refusal;
  const { attempt } = archivedJob;
  const queue = revive(s, c);
  const again = liveJobRow(s, archivedJob.seq);
  s.jobs.touch(again);
  s.jobs.setAttempt(again, attempt);
  s.hash.mix(Hashed.requeued, archivedJob.seq, attempt);
  s.events.add(EventType.requeued, archivedJob.seq, archivedJob.createdMs, queue, s.logTimeMs);
  if (s.needsResponse) respondWithStatus(s.out, "requeued");
  return undefined;
}

/** Reports whether an unfinished job can be cancelled. One that is held for review must usually be rejected instead. */
export function mayCancel(s: State, row: number): boolean {
  return !isHeldForReview(s, row) || s.hooks.mayCancelHeldJob.first(s.jobs.flags(row), s, row) === true;
}

function cancel(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0 || !mayCancel(s, row))
    return wrongState(`job "${job.id}" cannot be cancelled from state "${jobStateNames[state]}"`);
  cancelJob(s, row);
  explainEvent(s, c);
  if (s.needsResponse) respondWithStatus(s.out, state === JobState.active ? "cancelling" : "cancelled");
  return undefined;
}

/**
 * Holds a pending, active, scheduled or retrying job until it is approved or rejected. A delayed job keeps its due
 * time.
 */
function hold(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row } = job;
  if (row < 0 || isHeldForReview(s, row)) return cannotBe(job, "held");
  stopAsking(s, row);
  const waits = job.state === JobState.scheduled || job.state === JobState.retrying;
  if (job.state === JobState.active) revokeLease(s, row);
  const queue = leave(s, row);
  if (!waits) s.jobs.setDueMs(row, 0);
  assign(s, row, 0);
  updateFacts(s, row, { heldAtMs: s.logTimeMs });
  enter(s, row, queue, JobState.held);
  s.emitJobEvent(EventType.held, row, queue);
  explainEvent(s, c);
  if (s.needsResponse) respondWithStatus(s.out, "held");
  return undefined;
}

/**
 * Approves a held job, which then runs as soon as it is due. If a budget held the job, it runs once despite the budget.
 */
function approve(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row } = job;
  const r = approveRequest.read(c.buf, c.start, c.end);
  if (row < 0 || r.stepEnd > r.stepStart || !isHeldForReview(s, row)) return answer(s, c, job, r);
  const refusal = s.hooks.admitApproval.first(s.jobs.flags(row), s, row);
  if (refusal !== undefined) return refusal;
  clearHold(s, row);
  s.hooks.approved.each(s.jobs.flags(row), s, row);
  s.emitJobEvent(EventType.approved, row);
  explainEvent(s, c);
  endHold(s, row);
  if (s.needsResponse) respondWithStatus(s.out, jobStateNames[s.jobs.state(row)]);
  return undefined;
}

const approveRequest = new ApproveJobRequestReader();

type Decision = ApproveJobRequestReader | RejectJobRequestReader;

/**
 * Approves or rejects a question that a job has asked, and the job continues either way. A bulk operation answers only the
 * questions that hold their jobs, because its preview shows no others.
 */
function answer(s: State, c: Command, job: TargetJob, r: Decision): Refusal | undefined {
  const { row, state } = job;
  const step = textOf(r.buf, r.stepStart, r.stepEnd);
  const approved = c.verb === Verb.APPROVE;
  const flags = row < 0 || (c.inBulk && state !== JobState.held) ? 0 : s.jobs.flags(row);
  const answered = s.hooks.answer.first(flags, s, row, { step, approved, note: c.bulkNote ?? note(r) });
  if (isRefusal(answered)) return answered;
  if (answered) return s.needsResponse ? void respondWithStatus(s.out, jobStateNames[s.jobs.state(row)]) : undefined;
  if (step === "" || state === 0) return cannotBe(job, approved ? "approved" : "rejected");
  const message = `Job "${job.id}" has no open question in step ${quoted(step)}. The question has not been asked yet, was already answered, or has timed out.`;
  return refuse("WRONG_STATE", message, { field: "step" });
}

/** Lets a held job run, or lets it go on waiting if it is suspended. */
function endHold(s: State, row: number): void {
  if (s.jobs.hasFlag(row, suspendedFlag)) suspend(s, row);
  else releaseHeld(s, row);
}

export function clearHold(s: State, row: number): void {
  if (s.jobs.document(row) === 0) return;
  const change = edit.clear(noBytes);
  change.clearHold = true;
  s.jobs.touch(row);
  changeDocument(s, row, change);
}

const rejectRequest = new RejectJobRequestReader();

/** Rejects a held job, which makes it dead. With `revise`, the job instead goes back to its queue with new content. */
function reject(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row } = job;
  const r = rejectRequest.read(c.buf, c.start, c.end);
  if (row < 0 || r.stepEnd > r.stepStart || !isHeldForReview(s, row))
    return r.revise ? cannotBeRevised(job) : answer(s, c, job, r);
  if (r.revise) {
    const content = r.payloadJsonEnd + r.checkpointJsonEnd + r.noteEnd > 0;
    if (!content)
      return refuse("REQUIRED", "To send a job back for revision, include a new payload, a new checkpoint or a note.", {
        field: "revise",
      });
    const refusal = s.hooks.admitApproval.first(s.jobs.flags(row), s, row);
    if (refusal !== undefined) return refusal;
    revise(s, row, r);
  } else rejected(s, row, r);
  if (s.needsResponse) respondWithStatus(s.out, r.revise ? jobStateNames[s.jobs.state(row)] : "dead");
  return undefined;
}

function cannotBeRevised(job: TargetJob): Refusal {
  if (job.state === 0) return jobNotFound(job);
  if (job.state === JobState.held)
    return wrongState(
      `Job "${job.id}" is waiting for an answer, so it cannot be sent back for revision. Reject its question with a note instead.`,
    );
  return wrongState(`Job "${job.id}" is ${jobStateNames[job.state]}. Only a held job can be sent back for revision.`);
}

function rejected(s: State, row: number, r: RejectJobRequestReader): void {
  const seq = s.jobs.seq(row);
  const createdMs = s.jobs.createdMs(row);
  const change = edit.clear(r.buf);
  change.clearHold = true;
  if (r.noteEnd > r.noteStart) {
    const facts = (change.facts = readFacts(s, row));
    facts.revisionNote = note(r);
    facts.budgetHold = 0;
  }
  s.jobs.touch(row);
  s.jobs.setFailedMs(row, s.logTimeMs);
  const queue = finish(s, row, JobState.dead, change);
  s.events.add(EventType.rejected, seq, createdMs, queue, s.logTimeMs);
  s.events.setReason(r.buf, r.noteStart, r.noteEnd);
  s.events.add(EventType.dead, seq, createdMs, queue, s.logTimeMs);
}

/** Applies a revision to a held job, and gives the job all its attempts back. */
function revise(s: State, row: number, r: RejectJobRequestReader): void {
  const { jobs } = s;
  jobs.touch(row);
  const change = edit.clear(r.buf);
  change.clearHold = true;
  change.checkpointStart = r.checkpointJsonStart;
  change.checkpointEnd = r.checkpointJsonEnd;
  const facts = (change.facts = readFacts(s, row));
  facts.revisionNote = note(r);
  facts.revisions++;
  facts.budgetHold = 0;
  facts.attemptsBefore = jobs.attempt(row);
  changeDocument(s, row, change);
  if (r.payloadJsonEnd > r.payloadJsonStart)
    replacePayload(s, row, r.buf.subarray(r.payloadJsonStart, r.payloadJsonEnd));
  s.hooks.revised.each(jobs.flags(row), s, row);
  s.emitJobEvent(EventType.revised, row);
  s.events.setReason(r.buf, r.noteStart, r.noteEnd);
  endHold(s, row);
}

function note(r: Decision): Uint8Array {
  return r.buf.slice(r.noteStart, cutText(r.buf, r.noteStart, r.noteEnd, noteBytesMax));
}

const moveRequest = new MoveJobRequestReader();

/** Moves a job to the end of another queue. The job keeps its state, lease, times and unique key. */
function move(s: State, c: Command): Refusal | undefined {
  const r = moveRequest.read(c.buf, c.start, c.end);
  const job = queueRefusal(s, r.buf, r.queueStart, r.queueEnd) ?? findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (
    row >= 0 &&
    s.jobs.hasFlag(row, s.registry.linkFlags) &&
    tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd) !== tenantOfJob(s, row)
  )
    return wrongState(
      `Job "${job.id}" cannot move to another namespace, because a batch, chain, parent or dependency links it to other jobs. Choose a queue in the same namespace.`,
    );
  const notAdmitted =
    row < 0 ? undefined : s.hooks.admitMove.first(s.jobs.flags(row), s, row, c.buf.subarray(r.queueStart, r.queueEnd));
  if (notAdmitted !== undefined) return notAdmitted;
  const target = createQueue(s, c.buf, r.queueStart, r.queueEnd);
  if (isRefusal(target)) return target;
  if (row < 0) {
    rearchive(s, c, target);
    s.events.add(EventType.moved, archivedJob.seq, archivedJob.createdMs, target, s.logTimeMs);
  } else {
    const flags = s.jobs.flags(row);
    const from = leave(s, row);
    s.archive.moveValues(from, target, referencesOfJob(s, row));
    const records = from.namespace === target.namespace ? [] : detachRecords(s, row);
    countJobMemory(s, row, -1);
    s.hooks.moving.each(flags, s, row, target);
    enter(s, row, target, state);
    countJobMemory(s, row, 1);
    attachRecords(s, row, target.namespace, records);
    s.hooks.moved.each(flags, s, row, from, flags);
    s.emitJobEvent(EventType.moved, row, target);
  }
  if (s.needsResponse) respondWithStatus(s.out, "moved");
  return undefined;
}

const priorityRequest = new ChangeJobPriorityRequestReader();

/** Changes the priority of a pending or scheduled job. A pending job goes behind the other jobs of its new priority. */
function changePriority(s: State, c: Command): Refusal | undefined {
  const r = priorityRequest.read(c.buf, c.start, c.end);
  if (r.priorityEnd === r.priorityStart) return refuse("REQUIRED", "priority is required", { field: "priority" });
  const priority = priorityOf(c.buf, r.priorityStart, r.priorityEnd);
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0 || (state !== JobState.pending && state !== JobState.scheduled)) {
    return wrongState(
      `Job "${job.id}" is ${jobStateNames[state]}. You can only change the priority of a pending or scheduled job.`,
    );
  }
  const queue = leave(s, row);
  s.jobs.setPriority(row, priority);
  // The stored request changes too, so that the archive and later retries get the new priority.
  replaceRequest(
    s,
    row,
    replaceField(s.arena.view(s.jobs.request(row)), EnqueueRequestTag.priority, priorityName(priority)),
  );
  enter(s, row, queue, state);
  s.hash.mix(Hashed.priority, s.jobs.seq(row), priority);
  s.emitJobEvent(EventType.priorityChanged, row, queue);
  if (s.needsResponse) respondWithStatus(s.out, "changed");
  return undefined;
}

/** Deletes a job in any state. */
function deleteJob(s: State, c: Command): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0) {
    const { queue, values } = voidRecord(s, c);
    for (const value of values) s.archive.releaseValue(queue, value);
    s.hooks.finishedJobDeleted.each(always, s, archivedJob);
    addTombstone(s, archivedJob.seq);
    s.feed?.deleted(archivedJob.seq);
    s.events.add(EventType.deleted, archivedJob.seq, archivedJob.createdMs, queue, s.logTimeMs);
  } else {
    const seq = s.jobs.seq(row);
    announceEnd(s, row, 0, undefined);
    interruptWorker(s, row);
    s.events.add(EventType.deleted, seq, s.jobs.createdMs(row), leave(s, row), s.logTimeMs);
    addTombstone(s, seq);
    s.feed?.deleted(seq);
    s.hash.mix(Hashed.deleted, seq, state);
    freeJob(s, row);
  }
  if (s.needsResponse) respondWithStatus(s.out, "deleted");
  return undefined;
}
