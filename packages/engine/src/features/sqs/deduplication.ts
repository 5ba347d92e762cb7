// A FIFO queue drops a message whose deduplication key it has seen in the last five minutes, even if the first message has
// been deleted since.

import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { JobRef } from "../../core/hooks.js";
import { findQueueNamed } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import type { Queue } from "../../core/tables/queues.js";

const keyLastsMs = 5 * 60_000;

/** The key starts with the queue's serial, so a new queue of the same name does not inherit it. */
export const keyTable = defineTable({
  kind: 107,
  owner: "namespace",
  servingTimers: true,
  numbers: ["seq", "createdMs"],
});

function keyOf(queue: Queue, r: EnqueueRequestReader): string {
  return `${queue.serial} ${r.sqsDeduplicationKey}`;
}

export function findOriginal(s: State, r: EnqueueRequestReader): JobRef | undefined {
  const queue = r.hasSqsDeduplicationKey ? findQueueNamed(s, s.tenant, r.queueBytes) : undefined;
  const taken = queue && keyTable.find(s, queue.namespace, keyOf(queue, r));
  return taken !== undefined && taken.dueMs > s.servingMs ? { seq: taken.seq, createdMs: taken.createdMs } : undefined;
}

export function takeKey(s: State, row: number, r: EnqueueRequestReader, queue: Queue): void {
  if (!r.hasSqsDeduplicationKey) return;
  const taken = keyTable.findOrAdd(s, queue.namespace, keyOf(queue, r));
  taken.seq = s.jobs.seq(row);
  taken.createdMs = s.jobs.createdMs(row);
  taken.dueMs = s.servingMs + keyLastsMs;
}
