// Converts the engine's records to those of the model, so that the two can be compared.

import {
  bulkOutcomeNames,
  bulkStateNames,
  type BulkTaskRecord as EngineBulkTask,
  type QueueRecord as EngineQueue,
  type IterationInfo,
  jobMessage,
  jobStateNames,
  type QueriedJob,
} from "@corvo/engine";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { formatJobId, readBulkBlock } from "@corvo/protocol";
import { recordOf } from "./job-record.js";
import type { BulkTaskRecord, JobRecord, QueueRecord } from "./model/command.js";
import { actionOf } from "./wire/commands.js";

const text = new TextDecoder();

export function plainJob(record: QueriedJob, iterations: readonly IterationInfo[]): JobRecord {
  return {
    ...recordOf(jobMessage(record)),
    // A timestamp cannot show an expiry after the year 9999.
    expireMs: given(record.expireMs),
    waits: record.waits,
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
  };
}

export type WorkflowRecord = ReturnType<typeof plainWorkflow>;

/** Returns what the checks in `steps/` read of a job. */
export function plainWorkflow(job: QueriedJob) {
  const { id, state, attempt, holds, ending, cancelCause, undoing, tagsJson } = jobMessage(job);
  return {
    id,
    state: jobStateNames[state] as string,
    attempt,
    holdIds: holds.map((hold) => hold.id),
    isHeldForFailure: holds.some(({ kind }) => kind === HoldKind.FAILED_SEQUENCE),
    ending,
    cancelCause,
    undoing,
    tags: tagsJson,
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

/** Converts the engine's 0 to undefined. */
export function given(ms: number): number | undefined {
  return ms === 0 ? undefined : ms;
}
