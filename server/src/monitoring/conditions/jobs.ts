// The conditions of a shard's queues, and of the other things that belong to its namespaces.

import { ReasonCode } from "@corvo/engine";
import { ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { plural, quoted, shortDuration } from "@corvo/protocol";
import { freeMemory } from "./free-memory.js";
import { error, type JobsRow, type Queue, warning } from "./row.js";
import { webhookRows } from "./webhooks.js";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
/** A queue is growing if it has gained at least this many pending jobs in ten minutes. */
const growthMin = 100;
const heldMsMax = 24 * hourMs;
const heldSearched = 500;

/**
 * The Celery adapter keeps replies and broadcasts in queues with this prefix, and deletes them when nobody reads them
 * any more. Such queues raise no conditions.
 */
export const isTemporary = (queue: string): boolean => /(^|::)celery-temp\./.test(queue);

/** Describes the recent deaths in a queue that still has dead jobs, by the newest error group of the wanted sort. */
function deaths({ queue, errors, reads, nowMs }: Queue, ofLeases: boolean) {
  const group = errors
    .get(queue.name)
    ?.find(({ kind, dead }) => dead > 0 && (kind === FailureKind.LEASE_EXPIRED) === ofLeases);
  if (group === undefined || queue.dead === 0) return undefined;
  const points = reads.counts(queue.name, nowMs - hourMs, nowMs).filter(({ dead }) => dead > 0);
  if (points.length === 0) return undefined;
  const died = points.reduce((sum, { dead }) => sum + dead, 0);
  return {
    group,
    died,
    facts: {
      sinceMs: Math.max(points[0].atMs, queue.createdMs),
      jobs: Math.min(died, queue.dead),
      errorGroup: group.id,
    },
  };
}

export const queueRows: readonly JobsRow<Queue>[] = [
  {
    kind: Kind.NO_WORKER,
    severity: error,
    area: "queues",
    needs: "queues",
    find: ({ queue: { name, pending, readySinceMs, why }, nowMs }) =>
      why?.code === ReasonCode.noWorker &&
      readySinceMs <= nowMs - minuteMs && {
        message: `queue ${name} has ${plural(pending, "pending job")}, but no worker is fetching from it`,
        sinceMs: Math.max(readySinceMs, why.atMs ?? 0),
        jobs: pending,
      },
    remedy: "start a worker for this queue, and check that producers and workers use the same queue name",
    runbook: "docs/operations/troubleshooting-jobs.md#a-queue-has-no-workers",
    // Workers need time to reconnect after a restart or a change of leader.
    logAfterMs: 15_000,
  },
  {
    kind: Kind.WORKERS_CRASHING,
    severity: error,
    area: "workers",
    needs: "errors",
    find(source) {
      const found = deaths(source, true);
      if (found === undefined) return undefined;
      const message = `jobs died in queue ${source.queue.name}, because their workers stopped responding; the latest lease that expired was that of job ${found.group.lastJobId}`;
      return { message, ...found.facts };
    },
    remedy:
      "the jobs may be crashing their workers, so look at them with corvo search --state dead and read the workers' logs before you retry them",
    runbook: "docs/operations/troubleshooting-jobs.md#workers-are-crashing",
  },
  {
    kind: Kind.LEASES_EXPIRING,
    severity: warning,
    area: "workers",
    needs: "errors",
    find(source) {
      const { queue, errors, nowMs } = source;
      const group = errors.get(queue.name)?.find(({ kind }) => kind === FailureKind.LEASE_EXPIRED);
      if (group === undefined || group.lastMs < nowMs - 10 * minuteMs || deaths(source, true)) return undefined;
      const message = `a worker stopped responding while it ran job ${group.lastJobId} in queue ${queue.name}`;
      return { message, sinceMs: group.lastMs, errorGroup: group.id };
    },
    remedy: "check whether the worker crashed, was killed or is blocked",
    runbook: "docs/operations/troubleshooting-jobs.md#workers-are-crashing",
  },
  {
    kind: Kind.PARKED,
    severity: warning,
    area: "queues",
    needs: "queues",
    find: ({ queue: { name, parked } }) =>
      parked > 0 && { message: `queue ${name} has ${plural(parked, "parked workflow")}`, jobs: parked },
    remedy: "see the causes with corvo error list --parked, and then retry or cancel the workflows",
    runbook: "docs/operations/troubleshooting-jobs.md#workflows-are-parked",
  },
  {
    kind: Kind.DYING,
    severity: warning,
    area: "queues",
    needs: "errors",
    find(source) {
      const found = deaths(source, false);
      if (found === undefined) return undefined;
      const { name, dead } = source.queue;
      const rest = dead < found.died ? ` (${dead} still dead)` : "";
      const message = `${plural(found.died, "job")} died in queue ${name} in the last hour${rest}`;
      return { message, ...found.facts };
    },
    remedy: "see the causes with corvo error list",
    runbook: "docs/operations/troubleshooting-jobs.md#jobs-are-dying",
  },
  {
    kind: Kind.GROWING,
    severity: warning,
    area: "queues",
    needs: "queues",
    find({ queue: { name, pending, why, enqueuedPerSecond, startedPerSecond, createdMs }, reads, nowMs }) {
      if (enqueuedPerSecond <= startedPerSecond || pending < growthMin || why?.code === ReasonCode.noWorker)
        return undefined;
      // Eleven samples that are a minute apart span ten minutes.
      const trend = reads.pendingTrend(name, nowMs, 11);
      if (pending - trend[0] < growthMin || trend.some((jobs, i) => jobs < trend[i - 1])) return undefined;
      const message = `queue ${name} has grown from ${trend[0]} to ${pending} pending jobs in the last 10 minutes`;
      const minutesAgo = trend.length - 2 - trend.lastIndexOf(trend[0]);
      const beganMs = (Math.floor(nowMs / minuteMs) - Math.max(0, minutesAgo)) * minuteMs;
      return { message, sinceMs: Math.max(beganMs, createdMs), jobs: pending };
    },
    remedy: "start more workers, or raise the limit that holds the queue back",
    runbook: "docs/operations/troubleshooting-jobs.md#jobs-are-waiting-too-long",
  },
  {
    kind: Kind.JOBS_WAITING,
    severity: warning,
    area: "queues",
    needs: "queues",
    find: ({ queue: { name, paused, pending, readySinceMs, why }, nowMs }) =>
      readySinceMs < nowMs - 10 * minuteMs &&
      !paused &&
      why?.code !== ReasonCode.noWorker && {
        message: `a job in queue ${name} has been waiting for ${shortDuration(nowMs - readySinceMs)}`,
        sinceMs: readySinceMs,
        jobs: pending,
      },
    remedy: "start more workers, or raise the limit that holds the queue back",
    runbook: "docs/operations/troubleshooting-jobs.md#jobs-are-waiting-too-long",
  },
];

export const namespaceRows: readonly JobsRow[] = [
  {
    kind: Kind.NAMESPACE_FULL,
    severity: error,
    area: "namespace",
    needs: "cluster",
    find({ shard: { replica }, namespaces }) {
      if (replica.rejectsNewWork(undefined, "largeQueue")) return undefined;
      return namespaces.flatMap((subject) => {
        const refusal = replica.rejectsNewWork(subject, "largeQueue");
        if (refusal === undefined) return [];
        const cause = refusal.reason === "MEMORY_FULL" ? replica.engine.memoryCause(subject) : "jobs";
        const found = { subject, message: `a namespace is full: ${refusal.message}` };
        return cause === "jobs" ? found : { ...found, remedy: freeMemory[cause] };
      });
    },
    remedy: "start more workers for its queues, or delete jobs that you do not need",
    runbook: "docs/operations/troubleshooting.md#jobs-are-rejected",
  },
  {
    kind: Kind.BREAKER_TRIPPED,
    severity: warning,
    area: "limits",
    needs: "limits",
    find: ({ reads, nowMs }) =>
      reads.trippedLimits().map(({ name, namespace, key, keys, pending, error: example, trippedMs, probeMs }) => {
        const subject = namespace === "" ? name : `${namespace}::${name}`;
        const forKey = key === "" ? "" : ` for key ${quoted(key)}`;
        const others = keys === 1 ? "" : ` and ${plural(keys - 1, "other key")}`;
        const probe = probeMs > nowMs ? `in ${shortDuration(Math.ceil((probeMs - nowMs) / 1000) * 1000)}` : "due";
        const message = `the circuit breaker of limit ${subject} has tripped${forKey}${others}, and the next probe is ${probe}`;
        return { subject, message, example, sinceMs: trippedMs, jobs: pending };
      }),
    remedy: "check the service that the jobs call; they continue by themselves when it is back",
    runbook: "docs/operations/troubleshooting-jobs.md#a-circuit-breaker-has-tripped",
  },
  {
    kind: Kind.BUDGET_EXCEEDED,
    severity: warning,
    area: "budgets",
    needs: "budgets",
    find: ({ reads, nowMs }) =>
      reads
        .budgets(nowMs)
        .filter(({ exceeded }) => exceeded)
        .map(({ scope, target, spentUsd }) => ({
          subject: target,
          message: `the daily budget for ${scope === "global" ? "all queues" : `${scope} ${target}`} is exceeded: ${spentUsd.toFixed(2)} USD spent today`,
        })),
    remedy: "raise the budget with corvo budget set, or wait until midnight UTC",
  },
  ...webhookRows,
  {
    kind: Kind.HELD_TOO_LONG,
    severity: warning,
    area: "holds",
    needs: "jobs",
    find({ reads, nowMs }) {
      const times = reads
        .heldJobs({ max: heldSearched })
        .map(({ sinceMs }) => sinceMs)
        .filter((ms) => ms < nowMs - heldMsMax);
      const atLeast = times.length === heldSearched ? "at least " : "";
      const message = `${atLeast}${plural(times.length, "held job has", "held jobs have")} been waiting for approval for more than a day`;
      return times.length > 0 && { message, sinceMs: Math.min(...times), jobs: times.length };
    },
    remedy: "approve or reject the jobs in the dashboard's inbox",
  },
];
