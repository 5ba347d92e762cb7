// Finds the problems that the dashboard's overview asks a person to look at, such as a queue without workers or a disk
// that is filling up.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { ReasonCode } from "@corvo/engine";
import type { AttentionSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { knownQueues, ownName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { isReachable } from "../../cluster/group-facts.js";
import { lacksWorker } from "../../features/workers/missing-workers.js";
import { namespaceOfJobs, readsOf } from "../../rpc/context.js";
import { timestamp } from "../../util/messages.js";
import { reasonMessage } from "../services/explain.js";
import type { QueueRow } from "../services/queue.js";
import { webhooksOf } from "../services/webhook.js";
import type { LiveDeps } from "./deps.js";
import { overviewPartsOf } from "./overview-parts.js";

type Item = MessageInitShape<typeof AttentionSchema>;

const itemsMax = 20;
const hourMs = 3_600_000;
/** The dashboard shows an alert when a job has been on hold, waiting for approval, for this many milliseconds. */
const heldMsMax = 86_400_000;
const heldSearched = 500;
/** A queue is reported as growing only if it has gained at least this many pending jobs in ten minutes. */
const growthMin = 100;
/**
 * To detect growth, we compare this many samples of a queue's size. The samples are a minute apart, so they span ten
 * minutes.
 */
const growthMinutes = 11;
/**
 * To find the queues in which jobs have recently died, we examine this many of the most recent error groups (sets of
 * similar errors).
 */
const groupsSearched = 100;

/**
 * Returns the alerts to show this caller on the dashboard's overview page, most serious first. `queues` must contain
 * only the queues that the caller may list.
 */
export function attention(deps: LiveDeps, call: Call, queues: readonly QueueRow[], nowMs: number): Item[] {
  const parts = overviewPartsOf(call);
  return [
    ...(parts.includes("cluster") ? [...nodes(deps), ...storage(deps, call), ...disks(deps, call)] : []),
    ...queues.flatMap((queue) => noWorker(queue, nowMs)).sort(byJobs),
    ...queues.flatMap(parked).sort(byJobs),
    ...(parts.includes("errors") ? recentlyFailing(deps, call, queues, nowMs).sort(byJobs) : []),
    ...queues.flatMap((queue) => growing(deps, call, queue, nowMs)).sort(byJobs),
    ...(parts.includes("budgets") ? budgets(deps, call) : []),
    ...(parts.includes("webhooks") ? webhooks(deps, call) : []),
    ...(parts.includes("jobs") ? heldTooLong(deps, call, nowMs) : []),
  ].slice(0, itemsMax);
}

function byJobs(a: Item, b: Item): number {
  return Number((b.jobs ?? 0n) - (a.jobs ?? 0n));
}

function nodes({ membership }: LiveDeps): Item[] {
  if (membership === undefined) return [];
  return membership.nodes
    .all()
    .filter(({ id }) => !isReachable(membership, id))
    .map(({ name }) => ({ kind: "node", name, message: `node ${name} is unreachable` }));
}

function storage({ replica }: LiveDeps, call: Call): Item[] {
  const refusal = replica.rejectsNewWork(namespaceOfJobs(call));
  return refusal === undefined ? [] : [{ kind: "storage", message: `new jobs are rejected: ${refusal.message}` }];
}

function* disks(deps: LiveDeps, call: Call): Generator<Item> {
  for (const { id: name, reachable, archive, diskForecast, continuousBackup } of deps.clusterStatus(call).nodes ?? []) {
    if (!reachable) continue;
    if (continuousBackup?.problem)
      yield { kind: "backup", name, message: `continuous backup: ${continuousBackup.problem}` };
    const records = (archive?.damagedRecords ?? 0) + (archive?.lostRecords ?? 0);
    if (records > 0)
      yield {
        kind: "archive",
        name,
        message: `${records} ${records === 1 ? "record" : "records"} in the archive ${records === 1 ? "is" : "are"} damaged`,
      };
    if (diskForecast?.fullAt === undefined) continue;
    const hours = Math.round((1000 * Number(diskForecast.fullAt.seconds) - deps.clock.nowMs()) / hourMs);
    const time =
      hours < 2 ? "less than 2 hours" : hours < 48 ? `about ${hours} hours` : `about ${Math.round(hours / 24)} days`;
    yield { kind: "disk", name, message: `the disk will be full in ${time} at the current rate` };
  }
}

function noWorker(queue: QueueRow, nowMs: number): Item[] {
  const { name, pending, why } = queue;
  if (why === undefined || !lacksWorker(queue, nowMs)) return [];
  const jobs = BigInt(pending);
  return [
    { kind: "no_worker", name, message: why.message, since: timestamp(why.atMs ?? 0), jobs, why: reasonMessage(why) },
  ];
}

function parked({ name, parked }: QueueRow): Item[] {
  if (parked === 0) return [];
  const message = `${parked} ${parked === 1 ? "workflow is" : "workflows are"} parked in queue ${name}`;
  return [{ kind: "parked", name, message, jobs: BigInt(parked) }];
}

/**
 * Returns an alert for each queue that still has dead jobs and in which a job died within the last hour. The alert
 * names the queue's most recent error group (a set of similar errors), ignoring groups that are resolved, are muted or
 * have no dead jobs.
 */
function recentlyFailing(deps: LiveDeps, call: Call, queues: readonly QueueRow[], nowMs: number): Item[] {
  const deadNow = new Map(queues.filter(({ dead }) => dead > 0).map(({ name, dead }) => [name, dead]));
  const who = principalOf(call);
  const reads = readsOf(deps, call);
  const found = new Map<string, Item>();
  for (const one of deps.replica.engine.errorGroups(groupsSearched, knownQueues(who))) {
    if (one.lastMs < nowMs - hourMs) break;
    const name = ownName(who, one.queue);
    const left = deadNow.get(name);
    if (left === undefined || one.dead === 0 || found.has(name)) continue;
    if (one.state === "resolved" || one.state === "muted") continue;
    const points = reads.counts(name, nowMs - hourMs, nowMs).filter(({ dead }) => dead > 0);
    if (points.length === 0) continue;
    const died = points.reduce((sum, { dead }) => sum + dead, 0);
    const jobs = Math.min(died, left);
    const rest = left < died ? ` (${left} still dead)` : "";
    const [example] = one.sample.trim().split(/[\r\n]/, 1);
    const message = `${died} ${died === 1 ? "job" : "jobs"} died in queue ${name} in the last hour${rest}. Example error: ${example}`;
    const since = timestamp(points[0].atMs);
    found.set(name, { kind: "dying", name, message, since, jobs: BigInt(jobs), errorGroup: one.id });
  }
  return [...found.values()];
}

function growing(deps: LiveDeps, call: Call, queue: QueueRow, nowMs: number): Item[] {
  const { name, pending, why } = queue;
  const perSecond = queue.enqueuedPerSecond - queue.startedPerSecond;
  if (perSecond <= 0 || pending < growthMin || why?.code === ReasonCode.noWorker) return [];
  const trend = readsOf(deps, call).pendingTrend(name, nowMs, growthMinutes);
  const grows = trend.every((jobs, i) => i === 0 || jobs >= trend[i - 1]);
  if (!grows || pending - trend[0] < growthMin) return [];
  const since = timestamp(nowMs - (growthMinutes - 1) * 60_000);
  const message = `queue ${name} has grown from ${trend[0]} to ${pending} pending jobs in the last 10 minutes`;
  return [{ kind: "growing", name, message, since, jobs: BigInt(pending), perSecond, why: why && reasonMessage(why) }];
}

function budgets(deps: LiveDeps, call: Call): Item[] {
  return readsOf(deps, call)
    .budgets(deps.nowMs())
    .filter(({ exceeded }) => exceeded)
    .map(({ scope, target, spentUsd }) => ({
      kind: "budget",
      name: target,
      message: `the daily budget for ${scope === "global" ? "all queues" : `${scope} ${target}`} is exceeded: ${spentUsd.toFixed(2)} USD spent today`,
    }));
}

function webhooks(deps: LiveDeps, call: Call): Item[] {
  return webhooksOf(deps, call)
    .filter(({ enabled, dead }) => enabled && dead > 0)
    .map(({ id, dead, lastError, lastMs }) => ({
      kind: "webhook",
      name: id,
      message: `${dead} ${dead === 1 ? "delivery" : "deliveries"} to webhook ${id} failed permanently${lastError === "" ? "" : `: ${lastError}`}`,
      since: timestamp(lastMs),
    }));
}

function heldTooLong(deps: LiveDeps, call: Call, nowMs: number): Item[] {
  const reads = readsOf(deps, call);
  const since = reads
    .heldJobs(heldSearched)
    .map((id) => reads.heldSinceMs(parseJobId(id)!))
    .filter((ms) => ms !== 0 && ms < nowMs - heldMsMax);
  if (since.length === 0) return [];
  const message = `${since.length} held ${since.length === 1 ? "job has" : "jobs have"} been waiting for approval for more than a day`;
  return [{ kind: "held_too_long", message, since: timestamp(Math.min(...since)), jobs: BigInt(since.length) }];
}
