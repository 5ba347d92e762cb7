import { NotesDeliveredCommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { NoteNum } from "./send.js";

const reader = new NotesDeliveredCommandReader();

/** Another shard has applied notes up to this number: they are forgotten. */
export function notesDelivered(s: State, c: Command): void {
  const { target, through } = reader.read(c.buf, c.start, c.end);
  forgetNotes(s, target, through);
}

export function forgetNotes({ entities }: State, target: number, through: number): void {
  for (let row = entities.first(EntityKind.note); row !== -1; ) {
    const next = entities.following(row);
    if (entities.num(row, NoteNum.target) === target) {
      if (entities.num(row, NoteNum.number) > through) return;
      entities.remove(row);
    }
    row = next;
  }
}
