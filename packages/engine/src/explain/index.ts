import { formatJobId } from "@corvo/protocol";
import { nameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import { JobState, jobStateNames } from "../tables/job-table.js";
import type { Queue } from "../tables/queues.js";
import { budgetSpent, heldByRule, waitsForJobs } from "./of-others.js";
import { expires, held, retryBackoff, running, scheduled } from "./of-the-job.js";
import {
  concurrencyLimit,
  hasWorker,
  inLine,
  noWorker,
  paused,
  ready,
  throttled,
  workersBusy,
} from "./of-the-queue.js";
import { placeOf } from "./place.js";
import { type Asked, type Reason, ReasonCode, type SlotsOf } from "./reason.js";

export { type Asked, type Reason, ReasonCode, type ReasonFinder, type SlotsOf } from "./reason.js";

/**
 * All reasons that can keep a job from running, in the order in which people should see them: first those that need an
 * action, then those that time resolves. **A feature that can hold a job back adds its finder here.**
 */
const finders = [
  running,
  budgetSpent,
  heldByRule,
  held,
  scheduled,
  retryBackoff,
  waitsForJobs,
  paused,
  concurrencyLimit,
  throttled,
  workersBusy,
  noWorker,
  inLine,
  expires,
  ready,
] as const;

export interface Explanation {
  id: string;
  queue: string;
  state: string;
  reasons: Reason[];
  /** 1: next in line. 0: not pending. */
  place: number;
  pending: number;
  /** Jobs of its queue leased per second. */
  ratePerSecond: number;
  /** Unix milliseconds. 0: unknown. */
  estimatedStartMs: number;
}

/** Reasons that end through time or the progress of other jobs, so that the rate gives an estimate. */
const passing: ReadonlySet<number> = new Set([
  ReasonCode.ready,
  ReasonCode.inLine,
  ReasonCode.concurrencyLimit,
  ReasonCode.throttled,
  ReasonCode.workersBusy,
  ReasonCode.scheduled,
  ReasonCode.retryBackoff,
  ReasonCode.expires,
]);

/** Why a live job is not running. Changes nothing. */
export function explain(
  s: State,
  tenant: Tenant,
  row: number,
  clockMs: number,
  fetchWaits: boolean,
  slotsOf: SlotsOf,
): Explanation {
  const { jobs } = s;
  const queue = s.queues.of(jobs.queue(row));
  const state = jobs.state(row);
  const nowMs = Math.max(clockMs, s.logTimeMs);
  const place = state === JobState.pending && jobs.waits(row) === 0 ? placeOf(s, row, queue) : 0;
  const asked: Asked = {
    s,
    row,
    id: formatJobId(jobs.createdMs(row), jobs.seq(row)),
    queue,
    name: nameFor(tenant, queue),
    state,
    nowMs,
    fetchWaits,
    slotsOf,
    place,
  };
  const reasons: Reason[] = [];
  for (const find of finders) find(asked, reasons);
  const ratePerSecond = queue.grants.perSecond(nowMs);
  return {
    id: asked.id,
    queue: asked.name,
    state: jobStateNames[state],
    reasons,
    place,
    pending: queue.pending,
    ratePerSecond,
    estimatedStartMs: estimate(asked, reasons, ratePerSecond),
  };
}

/** What keeps the jobs of a queue from starting, in the same order. */
const queueFinders = [paused, concurrencyLimit, throttled, workersBusy, noWorker] as const;

/** Why the next job of a queue does not start. Undefined: nothing blocks it, or no job is pending in a queue that works. */
export function explainQueue(
  s: State,
  tenant: Tenant,
  queue: Queue,
  clockMs: number,
  fetchWaits: boolean,
  slotsOf: SlotsOf,
): Reason | undefined {
  const reasons: Reason[] = [];
  const asked: Asked = {
    s,
    row: -1,
    id: "",
    queue,
    name: nameFor(tenant, queue),
    state: JobState.pending,
    nowMs: Math.max(clockMs, s.logTimeMs),
    fetchWaits,
    slotsOf,
    place: queue.pending === 0 ? 0 : 1,
    isBrief: true,
  };
  for (const find of queue.pending === 0 ? [paused] : queueFinders) {
    find(asked, reasons);
    if (reasons.length > 0) return reasons[0];
  }
  return undefined;
}

/** Estimated start at the rate of the last minute. That rate says nothing once the workers have left. */
function estimate(asked: Asked, reasons: readonly Reason[], rate: number): number {
  if (asked.state === JobState.active || reasons.some((reason) => !passing.has(reason.code))) return 0;
  if (!hasWorker(asked)) return 0;
  let fromMs = asked.nowMs;
  for (const reason of reasons)
    if (reason.code !== ReasonCode.expires && reason.untilMs !== undefined) fromMs = Math.max(fromMs, reason.untilMs);
  // A job that is not in line yet will be the last.
  const ahead = asked.place > 0 ? asked.place - 1 : asked.queue.pending;
  if (ahead === 0) return fromMs;
  return rate === 0 ? 0 : Math.round(Math.max(fromMs, asked.nowMs + (ahead / rate) * 1000));
}
