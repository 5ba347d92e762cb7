// Converts the model's jobs and queues to the records that are compared with the engine's.

import { iterationRecords } from "./agent.js";
import type { JobRecord, QueueRecord } from "./command.js";
import { groupOf } from "./groups.js";
import { needsDecision } from "./holds.js";
import type { Job, Queue, State } from "./state.js";
import { chainConfig, ended, shownChainId, waitsFor } from "./workflows.js";

export function jobRecord(state: State, job: Job): JobRecord {
  return {
    id: job.id,
    queue: job.queue,
    state: job.state,
    payload: job.payload,
    priority: job.priority,
    attempt: job.attempt,
    maxRetries: job.maxRetries,
    retryBackoff: job.retryBackoff,
    retryBaseDelayMs: job.retryBaseDelayMs,
    retryMaxDelayMs: job.retryMaxDelayMs,
    uniqueKey: job.uniqueKey,
    workerId: job.workerId,
    hostname: job.hostname,
    tags: job.tags,
    progress: job.progress,
    checkpoint: job.checkpoint,
    result: job.result,
    leaseExpiresMs: job.leaseEndsServingMs === undefined ? undefined : job.leaseEndsServingMs + state.pausedMs,
    scheduledMs: job.dueMs,
    expireMs: job.expireMs,
    parentId: job.parentId,
    createdMs: job.createdMs,
    startedMs: job.startedMs,
    completedMs: job.completedMs,
    failedMs: job.failedMs,
    cancelledMs: job.cancelledMs,
    errors: job.errors.map((error) => ({ ...error })),
    agent: job.agent && { ...job.agent, iteration: job.iteration, totalCostUsd: job.agentCostNanos / 1e9 },
    holdReason: job.state === "held" ? job.holds[0].reason : "",
    holds: job.holds.filter((one) => !ended(job) || needsDecision(one)).map(({ kind, id }) => `${kind} ${id}`),
    note: job.note,
    revisions: job.revisions,
    releases: job.releases,
    releaseReason: job.releaseReason,
    costUsd: job.costNanos / 1e9,
    iterations: iterationRecords(job),
    batchId: job.batchId,
    scheduleId: job.schedule?.id ?? "",
    scheduleSlotMs: job.slotMs,
    chainId: shownChainId(job.chainId),
    chainStep: job.chainStep,
    chainConfig: chainConfig(job),
    waits: ended(job) ? 0 : waitsFor(job) + Number(job.isBehind ?? false) + Number(state.hasRevokedLease(job)),
    fence: job.state === "active" ? job.fence : 0,
  };
}

export function queueRecord(state: State, queue: Queue): QueueRecord {
  const counts = { pending: 0, active: 0, held: 0, completed: 0, retrying: 0, dead: 0, cancelled: 0, scheduled: 0 };
  for (const job of state.jobs.values()) if (job.queue === queue.name) counts[job.state]++;
  const { name, paused, maxConcurrency, maxDepth, rateLimit, rateWindowMs, createdMs, failed } = queue;
  return {
    name,
    paused: paused || state.isPausedByPattern(name),
    maxConcurrency,
    maxDepth,
    maxGroupDepth: queue.maxGroupDepth,
    ageingMs: queue.ageingMs,
    rateLimit,
    rateWindowMs,
    createdMs,
    failed,
    counts,
    oldestPendingMs: oldestPendingMs(queue),
  };
}

/** Returns when the next plain job was created, or the job with limits or a group that has waited longest. */
function oldestPendingMs({ lines, arrivals }: Queue): number | undefined {
  const plain = lines.flat().find((job) => groupOf(job) === undefined);
  const grouped = arrivals.find((job) => groupOf(job) !== undefined);
  return plain && grouped ? Math.min(plain.createdMs, grouped.createdMs) : (plain ?? grouped)?.createdMs;
}
