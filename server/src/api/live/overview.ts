// Reads the totals and the problems that the dashboard shows in its overview and its navigation.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { type ErrorGroupRecord, histogramBoundsMs } from "@corvo/engine";
import { type Condition, ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import type { LiveTotalsSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { firstLine } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { knownQueues, ownName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { type Reading, withExamples } from "../../features/error-groups/examples.js";
import { bySeverity } from "../../monitoring/conditions/row.js";
import { readsOf } from "../../rpc/context.js";
import type { LongRead } from "../../rpc/read-turns.js";
import { type QueueRow, queueRows } from "../services/queue.js";
import type { LiveDeps } from "./deps.js";
import { overviewPartsOf } from "./overview-parts.js";

const waitSpanMs = 120_000;
const errorGroupsMax = 500;
/** The limit applies to each kind, so that a problem of many queues cannot hide a different one. */
const conditionsPerKindMax = 100;

/** Returns the totals and the problems, as far as the caller may see them. The totals lack today's cost. */
export async function readOverview(deps: LiveDeps, call: Call, read: LongRead) {
  const nowMs = deps.clock.nowMs();
  const parts = overviewPartsOf(call);
  const queues: QueueRow[] = [];
  for (const queue of parts.includes("queues") ? queueRows(deps, call, new Map(), false) : []) {
    queues.push(queue);
    await read.end();
  }
  const who = principalOf(call);
  const conditions: Condition[] = [];
  for (const found of deps.conditions.ofJobs(deps.shard, who, queues, ({ needs }) => parts.includes(needs))) {
    conditions.push(...found.map(({ condition }) => condition));
    await read.end();
  }
  const groups = parts.includes("errors") ? recentErrorGroups(deps, call, errorGroupsMax + 1) : [];
  const queuesByName = new Map(queues.map((queue) => [queue.name, queue]));
  const mayHaveFailedJobs = (group: ErrorGroupRecord): boolean => {
    const queue = queuesByName.get(ownName(who, group.queue));
    return (group.dead > 0 && queue?.dead !== 0) || (queue !== undefined && queue.parked > 0);
  };
  const openGroups = groups.slice(0, errorGroupsMax).filter((group) => isOpen(group) && mayHaveFailedJobs(group));
  const counted = { max: 0, needsFailedJob: true };
  const { total: openErrorGroups } = await withExamples({ deps, call, read }, openGroups, counted);
  // Conditions of one kind are next to each other after sorting.
  const shown = conditions.sort(bySeverity).filter(({ kind }, i, all) => all[i - conditionsPerKindMax]?.kind !== kind);
  await quoteDeadJobs({ deps, call, read }, shown);
  return {
    totals: {
      ...totalsOf(queues),
      ...waits(deps, call, nowMs),
      openErrorGroups: BigInt(openErrorGroups),
      hasOlderErrors: groups.length > errorGroupsMax,
      omittedConditions: conditions.length - shown.length,
    },
    conditions: shown,
    // Everybody needs to know that there is no leader, which `/healthz` tells anybody anyway.
    serverConditions: deps.conditions
      .ofCluster(who)
      .filter(({ kind }) => parts.includes("cluster") || kind === ConditionKind.NO_LEADER),
  };
}

/** Lets the conditions of dying jobs name the latest error whose jobs are still dead, and not one that was retried. */
async function quoteDeadJobs(reading: Reading, conditions: readonly Condition[]): Promise<void> {
  const { deps, call } = reading;
  const who = principalOf(call);
  const dying = new Map(conditions.filter(({ kind }) => kind === ConditionKind.DYING).map((one) => [one.subject, one]));
  if (dying.size === 0) return;
  const isKnown = knownQueues(who) ?? (() => true);
  const candidates = deps.replica.engine
    .errorGroups(errorGroupsMax, (queue) => isKnown(queue) && dying.has(ownName(who, queue)))
    .filter((group) => isOpen(group) && group.dead > 0 && group.kind !== FailureKind.LEASE_EXPIRED);
  const { groups } = await withExamples(reading, candidates, { max: Infinity, isDeadOnly: true });
  for (const [queue, condition] of dying) {
    const group = groups.find((one) => ownName(who, one.queue) === queue);
    condition.errorGroup = group?.id ?? "";
    condition.example = firstLine(group?.sample.trim() ?? "");
  }
}

export function recentErrorGroups({ replica }: LiveDeps, call: Call, max = errorGroupsMax): ErrorGroupRecord[] {
  return replica.engine.errorGroups(max, knownQueues(principalOf(call)));
}

function isOpen({ state }: ErrorGroupRecord): boolean {
  return state !== "muted" && state !== "resolved";
}

export function spentToday({ replica }: LiveDeps, call: Call): number {
  return overviewPartsOf(call).includes("usage") ? replica.engine.spentTodayUsd(knownQueues(principalOf(call))) : 0;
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
    held: BigInt(sum((queue) => queue.held)),
  };
}

/**
 * Returns the median and the 95th percentile of how long jobs have recently waited to start, in milliseconds. Both
 * values come from a histogram, so they are rounded up to a bucket boundary. The last bucket has none.
 */
function waits(deps: LiveDeps, call: Call, nowMs: number): MessageInitShape<typeof LiveTotalsSchema> {
  const buckets = new Array<number>(histogramBoundsMs.length + 1).fill(0);
  for (const { wait } of readsOf(deps, call).counts("", nowMs - waitSpanMs, nowMs))
    for (const [i, jobs] of wait.entries()) buckets[i] += jobs;
  const total = buckets.reduce((sum, jobs) => sum + jobs, 0);
  if (total === 0) return {};
  const bound = (share: number): { ms: bigint; isLonger: boolean } => {
    let seen = 0;
    const at = buckets.findIndex((jobs) => (seen += jobs) >= share * total);
    const isLonger = at === histogramBoundsMs.length;
    return { ms: BigInt(histogramBoundsMs[isLonger ? at - 1 : at]), isLonger };
  };
  const [median, p95] = [bound(0.5), bound(0.95)];
  return {
    waitMedianMs: median.ms,
    waitMedianIsLonger: median.isLonger,
    waitP95Ms: p95.ms,
    waitP95IsLonger: p95.isLonger,
  };
}
