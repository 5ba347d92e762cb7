// What the server and the engine share about bulk operations: which actions exist, and how the selected jobs are packed
// into blocks for the log. A block stores the differences between consecutive values as zigzag varints.
import { putBool, putRange, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkBlockReader, encodeBulkBlock } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { CancelJobRequestTag } from "@corvo/gen/corvo/v1/job_fast.js";
import { Verb } from "./entry.js";
import { jobIdBytes, putJobId } from "./ids.js";

/** The verb that each bulk action applies to every selected job. */
export const bulkActions: Readonly<Record<string, Verb>> = {
  retry: Verb.RETRY,
  delete: Verb.DELETE,
  cancel: Verb.CANCEL,
  move: Verb.MOVE,
  requeue: Verb.REQUEUE,
  change_priority: Verb.CHANGE_PRIORITY,
  hold: Verb.HOLD,
  approve: Verb.APPROVE,
  reject: Verb.REJECT,
};

/** For each bulk action, the values of `JobState` in which it can change any job. */
export const bulkFits: Readonly<Record<string, readonly number[]>> = {
  retry: [4, 5, 6, 7, 8, 9, 11],
  delete: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11],
  cancel: [1, 2, 5, 8, 9, 10, 11],
  move: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11],
  requeue: [6],
  change_priority: [1, 8, 9],
  hold: [1, 2, 5, 8, 9, 10],
  approve: [3],
  reject: [3],
};

/** The maximum number of jobs in one block. */
export const bulkBlockJobs = 500;

const w = new Writer(64 * 1024);
const parts = new Writer(16 * 1024);
const idBytes = new Uint8Array(jobIdBytes);

/**
 * Encodes the jobs from `start` to `end` as a `BulkBlock`. Creation times can decrease, because the clock may have been
 * set back between two jobs.
 */
export function packBulkBlock(
  seqs: ArrayLike<number>,
  times: ArrayLike<number>,
  start: number,
  end: number,
  states?: Uint8Array,
): Uint8Array {
  const packed = [seqs, times].map((values) => {
    parts.reset();
    for (let i = start, before = 0; i < end; i++) {
      const more = values[i] - before;
      let rest = more < 0 ? -2 * more - 1 : 2 * more;
      before = values[i];
      parts.ensure(10);
      for (; rest > 127; rest = Math.floor(rest / 128)) parts.buf[parts.pos++] = (rest % 128) | 128;
      parts.buf[parts.pos++] = rest;
    }
    return parts.copy();
  });
  w.reset();
  encodeBulkBlock(w, { seqs: packed[0], times: packed[1], count: end - start, states: states?.subarray(start, end) });
  return w.copy();
}

/** Decodes the jobs of a BulkBlock with their outcomes. */
export function readBulkBlock(bytes: Uint8Array): {
  seqs: number[];
  times: number[];
  outcomes: Uint8Array;
  states: Uint8Array;
} {
  const r = new BulkBlockReader().read(bytes, 0, bytes.length);
  const unpack = (start: number, end: number): number[] => {
    const values: number[] = [];
    for (let at = start, before = 0; at < end;) {
      let value = 0;
      for (let scale = 1; ; scale *= 128) {
        const byte = bytes[at++];
        value += (byte & 127) * scale;
        if (byte < 128) break;
      }
      before += value % 2 === 1 ? -(value + 1) / 2 : value / 2;
      values.push(before);
    }
    return values;
  };
  const outcomes = new Uint8Array(r.count);
  outcomes.set(bytes.subarray(r.outcomesStart, r.outcomesEnd));
  const states = bytes.slice(r.statesStart, r.statesEnd);
  return { seqs: unpack(r.seqsStart, r.seqsEnd), times: unpack(r.timesStart, r.timesEnd), outcomes, states };
}

/**
 * Encodes the request that applies a bulk action to one job. `more` is the target queue of a move, the new priority,
 * or `force`, which has the same number in a cancellation and a deletion.
 */
export function bulkRequestBody(createdMs: number, seq: number, more: string | boolean): Uint8Array {
  w.reset();
  putJobId(idBytes, 0, createdMs, seq);
  putRange(w, 10, idBytes, 0, jobIdBytes);
  if (more === true) putBool(w, CancelJobRequestTag.force, true);
  else if (more) putText(w, 18, more);
  return w.copy();
}
