// Chooses the values that the node should load before workers fetch their jobs. A fetch reads values on the main thread,
// which would have to wait for the disk if a backlog is no longer in the page cache. None of this is replicated state.

import { perEngine } from "../core/feature.js";
import type { ValueRange } from "../core/read-values.js";
import type { State } from "../core/state.js";
import { parkedList, priorities, type Queue, schedulerList } from "../core/tables/queues.js";
import { bytesOfValues, referencesOfTexts } from "../core/values.js";

/** Each queue is read ahead by this many bytes, which is four full fetches, or by this many jobs. */
const windowBytesMax = 16 * 1024 * 1024;
const windowJobsMax = 2048;

/** The lists of pending jobs, roughly in the order in which their jobs start. */
const pendingLists = [...Array(priorities).keys(), schedulerList, parkedList];

/** The jobs at the front of a queue whose values have been handed out for loading. */
interface Window {
  seqs: Set<number>;
  /** The window moves on after this many more jobs with values were fetched. */
  fetchesLeft: number;
}

const readAhead = perEngine(() => ({ windows: new WeakMap<Queue, Window>(), due: new Set<Queue>() }));

/** Call this when a job with values was sent to a worker. */
export function noteValuesFetched(s: State, queue: Queue): void {
  const { windows, due } = readAhead(s);
  const window = windows.get(queue);
  if (window === undefined || --window.fetchesLeft <= 0) due.add(queue);
}

/** Returns the values of the next jobs in the queues that are being fetched. A job's values are returned only once. */
export function takeValuesAhead(s: State): ValueRange[] {
  const { windows, due } = readAhead(s);
  const ranges: ValueRange[] = [];
  if (due.size === 0) return ranges;
  for (const queue of due) {
    const seqs = moveWindow(s, queue, windows.get(queue)?.seqs, ranges);
    if (seqs.size === 0) windows.delete(queue);
    else windows.set(queue, { seqs, fetchesLeft: seqs.size / 2 });
  }
  due.clear();
  return ranges;
}

/** Returns the next jobs that have values, and adds to `ranges` the values of those that are not in `loaded`. */
function moveWindow(s: State, queue: Queue, loaded: Set<number> | undefined, ranges: ValueRange[]): Set<number> {
  const { jobs } = s;
  const seqs = new Set<number>();
  let jobsLeft = windowJobsMax;
  let bytesLeft = windowBytesMax;
  for (const list of pendingLists)
    for (let row = queue.head[list]; row !== -1 && jobsLeft > 0 && bytesLeft > 0; row = jobs.next(row), jobsLeft--) {
      if (!jobs.hasValues(row)) continue;
      const references = referencesOfTexts(s, row);
      bytesLeft -= bytesOfValues(references);
      seqs.add(jobs.seq(row));
      if (loaded?.has(jobs.seq(row))) continue;
      // The segment that is being written is still in memory, so a worker that keeps up causes no reads here.
      for (const { segment, offset, length } of references)
        if (segment !== s.archive.next.segment) ranges.push({ place: { segment, offset }, length });
    }
  return seqs;
}
