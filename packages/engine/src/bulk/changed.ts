import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { isRefusal } from "@corvo/protocol";
import type { Command } from "../state/command.js";
import { namedJob } from "../state/named-job.js";
import type { State } from "../state/state.js";

const archived = new ArchivedJobReader();

/** When a preview was made. */
export interface Since {
  /** Log time. 0: there was no preview, and no job has changed. */
  ms: number;
  index: number;
}

/**
 * True if the job of a command has changed since a preview that found it in state `expected`: it has another state, or
 * has started or ended since.
 */
export function hasChanged(s: State, c: Command, expected: number, { ms, index }: Since): boolean {
  if (ms === 0) return false;
  const job = namedJob(s, c);
  if (isRefusal(job)) return false; // the verb reports what is wrong
  const { row, state } = job;
  if (row < 0) {
    if (!c.hasRecord) return false;
    const { endedIndex, endedMs } = archived.read(c.buf, c.recordStart, c.recordEnd);
    // With several shards, the index of a preview is the sum of theirs.
    return state !== expected || (s.shards === 1 ? endedIndex > index : endedMs > ms);
  }
  return state !== expected || s.jobs.startedMs(row) > ms || s.jobs.failedMs(row) > ms;
}
