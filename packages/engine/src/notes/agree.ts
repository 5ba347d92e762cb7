// The shards of a last survivor can have lost the last entries of their logs, one more than another. What these entries had done
// in their own shard is gone, and what they had done in others stays.
import { isLinked } from "../batch/ended.js";
import { removeMoved } from "../job/move-away.js";
import { dropCopyOfSchedule } from "../schedule/put.js";
import { addToCount, countOf } from "../state/counts.js";
import { isVisible, keptJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { forgetNotes } from "./delivered.js";
import { freeKeysOfLostJobs } from "./lent-keys.js";
import { NoteNum, notesFrom, notesTo, oldestNote } from "./send.js";

/** What the other shards must know about one. */
export interface ShardMarks {
  /** Its notes to and from each shard, as the numbers of the last ones. */
  notes: readonly { sent: number; delivered: number; applied: number }[];
  /** Sequences of its live jobs that may have been in another shard. */
  arrived: readonly number[];
  /** Serials of its schedules. */
  schedules: readonly number[];
  logTimeMs: number;
}

/** More jobs or entities than one shard adds while another waits for its log. With 16 shards, it is 1/256 of all sequences. */
const lostMax = 2 ** 28;

const skipped = "skipped sequences";

/** How many sequences of this shard belong to no job. */
export function skippedSequences(s: State): number {
  return countOf(s, skipped);
}

export function shardMarks(s: State): ShardMarks {
  const notes = Array.from({ length: s.shards }, (_, other) => {
    const sent = countOf(s, notesTo(other));
    const oldest = oldestNote(s, other);
    const delivered = oldest === -1 ? sent : s.entities.num(oldest, NoteNum.number) - 1;
    return { sent, delivered, applied: countOf(s, notesFrom(other)) };
  });
  const arrived: number[] = [];
  for (let row = 0; row < s.jobs.rows; row++) {
    const seq = s.jobs.seq(row);
    if (liveRow(s, seq) === row && hasArrived(s, row)) arrived.push(seq);
  }
  const schedules: number[] = [];
  for (let row = s.entities.first(EntityKind.schedule); row !== -1; row = s.entities.following(row))
    schedules.push(s.entities.serial(row));
  return { notes, arrived, schedules, logTimeMs: s.logTimeMs };
}

/** Changes nothing if the states are from one moment. `all`: of each shard. */
export function agreeWithShards(s: State, all: readonly ShardMarks[]): void {
  const isBehind = all.some(({ notes }, source) =>
    notes.some(({ sent }, target) => all[target].notes[source].applied > sent),
  );
  if (isBehind) {
    // Any shard can have jobs and entities with numbers that this one has given out and forgotten.
    s.lastSeq += lostMax * s.shards;
    s.entities.lastSerial += lostMax * s.shards;
    addToCount(s, skipped, lostMax);
  }
  const hasLostNotes = all.some(({ notes }, source) =>
    notes.some(({ delivered }, target) => all[target].notes[source].applied < delivered),
  );
  if (isBehind || hasLostNotes) {
    const live = new Set(all.flatMap(({ arrived }) => arrived));
    freeKeysOfLostJobs(s, (seq) => live.has(seq));
  }
  for (const other of all.keys()) {
    if (other === s.shard) continue;
    agreeOnNotes(s, other, all);
    if (isBehind) dropOlderCopies(s, other, all[other]);
  }
}

/** The next notes have numbers that the target has not seen, and follow the last one that it knows. */
function agreeOnNotes(s: State, other: number, all: readonly ShardMarks[]): void {
  const own = all[s.shard].notes[other];
  const theirs = all[other].notes[s.shard];
  if (theirs.applied > own.sent) {
    addToCount(s, notesTo(other), theirs.applied - own.sent);
    forgetNotes(s, other, theirs.applied); // waiting notes must have no gap
  }
  if (own.applied < theirs.delivered) addToCount(s, notesFrom(other), theirs.delivered - own.applied);
}

/** What has left this shard in the entries that it has lost is in both. A job that is linked to others stays, because they count on it. */
function dropOlderCopies(s: State, other: number, { arrived, schedules, logTimeMs }: ShardMarks): void {
  const isOlder = s.logTimeMs === logTimeMs ? s.shard < other : s.logTimeMs < logTimeMs;
  for (const seq of arrived) {
    const row = liveRow(s, seq);
    if (row >= 0 && (isOlder || !hasArrived(s, row)) && !isLinked(s, row)) removeMoved(s, row);
  }
  if (isOlder) for (const serial of schedules) dropCopyOfSchedule(s, serial);
}

function liveRow(s: State, seq: number): number {
  const row = keptJob(s, seq);
  return row >= 0 && isVisible(s, row) ? row : -1;
}

function hasArrived({ jobs, shard, shards }: State, row: number): boolean {
  return jobs.seq(row) % shards !== shard || jobs.hasArrived(row) || jobs.revived(row);
}
