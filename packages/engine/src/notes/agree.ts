import { addToCount, countOf } from "../state/counts.js";
import type { State } from "../state/state.js";
import { NoteNum, notesFrom, notesTo, oldestNote } from "./send.js";

/** What one shard knows about its notes to and from each shard, as the numbers of the last ones. */
export type NoteMarks = readonly { sent: number; delivered: number; applied: number }[];

export function noteMarks(s: State): NoteMarks {
  return Array.from({ length: s.shards }, (_, other) => {
    const sent = countOf(s, notesTo(other));
    const oldest = oldestNote(s, other);
    const delivered = oldest === -1 ? sent : s.entities.num(oldest, NoteNum.number) - 1;
    return { sent, delivered, applied: countOf(s, notesFrom(other)) };
  });
}

/**
 * Shards have lost the last entries of their logs, one more than another. What these entries had done is gone, but notes
 * go on: those that come next have numbers that the target has not seen, and follow the last one that it knows. `all`: of each shard.
 */
export function agreeOnNotes(s: State, all: readonly NoteMarks[]): void {
  for (const [other, own] of all[s.shard].entries()) {
    if (other === s.shard) continue;
    const theirs = all[other][s.shard];
    if (theirs.applied > own.sent) addToCount(s, notesTo(other), theirs.applied - own.sent);
    if (own.applied < theirs.delivered) addToCount(s, notesFrom(other), theirs.delivered - own.applied);
  }
}
