import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { PutScheduleRequestReader } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { EnqueueRequestReader, encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";

const job = new EnqueueRequestReader();
const w = new Writer(1024);

/**
 * A shard does not know the idempotency keys of the others. So a slot whose job has one becomes a note to the shard itself, which
 * the server brings like a request with that key. True: the slot waits for that. `note`: in which it has come; the schedule may have
 * got another key since.
 */
export function waitsForKey(
  s: State,
  row: number,
  r: PutScheduleRequestReader,
  slotMs: number,
  note: NoteReader | undefined,
): boolean {
  const idempotencyKey = keyIn(r.buf, r.jobStart, r.jobEnd);
  if (idempotencyKey === "") return false;
  if (note !== undefined && idempotencyKey === keyIn(note.buf, note.requestStart, note.requestEnd)) return false;
  w.reset();
  encodeEnqueueRequest(w, { idempotencyKey });
  sendNote(s, s.shard, {
    kind: NoteKind.runSlot,
    namespace: s.namespaceNames[s.entities.namespace(row)],
    seq: s.entities.serial(row),
    createdMs: slotMs,
    request: w.copy(),
  });
  return true;
}

function keyIn(buf: Uint8Array, start: number, end: number): string {
  const { idempotencyKeyStart, idempotencyKeyEnd } = job.read(buf, start, end);
  return textOf(buf, idempotencyKeyStart, idempotencyKeyEnd);
}
