import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeNote, type NoteInit } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { addToCount, countOf } from "../state/counts.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { NoteKind } from "./kinds.js";

/**
 * A note is an effect on another shard. It is written by the command that causes it, and waits in an entity until the
 * other shard has applied it. Notes between two shards are numbered, and applied once and in order.
 */
export const NoteNum = { target: 0, number: 1, movedSeq: 2 } as const;

/** Numbers of the state: how many notes this shard has sent to another one, and has applied of another one. */
export const notesTo = (target: number): string => `notes to ${target}`;
export const notesFrom = (source: number): string => `notes from ${source}`;

const w = new Writer(4096);
const nothing = new Uint8Array(0);

export function sendNote(s: State, target: number, note: NoteInit): void {
  const { entities } = s;
  const sent = notesTo(target);
  addToCount(s, sent, 1);
  w.reset();
  encodeNote(w, note);
  const row = entities.add(EntityKind.note, noNamespace, nothing, 0, 0, w.buf, 0, w.pos);
  entities.setNum(row, NoteNum.target, target);
  entities.setNum(row, NoteNum.number, countOf(s, sent));
  if (note.kind === NoteKind.takeJob) entities.setNum(row, NoteNum.movedSeq, Number(note.seq ?? 0));
}

/** Row of the oldest note that waits for a shard. -1: there is none. */
export function oldestNote({ entities }: State, target: number): number {
  let row = entities.first(EntityKind.note);
  while (row !== -1 && entities.num(row, NoteNum.target) !== target) row = entities.following(row);
  return row;
}

/** Notes that wait for one shard, in order. */
export interface WaitingNotes {
  target: number;
  /** Number of the first one. */
  first: number;
  notes: Uint8Array[];
}

/** Notes with whole jobs can have 16 MiB each, and those for one shard become one command. */
const bytesMax = 1024 * 1024;

/** The oldest notes of each shard that has any, together up to `max` and about 1 MiB. */
export function waitingNotes({ entities }: State, max: number): WaitingNotes[] {
  const found = new Map<number, WaitingNotes>();
  let left = max;
  let bytes = 0;
  for (let row = entities.first(EntityKind.note); row !== -1 && left > 0 && bytes < bytesMax; left--) {
    const target = entities.num(row, NoteNum.target);
    const note = entities.textOf(row);
    bytes += note.length;
    const known = found.get(target);
    if (known === undefined) found.set(target, { target, first: entities.num(row, NoteNum.number), notes: [note] });
    else known.notes.push(note);
    row = entities.following(row);
  }
  return [...found.values()];
}
