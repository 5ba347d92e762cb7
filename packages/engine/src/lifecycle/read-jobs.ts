// Turns the stored bytes of live and finished jobs into records for the API.

import { JobDocumentReader, type JobFailureReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { type CancelCause, FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import type { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import {
  type AgentConfigReader,
  type ChainStepReader,
  EnqueueRequestReader,
  JobArtifactReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { UndoingSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, jobOptionsToJson, limits, shortCopy } from "@corvo/protocol";
import { readDocument } from "../core/document.js";
import type { JobView } from "../core/job-view.js";
import { ArchivedJob, checkpointOf } from "../core/job-view.js";
import { timesParked } from "../core/lists.js";
import { usdOf } from "../core/money.js";
import { copyBytes, LazyValues } from "../core/read-values.js";
import { canAccess, findQueueByFullName, visibleRecord } from "../core/resolve.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { decode, encodeUtf8, textOf } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { memoryNeedOf } from "../core/tables/memory-lines.js";
import type { Queue } from "../core/tables/queues.js";
import { isReference, valueLength } from "../core/tables/value-reference.js";
import { chainNameFor, nameFor, serverTenant, type Tenant, writtenNameFor } from "../core/tenant.js";
import { priorityOf } from "./enqueue.js";
import { backoffName, baseDelayMs, maxDelayMs } from "./fail.js";
import { holdsIn, rulesOf } from "./holds.js";

/**
 * Everything that is known about a job. Times are Unix milliseconds, and JSON values are UTF-8 bytes. A value that is
 * not set is 0 or empty. `corvo.v1.Job` and `JobDocument` document the fields that they have too.
 *
 * A large `payload`, `checkpoint`, `result` or `backtrace` is read from the archive when you first use it, which throws if
 * it is damaged. Use it before you wait for anything else, because it can be erased once the job has changed. Spreading
 * the record reads all of them.
 */
export type JobRecord = ReturnType<typeof recordOf> & {
  /** Describes the problem once one of those texts has been returned as empty because it could not be read. */
  unreadable?: string;
};

const emptyObject = encodeUtf8("{}");
const request = new EnqueueRequestReader();
const archived = new ArchivedJob();

/** Reads an unfinished job. */
export function liveRecord(s: State, tenant: Tenant, row: number): JobRecord {
  const { jobs } = s;
  const record = recordOf(s, tenant, s.queueOfJob(row), s.job(row));
  const { state } = record;
  record.stepCount = s.hooks.countSteps.first(jobs.flags(row), s, row) ?? 0;
  const awaited = s.waitingSteps.longestOf(row);
  record.awaited = awaited && { name: awaited.name, waitingFor: awaited.kind };
  record.expireMs = Math.abs(jobs.expireMs(row));
  const parkings = s.registry.parkingCounters.reduce((sum, counter) => sum + timesParked(s, row, counter), 0);
  record.waits = parkings - memoryNeedOf(s.jobs, row);
  if (state === JobState.active) {
    record.leaseExpiresMs = jobs.dueMs(row) + s.pausedMs;
    record.fence = jobs.fence(row);
  } else if (state !== JobState.pending) record.scheduledMs = jobs.dueMs(row);
  const worker = jobs.worker(row) === 0 ? undefined : s.workers.byNumber[jobs.worker(row)]!;
  record.hasWorker = worker !== undefined;
  if (worker !== undefined) {
    record.workerId = textOf(worker.name, 0, worker.idBytes);
    record.hostname = textOf(worker.name, worker.idBytes, worker.name.length);
  }
  return record;
}

export function traceparentOf(s: State, row: number): Uint8Array | undefined {
  const r = s.readRequest(row, request);
  return r.hasTraceparent ? r.traceparentBytes : undefined;
}

/** Returns the queue of an archived job, or undefined if the record is outdated or the tenant may not see it. */
export function archivedQueue(s: State, tenant: Tenant, bytes: Uint8Array, place: ArchivePlace): Queue | undefined {
  const r = archived.read(bytes);
  if (visibleRecord(s, r, place.segment, place.offset) <= 0) return undefined;
  const queue = findQueueByFullName(s, r.queueBytes);
  return queue !== undefined && canAccess(tenant, queue) ? queue : undefined;
}

/** Reads an archived job. Returns undefined if the record is outdated or the tenant may not see it. */
export function archivedRecord(
  s: State,
  tenant: Tenant,
  bytes: Uint8Array,
  place: ArchivePlace,
): JobRecord | undefined {
  const queue = archivedQueue(s, tenant, bytes, place);
  return queue && finishedRecord(s, tenant, queue, archived);
}

/**
 * Reads a job as it was when it finished, even if it was retried or deleted since. Returns undefined if its queue is
 * gone.
 */
export function endedRecord(s: State, bytes: Uint8Array): JobRecord | undefined {
  const r = archived.read(bytes);
  const queue = findQueueByFullName(s, r.queueBytes);
  return queue && finishedRecord(s, serverTenant, queue, r);
}

function finishedRecord(s: State, tenant: Tenant, queue: Queue, job: ArchivedJob): JobRecord {
  const record = recordOf(s, tenant, queue, job);
  record.stepCount = s.hooks.countSteps.first(job.jobFlags, s, job) ?? 0;
  record.expireMs = job.expireMs;
  record.endedIndex = job.endedIndex;
  if (job.state === JobState.completed) record.completedMs = job.endedMs;
  if (job.state === JobState.cancelled) record.cancelledMs = job.endedMs;
  record.hasWorker = job.workerIdEnd > 0; // The ID can be present although it is empty.
  record.workerId = job.workerIdText;
  record.hostname = job.hostnameText;
  return record;
}

/** The tenant to whom a job is shown, and the job's own namespace, `home`. Together they determine how names appear. */
interface Shown {
  s: State;
  tenant: Tenant;
  home: number;
}

/** Builds the parts of a record that unfinished and finished jobs have in common. */
function recordOf(s: State, tenant: Tenant, queue: Queue, job: JobView) {
  const { id, seq, createdMs, state } = job;
  // The record outlives the view, so it refers to copies.
  const r = new EnqueueRequestReader().read(job.requestBytes.slice());
  const d = new JobDocumentReader().read(job.documentBytes.slice());
  const values = new LazyValues(s, { seq, createdMs });
  const isHeld = state === JobState.held;
  const holds = holdsIn(d).filter((hold) => isHeld || rulesOf(s, hold).needsDecision);
  const record = {
    id,
    seq,
    createdMs,
    state,
    queue: nameFor(tenant, queue),
    attempt: job.attempt,
    startedMs: job.startedMs,
    failedMs: job.failedMs,
    /** The job's texts that are in the archive. Warm them before you use them, so that the main thread does not wait. */
    values: values.ranges,

    /** The stored `EnqueueRequest`, which has all options of the job. Its payload and checkpoint may be references. */
    request: r.encoded,
    payload: r.hasPayloadJson ? r.payloadJsonBytes : emptyObject,
    tags: r.tagsJsonBytes,
    priority: priorityOf(r.buf, r.priorityStart, r.priorityEnd),
    maxRetries: r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault,
    retryBackoff: backoffName(r.retryBackoff),
    retryBaseDelayMs: baseDelayMs(r),
    retryMaxDelayMs: maxDelayMs(r),
    uniqueKey: r.uniqueKey,
    idempotencyKey: r.idempotencyKey,
    stableKey: r.stableKey || id,
    callbackUrl: r.callbackUrl,
    traceparent: r.traceparent,
    codeqCommand: r.codeqCommand,
    codeqTraceState: r.codeqTraceState,
    codeqMaxAttempts: r.codeqMaxAttempts,
    parentId: r.parentId,
    batchId: r.batchId,
    chainId: chainNameFor(s, tenant, queue.namespace, r.chainId),
    chainStep: r.hasChainStep ? r.chainStep : undefined,
    chainConfig: chainConfig({ s, tenant, home: queue.namespace }, r),
    /** The IDs of all jobs that this job depends on, including those that have completed. */
    dependsOn: r.dependsOn,
    scheduleId: r.scheduleId,
    scheduleSlotMs: r.scheduleSlotMs,
    agent: r.hasAgent ? agentOf(r.agent, d) : undefined,

    progress: d.progressJsonBytes,
    checkpoint: checkpointOf({ request: r, document: d }),
    result: d.resultJsonBytes,
    resultError: d.resultErrorText,
    /** The stored failures, oldest first. */
    failures: d.failures.map((failure) => failureOf(failure, values)),
    failuresTotal: d.failuresTotal,
    /** For a finished job, these are the holds that still need a decision. */
    holds,
    holdReason: (isHeld && holds[0]?.reason) || "",
    revisionNote: d.revisionNoteText,
    revisions: d.revisions,
    releases: d.releases,
    releaseReason: d.releaseReasonText,
    cancelCause: d.cancelCause as CancelCause,
    costUsd: usdOf(d.costNanos),
    parentStep: d.parentStepText,
    lineage: d.hasLineage ? d.lineageBytes : undefined,
    ending: d.ending,
    undoCount: d.undoCount,
    undoneCount: d.undoneCount,
    pointOfNoReturn: d.pointOfNoReturnText,
    undoing: d.hasUndoing ? decode(UndoingSchema, d.undoingBytes) : undefined,
    retriedAs: d.retriedAsText,
    artifacts: d.artifactsCount > 0 ? d.artifactsBytes.map(artifactOf) : undefined,
    codeqError: d.codeqErrorText || undefined,
    codeqResultJson: d.codeqResultJsonText || undefined,

    // `liveRecord` and `finishedRecord` fill in the rest.
    /** Whether a worker holds the job, or held it when it was cancelled. Its ID and hostname may still be empty. */
    hasWorker: false,
    workerId: "",
    hostname: "",
    fence: 0,
    leaseExpiresMs: 0,
    scheduledMs: 0,
    expireMs: 0,
    completedMs: 0,
    cancelledMs: 0,
    /** The log index at which the job finished. */
    endedIndex: 0,
    stepCount: 0,
    awaited: undefined as { name: string; waitingFor: WaitKind } | undefined,
    /** The number of dependencies that have not completed, plus 1 if the job waits for its sequence. */
    waits: 0,
  };
  values.resolve(record, "payload", record.payload, copyBytes);
  values.resolve(record, "checkpoint", record.checkpoint, copyBytes);
  values.resolve(record, "result", record.result, copyBytes);
  if (d.hasUndoingResultJson) {
    const { undoing } = record;
    values.resolve(record, "undoing", d.undoingResultJsonBytes, (bytes) => ({ ...undoing, resultJson: textOf(bytes) }));
  }
  // A job that has failed because of the damage stays readable, so that people can see its error.
  values.toleratesDamage = record.failures.at(-1)?.kind === FailureKind.DAMAGED;
  return record;
}

function agentOf(config: AgentConfigReader, d: JobDocumentReader) {
  return {
    maxIterations: Math.max(0, config.maxIterations),
    maxCostUsd: Math.max(0, config.maxCostUsd),
    iterationTimeout: config.iterationTimeout,
    iteration: Math.max(1, d.iteration),
    totalCostUsd: usdOf(d.agentCostNanos),
  };
}

function failureOf(f: JobFailureReader, values: LazyValues) {
  const failure = {
    attempt: f.attempt,
    kind: f.kind as FailureKind,
    error: f.errorText,
    errorType: f.errorTypeText,
    step: f.stepText,
    backtrace: f.backtraceText,
    atMs: f.atMs,
    workerId: f.workerIdText,
    workerVersion: f.workerVersionText,
    startedMs: f.startedAtMs,
  };
  values.resolve(failure, "backtrace", f.backtraceBytes, textOf);
  return failure;
}

function artifactOf(bytes: Uint8Array): { name: string; url: string } {
  const { name, url } = new JobArtifactReader().read(bytes);
  return { name, url };
}

/** Returns the API's `chain_config`: the job's chain and dependencies, or else the value that the client sent. */
function chainConfig(shown: Shown, r: EnqueueRequestReader): Uint8Array {
  if (!r.hasChain && r.dependsOnCount === 0) return r.chainConfigJsonBytes;
  const fields: string[] = [];
  if (r.hasChain) {
    const { chain } = r;
    fields.push(`"steps":[${chain.steps.map((step) => stepJson(shown, step)).join(",")}]`);
    if (chain.hasOnFailure) fields.push(`"on_failure":${stepJson(shown, chain.onFailure)}`);
    if (chain.hasOnExit) fields.push(`"on_exit":${stepJson(shown, chain.onExit)}`);
  }
  if (r.dependsOnCount > 0) fields.push(`"depends_on":${JSON.stringify(r.dependsOn)}`);
  return encodeUtf8(`{${fields.join(",")}}`);
}

function stepJson({ s, tenant, home }: Shown, step: ChainStepReader): string {
  const queue = writtenNameFor(s, tenant, home, step.queue);
  const payload = step.hasPayloadJson ? `,"payload":${step.payloadJson}` : "";
  const options = step.hasOptions ? `,"options":${jobOptionsToJson(step.optionsBytes)}` : "";
  return `{"queue":${JSON.stringify(queue)}${payload}${options}}`;
}

/** Returns the size of a job's payload without reading it from the archive. */
export function payloadLengthOf(job: JobRecord): number {
  const stored = request.read(job.request).payloadJsonBytes;
  return isReference(stored) ? valueLength(stored) : stored.length;
}

/**
 * The part of a job that producers and workers need. Its bytes can share a buffer with other data, so do not keep it
 * for long. A large payload is read when you first use it, as in `JobRecord`.
 */
export type JobBrief = Pick<
  JobRecord,
  | "id"
  | "queue"
  | "state"
  | "payload"
  | "codeqCommand"
  | "codeqTraceState"
  | "codeqMaxAttempts"
  | "traceparent"
  | "attempt"
  | "maxRetries"
  | "workerId"
  | "fence"
  | "createdMs"
  | "priority"
  | "callbackUrl"
  | "startedMs"
  | "failedMs"
  | "leaseExpiresMs"
  | "failuresTotal"
>;

export function jobBrief(s: State, tenant: Tenant, row: number): JobBrief {
  const { jobs } = s;
  const r = s.readRequest(row, request);
  const state = jobs.state(row);
  const isActive = state === JobState.active;
  const brief = {
    id: formatJobId(jobs.createdMs(row), jobs.seq(row)),
    queue: nameFor(tenant, s.queues.of(jobs.queue(row))),
    state,
    payload: r.hasPayloadJson ? shortCopy(r.payloadJsonBytes) : emptyObject,
    codeqCommand: r.codeqCommand,
    codeqTraceState: r.codeqTraceState,
    codeqMaxAttempts: r.codeqMaxAttempts,
    priority: jobs.priority(row),
    callbackUrl: r.callbackUrl,
    traceparent: r.traceparent,
    attempt: jobs.attempt(row),
    maxRetries: r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault,
    failuresTotal: readDocument(s, row).failuresTotal,
    workerId: workerOf(s, row),
    fence: isActive ? jobs.fence(row) : 0,
    createdMs: jobs.createdMs(row),
    startedMs: jobs.startedMs(row),
    failedMs: jobs.failedMs(row),
    leaseExpiresMs: isActive ? jobs.dueMs(row) + s.pausedMs : 0,
  };
  if (jobs.hasValues(row))
    new LazyValues(s, { seq: jobs.seq(row), createdMs: brief.createdMs }).resolve(
      brief,
      "payload",
      brief.payload,
      copyBytes,
    );
  return brief;
}

/** Caches the workers' IDs, because decoding one takes longer than building the rest of a `JobBrief`. */
const workerIds = new WeakMap<object, string>();

function workerOf({ jobs, workers }: State, row: number): string {
  const worker = jobs.worker(row) === 0 ? undefined : workers.byNumber[jobs.worker(row)]!;
  if (worker === undefined) return "";
  let id = workerIds.get(worker);
  if (id === undefined) workerIds.set(worker, (id = textOf(worker.name, 0, worker.idBytes)));
  return id;
}
