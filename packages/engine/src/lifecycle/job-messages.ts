// Builds the API's `Job` and `JobSummary`. The fields that repeat an option of `EnqueueRequest` are not listed here,
// because the generated `newJob` and `newJobSummary` fill them.

import { create } from "@bufbuild/protobuf";
import type { Job, JobError } from "@corvo/gen/corvo/v1/job_pb.js";
import { detailOptions, listedOptions } from "@corvo/gen/corvo/v1/option_masks.js";
import { AwaitedStepSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { type JobFields, newJob, newJobSummary } from "@corvo/gen/corvo/v1/shown_options.js";
import { JobArtifactReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type AgentState, AgentStateSchema, JobArtifactSchema, UndoingSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { errorCause, errorCauseOfLevel1, errorWordsOfLevel1, firstLine, timestamp } from "@corvo/protocol";
import { usdOf } from "../core/money.js";
import { decode, textOf } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { backoffName, baseDelayMs, maxDelayMs } from "./fail.js";
import type { QueriedJob } from "./queried-job.js";

/** It reads all of the job's values. `waitingFor` stays empty, because that needs other jobs from the archive. */
export function jobMessage(job: QueriedJob): Job {
  const message = newJob(job.request, fieldsOf(job));
  message.payloadJson = textOf(job.payload);
  message.checkpointJson = textOf(job.checkpoint);
  message.resultJson = textOf(job.result);
  message.options = detailOptions(job.request);
  message.errors = errorsOf(job);
  message.undoing = undoingOf(job);
  return message;
}

/** Leaves the fields empty that a summary does not need or must not read. */
function fieldsOf(job: QueriedJob): JobFields {
  const { request, document, holds } = job;
  return {
    id: job.id,
    queue: job.queue,
    state: job.state,
    payloadJson: "",
    hiddenFields: [],
    priority: job.priority,
    attempt: job.attempt,
    maxRetries: job.maxRetries,
    retryBackoff: backoffName(request.retryBackoff),
    retryBaseDelayMs: BigInt(baseDelayMs(request)),
    retryMaxDelayMs: BigInt(maxDelayMs(request)),
    stableKey: request.stableKey || job.id,
    chainId: job.chainId,
    chainConfigJson: job.chainConfigJson,
    waitingFor: [],
    options: undefined,

    workerId: job.workerId,
    hostname: job.hostname,
    fence: BigInt(job.fence),
    createdAt: timestamp(job.createdMs),
    scheduledAt: timestamp(job.scheduledMs),
    scheduleSlotAt: timestamp(request.scheduleSlotMs),
    expireAt: timestamp(job.expireMs),
    startedAt: timestamp(job.startedMs),
    leaseExpiresAt: timestamp(job.leaseExpiresMs),
    completedAt: timestamp(job.completedMs),
    failedAt: timestamp(job.failedMs),
    cancelledAt: timestamp(job.cancelledMs),

    progressJson: document.progressJsonText,
    checkpointJson: "",
    resultJson: "",
    resultError: document.resultErrorText,
    artifacts: artifactsOf(job).map((artifact) => create(JobArtifactSchema, artifact)),
    errors: [],
    releases: document.releases,
    releaseReason: document.releaseReasonText,
    cancelCause: document.cancelCause,

    agent: agentOf(job),
    costUsd: usdOf(document.costNanos),
    holds,
    holdReason: (job.state === JobState.held && holds[0]?.reason) || "",
    revisionNote: document.revisionNoteText,
    revisions: document.revisions,
    changedIndex: BigInt(document.changedIndex),

    stepCount: job.stepCount,
    parentStep: document.parentStepText,
    awaited: job.awaited && create(AwaitedStepSchema, job.awaited),
    ending: document.ending,
    undoCount: document.undoCount,
    undoneCount: document.undoneCount,
    pointOfNoReturn: document.pointOfNoReturnText,
    undoing: undefined,
    retriedAs: document.retriedAsText,
  };
}

const lastErrorCharsMax = 256;

/** It reads none of the job's values, so the caller decides about the payload. */
export function summaryMessage(job: QueriedJob, level: number): JobSummary {
  const fields = fieldsOf(job);
  const holds = job.state === JobState.held ? fields.holds : [];
  const failure = job.failures.at(-1);
  return newJobSummary(job.request, {
    ...fields,
    payloadOmitted: false,
    lastError: failure ? firstLine(failure.error.slice(0, lastErrorCharsMax)) : "",
    errorGroup: failure ? errorGroupOf(job.queue, failure, level) : "",
    why: undefined,
    options: listedOptions(job.request),
    agent: fields.agent && { ...fields.agent, iterationTimeout: "" },
    holds,
    heldAt: holds[0]?.createdAt,
  });
}

function errorGroupOf(queue: string, failure: QueriedJob["failures"][number], level: number): string {
  if (level >= 2) return errorCause(queue, failure);
  return errorCauseOfLevel1(queue, failure.kind, errorWordsOfLevel1(failure.error));
}

function errorsOf(job: QueriedJob): JobError[] {
  const { failures, failuresTotal } = job.document;
  return failures.map((failure, i) => ({
    $typeName: "corvo.v1.JobError",
    id: BigInt(failuresTotal - failures.length + 1 + i),
    jobId: job.id,
    attempt: failure.attempt,
    kind: failure.kind,
    error: failure.errorText,
    errorType: failure.errorTypeText,
    backtrace: textOf(job.read("backtrace", failure.backtraceBytes)),
    workerId: failure.workerIdText,
    workerVersion: failure.workerVersionText,
    startedAt: timestamp(failure.startedAtMs),
    createdAt: timestamp(failure.atMs),
  }));
}

export function artifactsOf({ document }: QueriedJob): { name: string; url: string }[] {
  return document.artifactsBytes.map((bytes) => {
    const { name, url } = new JobArtifactReader().read(bytes);
    return { name, url };
  });
}

export function agentOf({ request, document }: QueriedJob): AgentState | undefined {
  if (!request.hasAgent) return undefined;
  const { maxIterations, maxCostUsd, iterationTimeout } = request.agent;
  return create(AgentStateSchema, {
    maxIterations: Math.max(0, maxIterations),
    maxCostUsd: Math.max(0, maxCostUsd),
    iterationTimeout,
    iteration: Math.max(1, document.iteration),
    totalCostUsd: usdOf(document.agentCostNanos),
  });
}

function undoingOf(job: QueriedJob): Job["undoing"] {
  const { hasUndoing, undoingBytes, hasUndoingResultJson, undoingResultJsonBytes } = job.document;
  if (!hasUndoing) return undefined;
  const undoing = decode(UndoingSchema, undoingBytes);
  if (hasUndoingResultJson) undoing.resultJson = textOf(job.read("undoing", undoingResultJsonBytes));
  return undoing;
}
