// Translates a queue's job counts to the four places in which codeQ keeps tasks.

import type { QueueRecord } from "@corvo/engine";

export type QueueCounts = Record<"ready" | "delayed" | "inProgress" | "dlq", number>;

/** codeQ has no workflows, so one that is waiting, rolling back or parked counts as in progress. */
export function countsOf(queue: QueueRecord): QueueCounts {
  return {
    ready: queue.pending,
    delayed: queue.scheduled + queue.retrying,
    inProgress: queue.active + queue.waiting + queue.rollingBack + queue.parked,
    dlq: queue.dead,
  };
}
