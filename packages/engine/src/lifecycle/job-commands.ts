// The commands with which operators manage single jobs. Bulk operations run them too.

import { putText } from "@corvo/gen/corvo/fast/runtime.js";
import {
  CancelJobRequestReader,
  ChangeJobPriorityRequestReader,
  DeleteJobRequestReader,
  MoveJobRequestReader,
  RetryJobRequestReader,
  RetryJobResponseTag,
} from "@corvo/gen/corvo/v1/job_fast.js";
import { CancelCause, SeenJobSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import { type Command, respondWithStatus, runDeferred, staleLookup } from "../core/command.js";
import { updateFacts } from "../core/document.js";
import { rawCommand } from "../core/feature.js";
import { always } from "../core/hooks.js";
import { assign, enter, leave } from "../core/lists.js";
import { countJobMemory } from "../core/memory.js";
import { attachRecords, detachRecords } from "../core/owned-records.js";
import {
  createQueue,
  findJobById,
  liveJobRow,
  notFound,
  notLive,
  queueRefusal,
  tenantOfJob,
  tenantOfQueue,
} from "../core/resolve.js";
import type { State } from "../core/state.js";
import { decode, putJobIdField } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState, jobStateNames } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { referencesOfJob } from "../core/values.js";
import { mayAskToCancel, requestCancellation } from "./cancellation.js";
import { seenRefusal } from "./changed-jobs.js";
import { damagedJobRefusal, deleteLostJob } from "./damaged-jobs.js";
import { priorityOf } from "./enqueue.js";
import { addTombstone, announceEnd, freeJob } from "./finish.js";
import {
  archivedJob,
  archivedState,
  isFinished,
  moveFinishedJob,
  queueOfRecord,
  revivalRefusal,
  revive,
  voidRecord,
} from "./finished-jobs.js";
import { holdsOf, isHeldForReview } from "./holds.js";
import { queryFinishedJob, queryLiveJob } from "./queried-job.js";
import { countRun } from "./statistics.js";
import { revokeLease } from "./stopping.js";
import { endSuspension } from "./suspension.js";
import { reprioritize, restartExpiry } from "./waiting-jobs.js";
import { needsForce } from "./workflow-jobs.js";

export const jobCommands = [
  rawCommand(Verb.RETRY, retry),
  rawCommand(Verb.REQUEUE, requeue),
  rawCommand(Verb.CANCEL, cancel),
  rawCommand(Verb.MOVE, move),
  rawCommand(Verb.CHANGE_PRIORITY, changePriority),
  rawCommand(Verb.DELETE, deleteJob),
];

/** The job that an operator's command refers to. */
export interface TargetJob {
  /** The job's ID as the request has it. */
  readonly id: string;
  /** The job's row, which is negative if the job has finished or does not exist. */
  readonly row: number;
  /** A value of `JobState`, or 0 if the job does not exist. */
  readonly state: number;
  /** All requests that name one job have the same numbers for `job_id`, `if_state` and `note`. */
  readonly request: CancelJobRequestReader;
}

/** Finds a command's job, either in memory or in the archive record that the leader attached to the command. */
export function findTargetJob(s: State, c: Command): TargetJob | Refusal {
  const request = c.read(new CancelJobRequestReader());
  if (!request.hasJobId) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const id = request.jobId;
  const row = findJobById(s, request.jobIdBytes);
  // The job may have been retried since the leader found it in the archive. The attached record is then ignored.
  if (row === notLive && c.isDamaged) return damagedJobRefusal(s, c, id);
  const state = row >= 0 ? s.jobs.state(row) : row === notFound ? 0 : archivedState(s, c);
  return state < 0 ? staleLookup : { id, row, state, request };
}

/** The reader of a request that has the field `seen`. */
type SeenReader = RetryJobRequestReader | MoveJobRequestReader | DeleteJobRequestReader;

/** Works like `findTargetJob`, but fails if the job differs from the request's `seen`. */
function findSeenJob(s: State, c: Command, reader: SeenReader): TargetJob | Refusal {
  const job = findTargetJob(s, c);
  if (isRefusal(job) || job.state === 0 || s.level < 2) return job;
  const { hasSeen, seenBytes } = c.read<SeenReader>(reader);
  if (!hasSeen) return job;
  const current =
    job.row < 0 ? queryFinishedJob(s, s.tenant, queueOfRecord(s), archivedJob) : queryLiveJob(s, s.tenant, job.row);
  return seenRefusal(decode(SeenJobSchema, seenBytes), current) ?? job;
}

