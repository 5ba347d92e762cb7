import { formatJobId } from "@corvo/protocol";
import { explainQueue, type Reason, type SlotsOf } from "../explain/index.js";
import { isVisible, reaches } from "../state/resolve.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import type { Activity } from "../tables/activity.js";
import { List, type Queue } from "../tables/queues.js";
import { type QueueRecord, queueRecord } from "./records.js";

/** A queue with what happens in it now. */
export interface QueueActivity extends QueueRecord {
  /** Jobs added, attempts started, jobs completed and attempts failed per second, over about the last 10 s. */
  enqueuedPerSecond: number;
  startedPerSecond: number;
  completedPerSecond: number;
  failedPerSecond: number;
  /** Why the next job does not start. Undefined: nothing blocks it. */
  why: Reason | undefined;
}

type Rates = Pick<Activity, "enqueued" | "started" | "completed" | "failed">;

const minuteMs = 60_000;

/**
 * The queues of a tenant, in any order, each as it is when it is read. `fetchWaits`: true if a fetch is waiting for the
 * queue with this full name.
 */
export function* queueActivity(
  s: State,
  tenant: Tenant,
  nowMs: number,
  fetchWaits: (queue: string) => boolean,
  slotsOf: SlotsOf,
  queues: Iterable<Queue> = s.queues.bySerial.values(),
): Generator<QueueActivity> {
  for (const queue of queues) {
    if (!reaches(tenant, queue)) continue;
    const rate = (kind: keyof Rates): number => (queue.wasActive ? rounded(queue.activity[kind].perSecond(nowMs)) : 0);
    yield {
      ...queueRecord(s, tenant, queue),
      enqueuedPerSecond: rate("enqueued"),
      startedPerSecond: rate("started"),
      completedPerSecond: rate("completed"),
      failedPerSecond: rate("failed"),
      why: explainQueue(s, tenant, queue, nowMs, fetchWaits(queue.name), slotsOf),
    };
  }
}

/** To one decimal place, so that a rate that hardly changes is the same. */
function rounded(perSecond: number): number {
  return perSecond >= 100 ? Math.round(perSecond) : Math.round(perSecond * 10) / 10;
}

/** Pending jobs of a queue at the start of each of the last `minutes` minutes, oldest first. */
export function pendingTrend(s: State, queue: Queue, nowMs: number, minutes: number): number[] {
  const trend = new Array<number>(minutes).fill(0);
  const first = Math.floor(nowMs / minuteMs) - minutes + 1;
  let pending = queue.pending + queue.blocked;
  let at = minutes - 1;
  // A minute without a record changed nothing, so the next record still has its number.
  s.counters.pendingBefore(queue, (minute, before) => {
    for (; at >= 0 && first + at > minute; at--) trend[at] = pending;
    pending = before;
    return at >= 0;
  });
  for (; at >= 0; at--) trend[at] = pending;
  const created = Math.floor(queue.createdMs / minuteMs) - first;
  return trend.map((jobs, i) => (i <= created ? 0 : jobs));
}

/** A job, and what differs after every change of it, except that its lease is extended. */
export interface MarkedJob {
  id: string;
  mark: string;
}

/** Held jobs of a tenant, up to `max`: from each queue those that have been held for the longest time. */
export function heldJobs(s: State, tenant: Tenant, max: number): MarkedJob[] {
  const queues = [...s.queues.bySerial.values()].filter((queue) => queue.held > 0 && reaches(tenant, queue));
  const each = Math.max(1, Math.floor(max / Math.max(1, queues.length)));
  const found: MarkedJob[] = [];
  for (const queue of queues) {
    let left = each;
    for (let row = queue.head[List.held]; row !== -1 && left > 0 && found.length < max; row = s.jobs.next(row)) {
      if (!isVisible(s, row)) continue;
      found.push({ id: formatJobId(s.jobs.createdMs(row), s.jobs.seq(row)), mark: markOf(s, row) });
      left--;
    }
  }
  return found;
}

export function markOf({ jobs }: State, row: number): string {
  return `${jobs.state(row)} ${jobs.attempt(row)} ${jobs.priority(row)} ${jobs.queue(row)} ${jobs.waits(row)} ${jobs.document(row)}`;
}
