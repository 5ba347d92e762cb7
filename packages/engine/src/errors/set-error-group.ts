import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ErrorGroupTextReader, encodeErrorGroupText } from "@corvo/gen/corvo/internal/v1/stats_fast.js";
import { SetErrorGroupRequestReader } from "@corvo/gen/corvo/v1/stats_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { answerStatus, type Command, textOf } from "../state/command.js";
import { findQueueByFullName, reaches } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { GroupNumber, groupRow } from "../state/statistics.js";

/** What a person said about a group. The position is its flag. */
export const errorGroupStates = ["open", "muted", "resolved"] as const;

const request = new SetErrorGroupRequestReader();
const text = new ErrorGroupTextReader();
const w = new Writer(2048);

/** Sets state and note of a group of errors. */
export function setErrorGroup(s: State, c: Command): Refusal | undefined {
  const r = request.read(c.buf, c.start, c.end);
  const { entities: e } = s;
  const row = groupRow(s, s.tenant, c.buf, r.idStart, r.idEnd);
  const old = row === -1 ? undefined : e.textOf(row);
  const t = old && text.read(old, 0, old.length);
  const queue = t && findQueueByFullName(s, t.buf, t.queueStart, t.queueEnd);
  const isOwn = s.tenant.allNamespaces || (queue !== undefined && reaches(s.tenant, queue));
  if (t === undefined || !isOwn) {
    const message = `error group "${textOf(c.buf, r.idStart, r.idEnd)}" not found`;
    return refuse("NOT_FOUND", message, { field: "id" });
  }
  const state = errorGroupStates.indexOf(textOf(c.buf, r.stateStart, r.stateEnd) as "open");
  s.change();
  if (state !== -1) {
    e.setFlag(row, state);
    e.setNum(row, GroupNumber.setMs, s.logTimeMs);
  }
  if (r.noteEnd !== 0) {
    w.reset();
    encodeErrorGroupText(w, {
      queue: textOf(t.buf, t.queueStart, t.queueEnd),
      words: textOf(t.buf, t.wordsStart, t.wordsEnd),
      sample: textOf(t.buf, t.sampleStart, t.sampleEnd),
      note: textOf(c.buf, r.noteStart, r.noteEnd),
    });
    e.setText(row, w.buf, 0, w.pos);
  }
  if (s.answering) answerStatus(s.out, "ok");
  return undefined;
}
