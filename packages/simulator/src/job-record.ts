// Converts a job as the API returns it to the model's record, so that the two can be compared.
import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { FailureKind, type Job, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobRecord, JobState as State } from "./model/command.js";

export function recordOf(job: Job): JobRecord {
  return {
    id: job.id,
    queue: job.queue,
    state: JobState[job.state].toLowerCase() as State,
    payload: job.payloadJson,
    priority: job.priority,
    attempt: job.attempt,
    maxRetries: job.maxRetries,
    retryBackoff: job.retryBackoff,
    retryBaseDelayMs: Number(job.retryBaseDelayMs),
    retryMaxDelayMs: Number(job.retryMaxDelayMs),
    uniqueKey: job.uniqueKey,
    workerId: job.workerId,
    hostname: job.hostname,
    tags: job.tagsJson,
    progress: job.progressJson,
    checkpoint: job.checkpointJson,
    result: job.resultJson,
    leaseExpiresMs: ms(job.leaseExpiresAt),
    scheduledMs: ms(job.scheduledAt),
    expireMs: ms(job.expireAt),
    parentId: job.parentId,
    createdMs: ms(job.createdAt) ?? 0,
    startedMs: ms(job.startedAt),
    completedMs: ms(job.completedAt),
    failedMs: ms(job.failedAt),
    cancelledMs: ms(job.cancelledAt),
    errors: job.errors.map(({ attempt, kind, error, backtrace, createdAt }) => ({
      kind: FailureKind[kind].toLowerCase(),
      attempt,
      error,
      backtrace,
      atMs: ms(createdAt) ?? 0,
    })),
    agent: job.agent && {
      maxIterations: job.agent.maxIterations,
      maxCostUsd: job.agent.maxCostUsd,
      iterationTimeout: job.agent.iterationTimeout,
      iteration: job.agent.iteration,
      totalCostUsd: job.agent.totalCostUsd,
    },
    holdReason: job.holdReason,
    holds: job.holds.map(({ kind, id }) => `${HoldKind[kind].toLowerCase()} ${id}`),
    note: job.revisionNote,
    revisions: job.revisions,
    releases: job.releases,
    releaseReason: job.releaseReason,
    costUsd: job.costUsd,
    iterations: [],
    batchId: job.batchId,
    scheduleId: job.scheduleId,
    scheduleSlotMs: ms(job.scheduleSlotAt),
    chainId: chainIdOf(job.chainId),
    chainStep: job.chainStep,
    chainConfig: job.chainConfigJson ? (JSON.parse(job.chainConfigJson) as object) : undefined,
    waits: job.waitingFor.filter(({ met }) => !met).length,
    fence: Number(job.fence),
  };
}

function ms(time: Timestamp | undefined): number | undefined {
  return time && timestampMs(time);
}

/** Treats all IDs that the server created as equal. */
export function chainIdOf(id: string): string {
  return /^chn_[0-9a-f]{26}$/.test(id) ? "new" : id;
}