/**
 * Works like `findTargetJob`, for a request with `if_state`. `done` names the action in the error, as in "held". Pass
 * `reader` if the request also has `seen`.
 */
export function findExpectedJob(s: State, c: Command, done: string, reader?: SeenReader): TargetJob | Refusal {
  const job = reader ? findSeenJob(s, c, reader) : findTargetJob(s, c);
  if (isRefusal(job) || job.state === 0) return job;
  const expected = job.request.ifState;
  if (expected.length === 0 || expected.includes(jobStateNames[job.state])) return job;
  const message = `Job "${job.id}" was not ${done}, because it is ${jobStateNames[job.state]} instead of ${expected.join(" or ")}.`;
  return refuse("WRONG_STATE", message, { field: "if_state" });
}

export function jobNotFound(job: TargetJob): Refusal {
  return refuse("NOT_FOUND", `job "${job.id}" not found`);
}

function wrongState(message: string): Refusal {
  return refuse("WRONG_STATE", message);
}

/** Makes a waiting or active job pending immediately, without resetting its attempts. */
function bringForward(s: State, row: number): Queue {
  const { jobs } = s;
  revokeLease(s, row, StopCause.RETRIED);
  const queue = leave(s, row);
  if (jobs.state(row) === JobState.active) countRun(s, row, queue);
  endSuspension(s, row);
  restartExpiry(s, row, s.logTimeMs);
  assign(s, row, 0);
  enter(s, row, queue, JobState.pending);
  return queue;
}

/**
 * Runs a job again, with a new expiry time. A finished job gets all its attempts back. A scheduled or retrying job
 * becomes pending immediately. So does an active job, but only if `if_state` names that state, and it starts again
 * only when its lease has ended.
 */
function retry(s: State, c: Command): Refusal | undefined {
  const job = findExpectedJob(s, c, "retried", new RetryJobRequestReader());
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  const { asNew, skipUndo, fromStep } = c.read(new RetryJobRequestReader());
  const handled = s.hooks.handleRetry.first(always, s, row, { asNew, skipUndo, fromStep });
  if (isRefusal(handled)) return handled;
  let seq = handled?.seq ?? 0;
  if (handled === undefined && row < 0 && isFinished(state)) {
    const refusal = revivalRefusal(s, "retried");
    if (refusal !== undefined) return refusal;
    seq = s.jobs.seq(revive(s, c, EventType.retried));
  } else if (handled === undefined) {
    const isEarly =
      state === JobState.scheduled ||
      state === JobState.retrying ||
      state === JobState.waiting ||
      (state === JobState.active && job.request.ifState.includes("active")) ||
      (state === JobState.held && !c.inBulk && !isHeldForReview(s, row));
    if (!isEarly) return wrongState(`job "${job.id}" cannot be retried from state "${jobStateNames[state]}"`);
    s.emitJobEvent(EventType.retried, row, bringForward(s, row));
  }
  if (seq !== 0 && !c.inBulk) runDeferred(s); // That adds the holds that the response reports.
  if (!s.needsResponse) return undefined;
  respondWithStatus(s.out, "retried");
  const running = liveJobRow(s, seq);
  const hold = running === -1 ? undefined : holdsOf(s, running).at(0);
  if (hold !== undefined) putText(s.out, RetryJobResponseTag.holdReason, hold.reason || "no reason was given");
  if (asNew) putJobIdField(s.out, RetryJobResponseTag.newJobId, handled!.createdMs, seq);
  return undefined;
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
  const again = revive(s, c, EventType.requeued);
  s.jobs.touch(again);
  s.jobs.setAttempt(again, attempt);
  s.hash.mix(Hashed.requeued, archivedJob.seq, attempt);
  if (s.needsResponse) respondWithStatus(s.out, "requeued");
  return undefined;
}

function cancel(s: State, c: Command): Refusal | undefined {
  const job = findExpectedJob(s, c, "cancelled");
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  const { force, undoAnyway, noteBytes } = job.request;
  if (row < 0 || !mayAskToCancel(s, row))
    return wrongState(`job "${job.id}" cannot be cancelled from state "${jobStateNames[state]}"`);
  const { lastSeq } = s.events;
  const refusal = requestCancellation(s, row, { cause: CancelCause.REQUEST, force, undoAnyway });
  if (refusal !== undefined) return refusal;
  if (s.events.lastSeq !== lastSeq) s.events.setReason(noteBytes);
  const isOver = state !== JobState.active && s.jobs.state(row) === 0;
  if (s.needsResponse) respondWithStatus(s.out, isOver ? "cancelled" : "cancelling");
  return undefined;
}

