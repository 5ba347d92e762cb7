import { beginMessage, endMessage, putBool, putBytes, putRange, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobTag } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { archiveIterations, dropIterations } from "../agent/iterations.js";
import { onJobEnded } from "../batch/ended.js";
import { awaitedEnded } from "../schedule/schedule.js";
import { putNumber } from "../state/command.js";
import { type DocumentEdit, writeDocument } from "../state/document.js";
import { dropBudgetHold } from "../state/drop-budget-hold.js";
import { countJobMemory } from "../state/job-memory.js";
import { assign, leave } from "../state/lists.js";
import { takeLease } from "../state/stale-fence.js";
import type { State } from "../state/state.js";
import { countEnded } from "../state/statistics.js";
import { MarkKind } from "../tables/archive-marks.js";
import { EventType } from "../tables/events.js";
import { type FinishedState, JobFlag, JobState } from "../tables/job-table.js";
import type { Queue } from "../tables/queues.js";
import { Hashed } from "../tables/rolling-hash.js";
import { releaseKey } from "../unique-key.js";
import { callBack } from "../webhook/callbacks.js";

const w = new Writer(64 * 1024);
/** Names of finished states in counters. */
export const countedAs = {
  [JobState.completed]: "completed",
  [JobState.dead]: "dead",
  [JobState.cancelled]: "cancelled",
} as const;

/** Cancels a live job for another caller than its worker, which learns of it with its next heartbeat. */
export function cancelJob(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  const createdMs = s.jobs.createdMs(row);
  if (s.jobs.state(row) === JobState.active) takeLease(s, row);
  s.events.add(EventType.cancelled, seq, createdMs, finish(s, row, JobState.cancelled, undefined), s.logTimeMs);
}

/**
 * Ends a live job: moves all its data to the archive and frees its row. `change`: the document changes of the ending
 * verb.
 */
export function finish(s: State, row: number, state: FinishedState, change: DocumentEdit | undefined): Queue {
  const { jobs } = s;
  const replaced = onJobEnded(s, row, state, change);
  const queue = leave(s, row);
  countEnded(s, row, queue, state);
  const seq = jobs.seq(row);
  w.reset();
  putJob(w, s, row, state, queue.nameBytes, change);
  putNumber(w, ArchivedJobTag.endedIndex, s.appliedIndex);
  if (replaced) putBool(w, ArchivedJobTag.replacedInBatch, true);
  if ((jobs.flags(row) & JobFlag.agent) !== 0) archiveIterations(s, row, w);
  const place = s.archive.append(seq, w.view(), s.logTimeMs, queue.serial, countedAs[state]);
  s.memo.archivedBytes += w.pos;
  queue.countFinished(state, 1);
  if (jobs.revived(row)) s.marks.set(seq, MarkKind.moved, place.segment, place.offset);
  s.hash.mix(state, seq, s.logTimeMs);
  s.hash.mix(Hashed.archived, place.segment, place.offset);
  if (jobs.hasCallback(row)) callBack(s, row, state, queue, place);
  forget(s, row);
  return queue;
}

/** Writes the data of a live job as an ArchivedJob. */
function putJob(
  w: Writer,
  s: State,
  row: number,
  state: number,
  queue: Uint8Array,
  change: DocumentEdit | undefined,
): void {
  const { jobs, arena } = s;
  putNumber(w, ArchivedJobTag.seq, jobs.seq(row));
  putNumber(w, ArchivedJobTag.createdMs, jobs.createdMs(row));
  putNumber(w, ArchivedJobTag.state, state);
  putBytes(w, ArchivedJobTag.queue, queue);
  const request = jobs.request(row);
  const start = arena.start(request);
  putRange(w, ArchivedJobTag.request, arena.memory(request), start, start + arena.length(request));
  if (jobs.document(row) !== 0 || change?.any) {
    const at = beginMessage(w, ArchivedJobTag.document);
    writeDocument(w, s, row, change);
    endMessage(w, at);
  }
  if (jobs.attempt(row) !== 0) putNumber(w, ArchivedJobTag.attempt, jobs.attempt(row));
  if (jobs.startedMs(row) !== 0) putNumber(w, ArchivedJobTag.startedMs, jobs.startedMs(row));
  putNumber(w, ArchivedJobTag.endedMs, s.logTimeMs);
  if (jobs.failedMs(row) !== 0) putNumber(w, ArchivedJobTag.failedMs, jobs.failedMs(row));
  if (jobs.expireMs(row) !== 0) putNumber(w, ArchivedJobTag.expireMs, Math.abs(jobs.expireMs(row)));
  if (state === JobState.cancelled && jobs.worker(row) !== 0) {
    const { name, idBytes } = s.workers.byNumber[jobs.worker(row)]!;
    putRange(w, ArchivedJobTag.workerId, name, 0, idBytes);
    putRange(w, ArchivedJobTag.hostname, name, idBytes, name.length);
  }
  if (jobs.fence(row) !== 0) putNumber(w, ArchivedJobTag.fence, jobs.fence(row));
}

/** Frees all memory of a job, which is in no list any more. */
export function forget(s: State, row: number): void {
  const { jobs, arena } = s;
  const flags = jobs.flags(row);
  if ((flags & JobFlag.agent) !== 0) dropIterations(s, row);
  if ((flags & JobFlag.overBudget) !== 0) dropBudgetHold(s, row);
  releaseKey(s, row);
  countJobMemory(s, row, -1);
  arena.free(jobs.request(row));
  if (jobs.document(row) !== 0) arena.free(jobs.document(row));
  assign(s, row, 0);
  const seq = jobs.seq(row);
  s.sequences.remove(seq);
  jobs.remove(row);
  if (s.awaited.size > 0) awaitedEnded(s, seq);
}
