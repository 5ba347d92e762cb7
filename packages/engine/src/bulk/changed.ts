import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { isRefusal } from "@corvo/protocol";
import type { Command } from "../state/command.js";
import { namedJob } from "../state/named-job.js";
import type { State } from "../state/state.js";

const archived = new ArchivedJobReader();

/** When a preview was made. */
export interface Since {
  /** The newest fence. Unlike a time, it also orders what happens within one millisecond. */
  fence: number;
  /** Log index. 0: there was no preview, and no job has changed. */
  index: number;
}

/**
 * True if the job of a command has changed since a preview that found it in state `expected`: it has another state, or
 * has started or ended since.
 */
export function hasChanged(s: State, c: Command, expected: number, { fence, index }: Since): boolean {
  if (index === 0) return false;
  const job = namedJob(s, c);
  if (isRefusal(job)) return false; // the verb reports what is wrong
  const { row, state } = job;
  if (row < 0) {
    if (!c.hasRecord) return false;
    return state !== expected || archived.read(c.buf, c.recordStart, c.recordEnd).endedIndex > index;
  }
  return state !== expected || s.jobs.fence(row) > fence;
}