/** Moves a job to the end of another queue. The job keeps its state, lease, times and unique key. */
function move(s: State, c: Command): Refusal | undefined {
  const name = c.read(new MoveJobRequestReader()).queueBytes;
  const job = queueRefusal(s, name) ?? findSeenJob(s, c, new MoveJobRequestReader());
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row >= 0 && s.jobs.hasFlag(row, s.registry.linkFlags) && tenantOfQueue(s, name) !== tenantOfJob(s, row))
    return wrongState(
      `Job "${job.id}" cannot move to another namespace, because a batch, chain, parent or dependency links it to other jobs. Choose a queue in the same namespace.`,
    );
  if (row < 0 && needsForce(s, archivedJob))
    return wrongState(
      `Job "${job.id}" cannot move, because it is ${jobStateNames[state]} and its workflow may resume it. Retry the workflow or let it finish, and then move the job.`,
    );
  const notAdmitted = row < 0 ? undefined : s.hooks.admitMove.first(s.jobs.flags(row), s, row, name);
  if (notAdmitted !== undefined) return notAdmitted;
  const target = createQueue(s, name);
  if (isRefusal(target)) return target;
  if (row < 0) {
    moveFinishedJob(s, c, target);
    s.events.add(EventType.moved, archivedJob.seq, archivedJob.createdMs, target, s.logTimeMs);
  } else moveUnfinishedJob(s, row, target);
  if (s.needsResponse) respondWithStatus(s.out, "moved");
  return undefined;
}

/** Moves the job in a row, after the hook `admitMove` has allowed it. */
export function moveUnfinishedJob(s: State, row: number, target: Queue): void {
  if (s.level >= 2) updateFacts(s, row, { movedIndex: s.appliedIndex });
  const [flags, state] = [s.jobs.flags(row), s.jobs.state(row)];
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

/** Unlike `ChangeJob`, this also changes the priority of a job that has started and is waiting again. */
function changePriority(s: State, c: Command): Refusal | undefined {
  const r = c.read(new ChangeJobPriorityRequestReader());
  if (!r.hasPriority) return refuse("REQUIRED", "priority is required", { field: "priority" });
  const priority = priorityOf(r);
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0 || (state !== JobState.pending && state !== JobState.scheduled && state !== JobState.waiting)) {
    return wrongState(
      `Job "${job.id}" is ${jobStateNames[state]}. You can only change the priority of a pending or scheduled job.`,
    );
  }
  reprioritize(s, row, priority);
  if (s.needsResponse) respondWithStatus(s.out, "changed");
  return undefined;
}

/** Deletes a job in any state. */
function deleteJob(s: State, c: Command): Refusal | undefined {
  const job = findExpectedJob(s, c, "deleted", new DeleteJobRequestReader());
  if (isRefusal(job)) {
    if (job.reason !== "DATA_LOST") return job;
    const { ifStateCount, hasSeen } = c.read(new DeleteJobRequestReader());
    const refusal = ifStateCount > 0 || hasSeen ? job : deleteLostJob(s, c);
    if (refusal === undefined && s.needsResponse) respondWithStatus(s.out, "deleted");
    return refusal;
  }
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (needsForce(s, row < 0 ? archivedJob : row) && !c.read(new DeleteJobRequestReader()).force) {
    const message = `Job "${job.id}" is part of an unfinished workflow. Cancel the workflow so that it rolls back, or delete the job with "force" (corvo job delete --force), which runs none of its undos.`;
    return refuse("WRONG_STATE", message, { field: "force" });
  }
  if (row < 0) {
    const { queue, values } = voidRecord(s, c);
    for (const value of values) s.archive.releaseValue(queue, value);
    s.hooks.finishedJobDeleted.each(always, s, archivedJob);
    addTombstone(s, archivedJob.seq);
    s.feed?.deleted(archivedJob.seq);
    s.events.add(EventType.deleted, archivedJob.seq, archivedJob.createdMs, queue, s.logTimeMs);
  } else deleteUnfinishedJob(s, row);
  if (s.needsResponse) respondWithStatus(s.out, "deleted");
  return undefined;
}

/** Deletes the job in a row, without asking whether a workflow needs it. */
export function deleteUnfinishedJob(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  const state = s.jobs.state(row);
  s.hooks.deleting.each(always, s, [row]);
  revokeLease(s, row, StopCause.DELETED);
  announceEnd(s, row, 0, undefined);
  s.events.add(EventType.deleted, seq, s.jobs.createdMs(row), leave(s, row), s.logTimeMs);
  addTombstone(s, seq);
  s.feed?.deleted(seq);
  s.hash.mix(Hashed.deleted, seq, state);
  freeJob(s, row);
}
