// Decides how much of the memory each kind of work may fill. New jobs stop first, and the closer work is to its end, the
// more it may use, even beyond the limit. Accepted work can therefore finish, and that frees the memory.

import { type Refusal, refuse } from "@corvo/protocol";
import { hasOthers, memoryRefusal } from "./memory.js";
import { causeOtherThanJobs } from "./memory-cause.js";
import type { State } from "./state.js";
import type { Queue } from "./tables/queues.js";

/**
 * How full a namespace's share of the memory may be, where 1 is the limit. Only queues that hold little may go beyond
 * `anyQueue`, so that a flood of one queue does not stop the others.
 */
export interface Mark {
  readonly anyQueue: number;
  readonly smallQueue: number;
}

/** Changing a mark requires a new engine level. Above all of them, `hasRoomForData` still has room up to 4/3. */
export const marks = {
  leftovers: { anyQueue: 0.5, smallQueue: 0.5 },
  costTotals: { anyQueue: 0.75, smallQueue: 0.75 },
  newJob: { anyQueue: 0.9, smallQueue: 1 },
  newWorkflow: { anyQueue: 0.95, smallQueue: 1.0625 },
  scheduledRun: { anyQueue: 0.975, smallQueue: 1.0625 },
  children: { anyQueue: 1.125, smallQueue: 1.125 },
  childWorkflow: { anyQueue: 1.1875, smallQueue: 1.1875 },
  furtherStep: { anyQueue: 1.25, smallQueue: 1.25 },
} as const satisfies Record<string, Mark>;

/** A queue holds little while this many times its memory is left below the mark. */
const leftPerSmallQueue = 8;

/** The work that asks for memory. */
export interface Demand {
  readonly namespace: number;
  /** The memory that its queue holds. */
  readonly queueBytes: number;
  /** The size of a list of jobs that is added as a whole. */
  readonly listBytes?: number;
}

export function demandOf({ namespace, memoryBytes }: Queue): Demand {
  return { namespace, queueBytes: memoryBytes };
}

/** Returns the memory that is free at this moment. `s.freeBytes` is older, and misses the entries that were in flight. */
function currentFreeBytes(s: State): number {
  return s.freeBytes + s.measuredBytes - s.memory.total;
}

/** Returns how many bytes are left below a mark. There is no room if the result is 0 or less. */
export function roomBelow(s: State, mark: Mark, demand: Demand, freeBytes = currentFreeBytes(s)): number {
  if (freeBytes === Infinity) return Infinity;
  const { namespace, queueBytes, listBytes = 0 } = demand;
  const held = s.memory.of(namespace);
  const share = (held + freeBytes) / (hasOthers(s) ? 2 : 1);
  // A list counts at most as much as its queue holds, so even the largest one is accepted when the queue has drained.
  const ofAnyQueue = mark.anyQueue * share - held - Math.min(listBytes, queueBytes);
  const ofSmallQueue = (mark.smallQueue * share - held) / leftPerSmallQueue - queueBytes - listBytes;
  return Math.max(ofAnyQueue, ofSmallQueue);
}

/** Returns an error if a client may not add jobs to a queue, which need not exist yet. */
export function doorRefusal(s: State, namespace: number, queue: Queue | undefined, listBytes = 0): Refusal | undefined {
  if (s.level < 2) return memoryRefusal(s, namespace);
  const freeBytes = currentFreeBytes(s);
  const refusal = memoryRefusal(s, namespace, freeBytes) ?? keptPartRefusal(s, namespace, queue, listBytes, freeBytes);
  if (refusal !== undefined && queue !== undefined) queue.refusedListBytes = listBytes;
  return refusal;
}

/** Returns an error if a running job may not add children to a queue of this namespace with a commit. */
export function commitRefusal(s: State, namespace: number): Refusal | undefined {
  if (roomBelow(s, marks.children, { namespace, queueBytes: 0 }) > 0) return undefined;
  return memoryRefusal(s, namespace, currentFreeBytes(s));
}

/** Returns the error that the producers of a namespace's large queues get, if there is one. */
export function largeQueueRefusal(s: State, namespace: number, freeBytes: number): Refusal | undefined {
  const held = s.memory.of(namespace);
  const largestPossible = { namespace, queueBytes: held, listBytes: held };
  if (s.level < 2 || roomBelow(s, marks.newJob, largestPossible, freeBytes) > 0) return undefined;
  let largest: Queue | undefined;
  for (const queue of s.queues.bySerial.values())
    if (queue.namespace === namespace && queue.memoryBytes > (largest?.memoryBytes ?? -1)) largest = queue;
  return largest && keptPartRefusal(s, namespace, largest, largest.refusedListBytes, freeBytes);
}

function keptPartRefusal(s: State, namespace: number, queue: Queue | undefined, listBytes: number, freeBytes: number) {
  const demand = { namespace, queueBytes: queue?.memoryBytes ?? 0, listBytes };
  if (roomBelow(s, marks.newJob, demand, freeBytes) > 0) return undefined;
  const advice =
    demand.queueBytes > listBytes
      ? `New jobs of queue ${queue?.ownName} are rejected until some of its jobs finish.`
      : "Add fewer jobs at a time, or retry after some jobs have finished.";
  const problem = hasOthers(s)
    ? `Namespace ${s.namespaceNames[namespace]} has almost used up its share of the memory`
    : "The memory is almost full";
  const cause = causeOtherThanJobs(s, namespace) ?? `and the rest is kept for queues that hold little. ${advice}`;
  return refuse("MEMORY_FULL", `${problem}, ${cause}`, { retryAfterMs: 1000 });
}
