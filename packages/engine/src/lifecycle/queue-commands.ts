// The commands that pause, resume, clear and delete queues. Resuming, clearing or deleting a queue that does not exist
// succeeds and does not create it.

import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { isRefusal, quoted, type Refusal, refuse } from "@corvo/protocol";
import { runDeferred } from "../core/command.js";
import { command } from "../core/feature.js";
import { always } from "../core/hooks.js";
import { sweepJobsMax } from "../core/limits.js";
import { rowsInList } from "../core/lists.js";
import { existingQueue, findQueueNamed, getOrCreateQueue, liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { encodeUtf8 } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState } from "../core/tables/job-table.js";
import { listsPerQueue, type Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { Tenant } from "../core/tenant.js";
import { clear } from "./clear.js";
import { isNewInQueue, moreThanCounted, readToken, tokenOf } from "./counted-jobs.js";
import { clearActiveSuspects } from "./crash-isolation.js";
import { addTombstone, announceEnd, freeJob } from "./finish.js";
import { interruptWorker } from "./leases.js";
import { notePause, noteResume, pausableQueue, pauseIdOf } from "./pauses.js";
import { queueRecord } from "./read-queues.js";
import { neededRecords } from "./retention.js";
import { workflowJobsIn } from "./workflow-jobs.js";

const { method } = QueueService;

export const queueCommands = [
  command(method.pauseQueue, (s, { name, note }) => {
    const queue = getOrCreateQueue(s, name);
    if (isRefusal(queue)) return queue;
    const wasPaused = queue.paused;
    pauseQueue(s, queue, note);
    return { status: "paused", pauseId: wasPaused ? undefined : pauseIdOf(s, pausableQueue(queue)) };
  }),
  command(method.drainQueue, (s, { name }) => {
    const queue = getOrCreateQueue(s, name);
    if (isRefusal(queue)) return queue;
    pauseQueue(s, queue, "", EventType.queueDrained);
    return { status: "draining" };
  }),
  command(method.resumeQueue, (s, { name, pauseId }) => {
    const refusal = resumeRefusal(s, name) ?? changeIfExists(s, name, (_, queue) => resume(s, queue, pauseId));
    return refusal ?? { status: "resumed" };
  }),
  command(method.clearQueue, (s, request) => {
    const queue = existingQueue(s, request.name);
    const counts = isRefusal(queue) ? queue : clear(s, queue ? [queue] : [], request);
    return isRefusal(counts) ? counts : { status: "cleared", ...counts };
  }),
  command(method.destroyQueue, (s, { name, token }) => {
    const refusal = changeIfExists(s, name, (_, queue) => growthRefusal(s, queue, token) ?? destroy(s, [queue]));
    return refusal ?? { status: "deleted" };
  }),
];

function changeIfExists(
  s: State,
  name: string,
  change: (s: State, queue: Queue) => Refusal | undefined,
): Refusal | undefined {
  const queue = existingQueue(s, name);
  if (isRefusal(queue)) return queue;
  return queue && change(s, queue);
}

/**
 * Stops leases from a queue. Running jobs continue, and new jobs can still be added.
 *
 * @public The example feature in CONTRIBUTING.md calls this function.
 */
export function pauseQueue(s: State, queue: Queue, note: string, event: number = EventType.queuePaused): void {
  s.touchQueue(queue);
  queue.paused = true;
  notePause(s, pausableQueue(queue), note);
  s.hash.mix(Hashed.paused, queue.serial, 1);
  s.emitQueueEvent(event, queue);
  queue.pauseSeq = s.events.lastSeq;
  s.events.setReason(encodeUtf8(note));
}

function resumeRefusal(s: State, name: string): Refusal | undefined {
  const pattern = findQueueNamed(s, s.tenant, name)?.pausedBy?.pattern;
  if (pattern === undefined) return undefined;
  const message = `Queue ${quoted(name)} cannot be resumed while the pattern ${quoted(pattern)} is paused. Resume that pattern first.`;
  return refuse("WRONG_STATE", message, { field: "name" });
}

function resume(s: State, queue: Queue, pauseId: string): Refusal | undefined {
  const refusal = noteResume(s, pausableQueue(queue), pauseId);
  if (refusal !== undefined) return refusal;
  queue.paused = false;
  s.hash.mix(Hashed.paused, queue.serial, 0);
  if (queue.pending > 0) s.wake(queue);
  s.emitQueueEvent(EventType.queueResumed, queue);
  return undefined;
}

/** Counts the jobs that the deletion of a queue would delete. */
export function previewDestroy(s: State, tenant: Tenant, name: string) {
  const queue = findQueueNamed(s, tenant, name);
  const wouldDelete = queue ? queueRecord(s, tenant, queue).enqueued : 0;
  return { wouldDelete, token: tokenOf(s, wouldDelete) };
}

function growthRefusal(s: State, queue: Queue, token: string): Refusal | undefined {
  const counted = readToken(token);
  if (counted === undefined) return undefined;
  if (queueRecord(s, s.tenant, queue).enqueued > counted.jobs) return moreThanCounted(counted);
  for (let list = 0; list < listsPerQueue; list++)
    for (const row of rowsInList(s, queue, list)) if (isNewInQueue(s, row, counted)) return moreThanCounted(counted);
  return undefined;
}

/** Deletes queues with their settings and all their jobs, unless one of those is part of an unfinished workflow. */
export function destroy(s: State, queues: readonly Queue[]): Refusal | undefined {
  const owners = neededRecords(s).flatMap(({ queue, ownerSeq }) =>
    ownerSeq && queues.includes(queue!) ? ownerSeq : [],
  );
  const rows = [...workflowJobsIn(s, queues), ...owners.map((seq) => liveJobRow(s, seq))];
  if (rows.length > 0) {
    const oldest = rows.reduce((a, b) => (s.jobs.seq(a) < s.jobs.seq(b) ? a : b));
    const message = `No queue was deleted, because that would delete parts of unfinished workflows, such as that of job "${s.jobId(oldest)}". Cancel the workflows, or delete their jobs with "force" (corvo bulk delete --force).`;
    return refuse("WRONG_STATE", message);
  }
  for (const queue of queues) destroyQueue(s, queue);
  return undefined;
}

function destroyQueue(s: State, queue: Queue): void {
  for (let list = 0; list < listsPerQueue; list++) s.hooks.deleting.each(always, s, rowsInList(s, queue, list));
  s.hooks.queueDestroyed.each(always, s, queue);
  clearActiveSuspects(s, queue);
  for (let list = 0; list < listsPerQueue; list++) s.garbage.unhook(queue, list);
  s.queues.destroy(queue);
  if (queue.finishedBytes > 0) s.archive.noteDeletion(s.logTimeMs);
  s.archive.removeCohorts(queue);
  s.emitQueueEvent(EventType.queueDeleted, queue);
  s.feed?.destroyed(queue);
  s.garbage.dying.push({ queue, after: s.garbage.unhooked });
  s.hash.mix(Hashed.destroyed, queue.serial, 0);
}

/** A job can own thousands of records. Freeing this many of them counts as freeing another job. */
const recordsOfSweptJob = 32;

/** Frees some jobs of cleared and deleted queues. */
export function sweepGarbage(s: State): void {
  if (s.garbage.isEmpty) return;
  const { jobs } = s;
  s.garbage.sweep(jobs, s.queues, sweepJobsMax, (row) => {
    const recordsBefore = s.entities.used;
    announceEnd(s, row, 0, undefined);
    interruptWorker(s, row);
    const state = jobs.state(row);
    if (state === JobState.active) s.leases.remove(row);
    else if (state === JobState.retrying || state === JobState.scheduled) s.due.remove(row);
    if (jobs.expireMs(row) !== 0) s.expiries.remove(row);
    // The search index deletes the rows that it knows with their queue. A row that has changed since needs its own deletion.
    if (s.feed?.isChanged(row)) s.feed.deleted(jobs.seq(row));
    addTombstone(s, jobs.seq(row));
    freeJob(s, row);
    return Math.floor(Math.max(0, recordsBefore - s.entities.used) / recordsOfSweptJob);
  });
  s.deferred.sort((a, b) => (a.rank ?? 0) - (b.rank ?? 0));
  runDeferred(s);
  s.hooks.afterCommand.each(always, s);
}
