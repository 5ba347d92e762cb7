import { addToCount, countOf } from "../state/counts.js";
import type { State } from "../state/state.js";
import { NoteNum, notesFrom, notesTo, oldestNote } from "./send.js";

/**
 * Two shards have lost the last entries of their logs, one more than the other. What these entries had done is gone, but notes
 * go on: those that come next have numbers that the target has not seen, and follow the last one that it knows.
 */
export function agreeOnNotes(source: State, target: State): void {
  const [to, from] = [notesTo(target.shard), notesFrom(source.shard)];
  const [sent, applied] = [countOf(source, to), countOf(target, from)];
  const oldest = oldestNote(source, target.shard);
  const delivered = oldest === -1 ? sent : source.entities.num(oldest, NoteNum.number) - 1;
  if (applied > sent) addToCount(source, to, applied - sent);
  else if (applied < delivered) addToCount(target, from, delivered - applied);
}
