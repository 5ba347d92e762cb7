// Converts the engine's records to those of the model, so that the two can be compared.

import {
  bulkOutcomeNames,
  bulkStateNames,
  type BulkTaskRecord as EngineBulkTask,
  type JobRecord as EngineJob,
  type QueueRecord as EngineQueue,
  type IterationInfo,
  jobStateNames,
} from "@corvo/engine";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { formatJobId, readBulkBlock } from "@corvo/protocol";
import type { BulkTaskRecord, JobRecord, JobState, QueueRecord } from "./model/command.js";
import { actionOf } from "./wire/commands.js";

const text = new TextDecoder();

export function plainJob(record: EngineJob, iterations: readonly IterationInfo[]): JobRecord {
  const {
    id,
    queue,
    priority,
    attempt,
    maxRetries,
    retryBaseDelayMs,
    retryMaxDelayMs,
    uniqueKey,
    workerId,
    hostname,
    parentId,
    createdMs,
  } = record;
  return {
    id,
    queue,
    state: jobStateNames[record.state] as JobState,
    payload: text.decode(record.payload),
    priority,
    attempt,
    maxRetries,
    retryBackoff: record.retryBackoff,
    retryBaseDelayMs,
    retryMaxDelayMs,
    uniqueKey,
    workerId,
    hostname,
    tags: text.decode(record.tags),
    progress: text.decode(record.progress),
    checkpoint: text.decode(record.checkpoint),
    result: text.decode(record.result),
    leaseExpiresMs: given(record.leaseExpiresMs),
    scheduledMs: given(record.scheduledMs),
    expireMs: given(record.expireMs),
    parentId,
    createdMs,
    startedMs: given(record.startedMs),
    completedMs: given(record.completedMs),
    failedMs: given(record.failedMs),
    cancelledMs: given(record.cancelledMs),
    errors: record.failures.map(({ attempt: at, kind, error, backtrace, atMs }) => ({
      attempt: at,
      kind: FailureKind[kind].toLowerCase(),
      error,
      backtrace,
      atMs,
    })),
    agent: record.agent,
    holdReason: record.holdReason,
    holds: record.holds.map(({ kind, id }) => `${HoldKind[kind].toLowerCase()} ${id}`),
    note: record.revisionNote,
    revisions: record.revisions,
    releases: record.releases,
    releaseReason: record.releaseReason,
    costUsd: record.costUsd,
    iterations: iterations.map((one) => ({
      ...{
        id: one.id,
        iteration: one.iteration,
        status: one.status,
        checkpoint: text.decode(one.checkpoint),
        holdReason: one.holdReason,
      },
      ...{ result: text.decode(one.result), costUsd: one.costUsd },
    })),
    batchId: record.batchId,
    scheduleId: record.scheduleId,
    scheduleSlotMs: given(record.scheduleSlotMs),
    chainId: chainIdOf(record.chainId),
    chainStep: record.chainStep,
    chainConfig: record.chainConfig.length > 0 ? (JSON.parse(text.decode(record.chainConfig)) as object) : undefined,
    waits: record.waits,
    fence: record.fence,
  };
}

export type WorkflowRecord = ReturnType<typeof plainWorkflow>;

/** Returns what the checks in `steps/` read of a job. */
export function plainWorkflow({ id, state, attempt, holds, ending, cancelCause, undoing, tags }: EngineJob) {
  return {
    id,
    state: jobStateNames[state] as string,
    attempt,
    holdIds: holds.map((hold) => hold.id),
    isHeldForFailure: holds.some(({ kind }) => kind === HoldKind.FAILED_SEQUENCE),
    ending,
    cancelCause,
    undoing,
    tags: text.decode(tags),
  };
}

export function plainQueue(queue: EngineQueue): QueueRecord {
  const {
    name,
    paused,
    maxConcurrency,
    maxDepth,
    rateLimit,
    rateWindowMs,
    createdMs,
    failed,
    oldestPendingMs,
    enqueued,
  } = queue;
  const { pending, active, held, completed, retrying, dead, cancelled, scheduled } = queue;
  const counts = { pending, active, held, completed, retrying, dead, cancelled, scheduled };
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
  if (total !== enqueued) throw new Error(`queue ${name} has ${enqueued} jobs and counts ${total}`);
  return {
    name,
    paused,
    maxConcurrency,
    maxDepth,
    maxGroupDepth: queue.maxGroupDepth,
    ageingMs: queue.ageingMs,
    rateLimit,
    rateWindowMs,
    createdMs,
    failed,
    counts,
    oldestPendingMs: given(oldestPendingMs),
  };
}

/** Converts a bulk task, and reads its jobs from these blocks. */
export function plainBulkTask(task: EngineBulkTask, blocks: readonly Uint8Array[]): BulkTaskRecord {
  const {
    id,
    action,
    queue,
    priority,
    state,
    total,
    processed,
    affected,
    notFound,
    wrongState,
    refused: rejected,
    createdMs,
    stepMs,
    endedMs,
  } = task;
  const items = blocks
    .map(readBulkBlock)
    .flatMap(({ seqs, times, outcomes }) =>
      seqs.map((seq, i) => ({ jobId: formatJobId(times[i], seq), outcome: bulkOutcomeNames[outcomes[i]] })),
    );
  return {
    ...{
      id,
      action: actionOf(action),
      queue,
      priority,
      status: bulkStateNames[state],
      total,
      processed,
      affected,
      notFound,
      wrongState,
      refused: rejected,
    },
    ...{ createdMs, stepMs, endedMs: given(endedMs), items },
  };
}

/** Treats all IDs that the server created as equal. */
export function chainIdOf(id: string): string {
  return /^chn_[0-9a-f]{26}$/.test(id) ? "new" : id;
}

/** Converts the engine's 0 to undefined. */
export function given(ms: number): number | undefined {
  return ms === 0 ? undefined : ms;
}
