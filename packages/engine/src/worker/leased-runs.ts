import { beginMessage, endMessage, putRaw, putUint64 } from "@corvo/gen/corvo/fast/runtime.js";
import { FetchBatchJobTag, FetchBatchResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { putJobIdField } from "../state/command.js";
import type { State } from "../state/state.js";
import { afterPayload, areAlike } from "./alike-jobs.js";

/** ID and fence. */
const otherBytesGuess = 38;

/**
 * For `commandFlags.runs`: writes only ID, payload and fence of a job that has all else in common with `before`, which the
 * same command has leased. False: it has not, and nothing is written.
 */
export function writeIfAlike(s: State, before: number, row: number): boolean {
  const { jobs, arena, out: w } = s;
  if (!haveSameHistory(s, before, row)) return false;
  const a = jobs.request(before);
  const b = jobs.request(row);
  const memory = arena.memory(b);
  const start = arena.start(b);
  const end = start + arena.length(b);
  if (arena.memory(a) !== memory || !areAlike(memory, arena.start(a), arena.start(a) + arena.length(a), start, end))
    return false;
  const field = start + 2 + memory[start + 1];
  const fieldEnd = afterPayload(memory, field, end);
  if (memory[field + 1] % 128 === 0 && fieldEnd - field < 128) return false; // an empty payload is delivered as {}
  const at = beginMessage(w, FetchBatchResponseTag.jobs, fieldEnd - field + otherBytesGuess);
  putJobIdField(w, FetchBatchJobTag.jobId, jobs.createdMs(row), jobs.seq(row));
  putRaw(w, memory, field, fieldEnd);
  w.buf[w.pos - (fieldEnd - field)] = FetchBatchJobTag.payloadJson;
  putUint64(w, FetchBatchJobTag.fence, jobs.fence(row));
  endMessage(w, at);
  return true;
}

function haveSameHistory({ jobs }: State, a: number, b: number): boolean {
  return (
    jobs.document(a) === 0 &&
    jobs.document(b) === 0 &&
    jobs.createdMs(a) === jobs.createdMs(b) &&
    jobs.queue(a) === jobs.queue(b) &&
    jobs.priority(a) === jobs.priority(b) &&
    jobs.attempt(a) === jobs.attempt(b) &&
    jobs.maxRetries(a) === jobs.maxRetries(b) &&
    jobs.failedMs(a) === jobs.failedMs(b)
  );
}
