// Reads the queues for a scrape of Prometheus, and decides which of them have metrics of their own.
import { measuredQueuesMax, otherQueues, QueueTotals } from "../state/measurements.js";
import type { State } from "../state/state.js";
import { everyTenant } from "../state/tenant.js";
import { List, priorities } from "../tables/queues.js";
import { type QueueRecord, queueRecord } from "./records.js";

/** The lists of a queue, by the state of their jobs. See `listOf`. */
const listsByState = {
  pending: Array.from({ length: priorities }, (_, priority) => priority),
  active: [List.active],
  held: [List.held],
  retrying: [List.retrying],
  scheduled: [List.scheduled],
};

export interface MeasuredQueue {
  record: QueueRecord;
  /** Undefined: the queue is counted among the other queues. */
  totals: QueueTotals | undefined;
  /** When the first job in line was created, for each state that has jobs. All times are Unix milliseconds. */
  oldestMs: [state: string, createdMs: number][];
  /** Since when the longest-waiting job has been ready to run. Infinity: no job is ready. */
  readySinceMs: number;
  /** When a worker last fetched from the queue. 0: not since this node started. */
  askedMs: number;
}

/** Yields the queues of all namespaces, the oldest first. */
export function* measuredQueues(s: State): Generator<MeasuredQueue> {
  let left = measuredQueuesMax;
  for (const queue of s.queues.bySerial.values()) {
    if (left-- > 0 && queue.name !== otherQueues) queue.totals ??= new QueueTotals();
    const firstOf = (lists: number[]): number[] => lists.map((list) => queue.head[list]).filter((row) => row !== -1);
    const oldestMs: MeasuredQueue["oldestMs"] = [];
    if (queue.totals !== undefined)
      for (const [state, lists] of Object.entries(listsByState)) {
        const rows = firstOf(lists);
        if (rows.length > 0) oldestMs.push([state, Math.min(...rows.map((row) => s.jobs.createdMs(row)))]);
      }
    // The due time of a pending job is when it became pending.
    const readySinceMs = Math.min(...firstOf(listsByState.pending).map((row) => s.jobs.dueMs(row)));
    const { totals, askedMs } = queue;
    yield { record: queueRecord(s, everyTenant, queue), totals, oldestMs, readySinceMs, askedMs };
  }
}
