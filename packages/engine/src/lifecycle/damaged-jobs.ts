// Commands on a finished job whose record the leader could not read. The leader says so in the command, so all replicas
// decide alike, whatever their own disks contain.

import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { type Command, staleLookup } from "../core/command.js";
import { canAccess, findQueueByFullName, recordState } from "../core/resolve.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { type Cohort, finishedStates } from "../core/tables/cohorts.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { addTombstone } from "./finish.js";

/** Returns the error for a request that needs damaged data. `what` starts a sentence, as in "The record of job X". */
export function damageRefusal(what: string, isLost: boolean): Refusal {
  if (isLost)
    return refuse(
      "DATA_LOST",
      `${what} is damaged on disk, and there is no intact copy. Delete the job, or get it from a backup.`,
    );
  const message = `${what} cannot be read until this node has repaired its archive. Try again, and run \`corvo doctor\` if this continues.`;
  return refuse("UNAVAILABLE", message, { retryAfterMs: 1000 });
}

/**
 * Returns the cohorts in which an unreadable record of a job could be valid. Only the record itself names its queue and
 * state. If there are none, the job has expired, was deleted or is running again.
 */
export function possibleCohorts(s: State, seq: number, { segment, offset }: ArchivePlace): [Queue, Cohort][] {
  const found: [Queue, Cohort][] = [];
  for (const queue of s.queues.bySerial.values())
    for (const state of finishedStates) {
      const cohort = s.archive.cohorts.find(queue, state, segment, offset);
      if (cohort && recordState(s, seq, queue, state, segment, offset) > 0) found.push([queue, cohort]);
    }
  return found;
}

/** Reports whether a job has finished again since it got its record at this place. */
export function hasNewerRecord(s: State, seq: number, { segment, offset }: ArchivePlace): boolean {
  return recordState(s, seq, undefined, 0, segment, offset) < 0;
}

/** Returns the error for a command with `isDamaged`, after `findJob` has returned `notLive` for its job. */
export function damagedJobRefusal(s: State, c: Command, id: string): Refusal {
  return c.isLost && hasNewerRecord(s, s.foundSeq, c)
    ? staleLookup
    : damageRefusal(`The record of job ${id}`, c.isLost);
}

/**
 * Deletes the job for which `damagedJobRefusal` has just returned DATA_LOST. Its cohort and its size are unknown, so the
 * cohort keeps counting it until it expires.
 */
export function deleteLostJob(s: State, c: Command): Refusal | undefined {
  const seq = s.foundSeq;
  const cohorts = possibleCohorts(s, seq, c);
  if (!cohorts.every(([queue]) => canAccess(s.tenant, queue)))
    return refuse(
      "DATA_LOST",
      "The job's record is damaged on disk, so its queue is unknown. Ask an admin of the whole server to delete it.",
    );
  s.change();
  for (const [queue, cohort] of cohorts) {
    s.touchQueue(queue);
    s.archive.countMark(cohort);
    s.deleted.add(seq, s.servingMs, cohort.id);
    s.deleted.add(-seq, s.servingMs, cohort.id); // See `isWrittenOff`.
  }
  const mark = s.marks.find(seq);
  if (mark !== -1) s.marks.remove(mark);
  addTombstone(s, seq);
  s.feed?.deleted(seq);
  s.hash.mix(Hashed.deleted, seq, 0);
  return undefined;
}

/**
 * Reports whether a record is that of a job which `deleteLostJob` has deleted, and whose bytes its cohort still counts. A
 * replay of the log can make such a record readable again. The job has a second tombstone under its negated sequence.
 */
export function isWrittenOff(s: State, bytes: Uint8Array, { segment, offset }: ArchivePlace): boolean {
  const { seq, state, queueBytes } = new ArchivedJobReader().read(bytes);
  const queue = findQueueByFullName(s, queueBytes);
  const cohort = s.archive.cohorts.find(queue, state, segment, offset);
  return cohort !== undefined && s.deleted.has(-seq, cohort.id);
}

/** Returns the sequences of the jobs that `deleteLostJob` has deleted, and whose bytes a cohort may still count. */
export function writtenOffJobs(s: State): Set<number> {
  const current = [...s.deleted.negated()].filter(({ cohort }) => s.archive.markedCohorts.has(cohort));
  return new Set(current.map(({ seq }) => seq));
}

/** Returns the segments in which the `writtenOffJobs` can have values. */
export function writtenOffSegments(s: State): Set<number> {
  const ids = new Set([...s.deleted.negated()].map(({ cohort }) => cohort));
  const segments = new Set<number>();
  for (const cohort of ids.size > 0 ? allCohorts(s) : [])
    if (ids.has(cohort.id)) for (const segment of s.archive.ledgerOf(cohort).bySegment.keys()) segments.add(segment);
  return segments;
}

/** Returns the segments with the records of all finished jobs that can have a value in this segment. */
export function segmentsReferringTo(s: State, segment: number): Set<number> {
  const segments = new Set<number>();
  for (const cohort of allCohorts(s)) {
    const { bySegment } = s.archive.ledgerOf(cohort);
    if (!bySegment.has(segment)) continue;
    // A job's record always comes after its values.
    for (let number = Math.max(segment, cohort.segment); number <= cohort.endSegment; number++)
      if (bySegment.has(number)) segments.add(number);
  }
  return segments;
}

function* allCohorts(s: State): Iterable<Cohort> {
  for (const queue of s.queues.bySerial.values()) yield* s.archive.cohorts.allOf(queue);
}
