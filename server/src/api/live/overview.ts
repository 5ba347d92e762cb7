// Defines the data that live updates send to the dashboard's overview page.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { histogramBoundsMs } from "@corvo/engine";
import type { LiveTotalsSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import type { Call } from "@corvo/transport";
import { knownQueues } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import { type QueueRow, queueRows } from "../services/queue.js";
import { attention } from "./attention.js";
import type { Part, Topic } from "./board.js";
import type { LiveDeps } from "./deps.js";
import { overviewPartsOf } from "./overview-parts.js";

/**
 * Today's total cost is recomputed at most once in this many milliseconds, because a day can have many usage records to
 * add up.
 */
const spentEveryMs = 10_000;
const waitSpanMs = 120_000;

/**
 * Returns the data source for live updates of the dashboard's overview page. It provides the totals across all queues
 * and the list of alerts, and is refreshed once a second.
 */
export function overviewTopic(deps: LiveDeps): Topic<Part> {
  let spent = { usd: 0, atMs: Number.NEGATIVE_INFINITY };
  return {
    method: StatsService.method.getStats,
    everyMs: 1000,
    async rows(call, read) {
      const nowMs = deps.clock.nowMs();
      const parts = overviewPartsOf(call);
      if (parts.includes("usage") && Math.abs(nowMs - spent.atMs) >= spentEveryMs)
        spent = { usd: spentToday(deps, call), atMs: nowMs };
      const queues: QueueRow[] = [];
      for (const queue of parts.includes("queues") ? queueRows(deps, call, new Map(), false) : []) {
        queues.push(queue);
        await read.end();
      }
      return [
        ["totals", { totals: { ...totalsOf(queues), ...waits(deps, call, nowMs), spentUsd: spent.usd } }],
        ["attention", { attention: { items: attention(deps, call, queues, nowMs) } }],
      ];
    },
    changed: (row) => row,
    gone: () => ({}),
  };
}

function spentToday({ replica }: LiveDeps, call: Call): number {
  return replica.engine.spentTodayUsd(knownQueues(principalOf(call)));
}

function totalsOf(queues: readonly QueueRow[]): MessageInitShape<typeof LiveTotalsSchema> {
  const sum = (of: (queue: QueueRow) => number): number => queues.reduce((total, queue) => total + of(queue), 0);
  const rate = (of: (queue: QueueRow) => number): number => Math.round(sum(of) * 10) / 10;
  return {
    enqueuedPerSecond: rate((queue) => queue.enqueuedPerSecond),
    startedPerSecond: rate((queue) => queue.startedPerSecond),
    completedPerSecond: rate((queue) => queue.completedPerSecond),
    failedPerSecond: rate((queue) => queue.failedPerSecond),
    pending: BigInt(sum((queue) => queue.pending)),
    active: BigInt(sum((queue) => queue.active)),
  };
}

/**
 * Returns the median and the 95th percentile of how long jobs have recently waited to start, in milliseconds. Both
 * values come from a histogram, so they are rounded up to a bucket boundary.
 */
function waits(deps: LiveDeps, call: Call, nowMs: number): MessageInitShape<typeof LiveTotalsSchema> {
  const buckets = new Array<number>(histogramBoundsMs.length + 1).fill(0);
  for (const { wait } of readsOf(deps, call).counts("", nowMs - waitSpanMs, nowMs))
    for (const [i, jobs] of wait.entries()) buckets[i] += jobs;
  const total = buckets.reduce((sum, jobs) => sum + jobs, 0);
  const bound = (share: number): bigint => {
    if (total === 0) return 0n;
    let seen = 0;
    const at = buckets.findIndex((jobs) => (seen += jobs) >= share * total);
    return BigInt(histogramBoundsMs[Math.min(at, histogramBoundsMs.length - 1)]);
  };
  return { waitMedianMs: bound(0.5), waitP95Ms: bound(0.95) };
}
