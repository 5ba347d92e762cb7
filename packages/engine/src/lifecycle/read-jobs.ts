// Turns the stored bytes of live and finished jobs into records for the API.

import { JobDocumentReader, JobFailureReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import { CancelCause, FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import type { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import {
  AgentConfigReader,
  ChainReader,
  ChainStepReader,
  EnqueueRequestReader,
  JobArtifactReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Undoing, UndoingSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, jobOptionsToJson, limits, shortCopy } from "@corvo/protocol";
import { readDocument } from "../core/document.js";
import { ArchivedJob } from "../core/job-view.js";
import { timesParked } from "../core/lists.js";
import { usdOf } from "../core/money.js";
import { copyBytes, LazyValues, type ValueRange } from "../core/read-values.js";
import { canAccess, findQueueByFullName, visibleRecord } from "../core/resolve.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { decode, encodeUtf8, noBytes, textOf } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { memoryNeedOf } from "../core/tables/memory-lines.js";
import type { Queue } from "../core/tables/queues.js";
import { isReference, parseReference } from "../core/tables/value-reference.js";
import { chainNameFor, nameFor, serverTenant, type Tenant, writtenNameFor } from "../core/tenant.js";
import { priorityOf } from "./enqueue.js";
import { backoffName, baseDelayMs, maxDelayMs } from "./fail.js";
import { holdsIn, rulesOf } from "./holds.js";

/** One failed attempt of a job. */
export interface FailureRecord {
  attempt: number;
  kind: FailureKind;
  error: string;
  errorType: string;
  /** The step whose failure has ended the handler, or an empty string. */
  step: string;
  backtrace: string;
  atMs: number;
  /** The ID of the worker that ran the attempt, which may be empty. */
  workerId: string;
  workerVersion: string;
  /** When the attempt started, or 0 if that is unknown. */
  startedMs: number;
}

/**
 * Everything that is known about a job. Times are Unix milliseconds, and JSON values are UTF-8 bytes. A value that is
 * not set is 0 or empty.
 *
 * A large `payload`, `checkpoint`, `result` or `backtrace` is read from the archive when you first use it, which throws if
 * it is damaged. Use it before you wait for anything else, because it can be erased once the job has changed. Spreading
 * the record reads all of them.
 */
export interface JobRecord {
  id: string;
  seq: number;
  queue: string;
  /** A value of `JobState`. */
  state: number;
  /** The stored `EnqueueRequest`, which has all options of the job. Its payload and checkpoint may be references. */
  request: Uint8Array;
  /** The job's texts that are in the archive. Warm them before you use them, so that the main thread does not wait. */
  values: readonly ValueRange[];
  /** Describes the problem once one of those texts has been returned as empty because it could not be read. */
  unreadable?: string;
  payload: Uint8Array;
  priority: number;
  attempt: number;
  maxRetries: number;
  retryBackoff: string;
  retryBaseDelayMs: number;
  /** The longest delay between attempts, or 0 if there is no maximum. */
  retryMaxDelayMs: number;
  uniqueKey: string;
  idempotencyKey: string;
  /** See `stable-keys.ts`. */
  stableKey: string;
  /** The URL that receives a POST request when the job finishes. */
  callbackUrl: string;
  /** The W3C trace context of the job's producer. */
  traceparent: string;
  workerId: string;
  hostname: string;
  /**
   * Whether a worker holds the job, or held it when it was cancelled. The worker's ID and hostname may still be empty.
   */
  hasWorker: boolean;
  tags: Uint8Array;
  progress: Uint8Array;
  checkpoint: Uint8Array;
  result: Uint8Array;
  /** Why the result of a completed job could not be stored. */
  resultError: string;
  leaseExpiresMs: number;
  scheduledMs: number;
  expireMs: number;
  parentId: string;
  /** The name of the parent's step that enqueued the job. */
  parentStep: string;
  /** A child's encoded `Lineage`. */
  lineage?: Uint8Array;
  stepCount: number;
  /** The step at which the job has been waiting longest, if it is waiting without a worker. */
  awaited?: { name: string; waitingFor: WaitKind };
  /** The state that a workflow will have once its functions, children and undos have ended, or 0. */
  ending: number;
  undoCount: number;
  undoneCount: number;
  pointOfNoReturn: string;
  /** The step that an undo job reverses. */
  undoing?: Undoing;
  /** The ID of the job that a retry has enqueued in place of this one. */
  retriedAs: string;
  batchId: string;
  chainId: string;
  /** The job's index in its chain, if it is a step of one. */
  chainStep: number | undefined;
  /** A JSON object with the job's chain and dependencies. */
  chainConfig: Uint8Array;
  /** The IDs of all jobs that this job depends on, including those that have completed. */
  dependsOn: readonly string[];
  /**
   * The number of dependencies that have not completed, plus 1 if the job waits for its sequence. The job cannot be
   * leased until this is 0.
   */
  waits: number;
  createdMs: number;
  startedMs: number;
  completedMs: number;
  failedMs: number;
  cancelledMs: number;
  /** The stored failures, oldest first. */
  failures: FailureRecord[];
  failuresTotal: number;
  agent:
    | { maxIterations: number; maxCostUsd: number; iterationTimeout: string; iteration: number; totalCostUsd: number }
    | undefined;
  /** The job's holds. For a finished job, these are the ones that still need a decision. */
  holds: Hold[];
  /** The reason of a held job's first hold. */
  holdReason: string;
  /** The note of the latest rejection or revision. */
  revisionNote: string;
  revisions: number;
  /** How often workers have released the job. */
  releases: number;
  /** Why a worker last released or cancelled the job. */
  releaseReason: string;
  cancelCause: CancelCause;
  /** The artifacts of the request that finished the job. */
  artifacts?: { name: string; url: string }[];
  /** The options that only codeQ's API sets. The protos explain them. */
  codeqCommand: string;
  codeqTraceState: string;
  codeqMaxAttempts: number;
  /** What a codeQ worker reported when it finished the job. It has a result here only if it failed the job. */
  codeqError?: string;
  codeqResultJson?: string;
  /** The total cost that workers have reported, in US dollars. */
  costUsd: number;
  /** The ID of the schedule that added the job. */
  scheduleId: string;
  scheduleSlotMs: number;
  /** The fencing token of the current lease. */
  fence: number;
  /** The log index at which the job finished. */
  endedIndex: number;
}

const emptyObject = encodeUtf8("{}");
const request = new EnqueueRequestReader();
const chain = new ChainReader();
const step = new ChainStepReader();
const agent = new AgentConfigReader();
const archived = new ArchivedJob();

/** Reads an unfinished job. */
export function liveRecord(s: State, tenant: Tenant, row: number): JobRecord {
  const { jobs, arena } = s;
  const state = jobs.state(row);
  const queue = s.queues.of(jobs.queue(row));
  const shown = { s, tenant, home: queue.namespace };
  const record = recordOf(shown, jobs.seq(row), jobs.createdMs(row), state, arena.view(jobs.request(row)).slice());
  const document = jobs.document(row) === 0 ? noBytes : arena.view(jobs.document(row)).slice();
  addTexts(s, record, document);
  record.queue = nameFor(tenant, queue);
  record.attempt = jobs.attempt(row);
  record.stepCount = s.hooks.countSteps.first(jobs.flags(row), s, row) ?? 0;
  const awaited = s.waitingSteps.longestOf(row);
  record.awaited = awaited && { name: awaited.name, waitingFor: awaited.kind };
  record.startedMs = jobs.startedMs(row);
  record.failedMs = jobs.failedMs(row);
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
  return r.traceparentEnd > r.traceparentStart ? r.buf.subarray(r.traceparentStart, r.traceparentEnd) : undefined;
}

/** Returns the queue of an archived job, or undefined if the record is outdated or the tenant may not see it. */
export function archivedQueue(s: State, tenant: Tenant, bytes: Uint8Array, place: ArchivePlace): Queue | undefined {
  const r = archived.read(bytes, 0, bytes.length);
  if (visibleRecord(s, r, place.segment, place.offset) <= 0) return undefined;
  const queue = findQueueByFullName(s, bytes, r.queueStart, r.queueEnd);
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
  return queue && recordIn(s, tenant, queue, bytes);
}

/**
 * Reads a job as it was when it finished, even if it was retried or deleted since. Returns undefined if its queue is
 * gone.
 */
export function endedRecord(s: State, bytes: Uint8Array): JobRecord | undefined {
  const r = archived.read(bytes, 0, bytes.length);
  const queue = findQueueByFullName(s, bytes, r.queueStart, r.queueEnd);
  return queue && recordIn(s, serverTenant, queue, bytes);
}

/** Converts the record that the reader `archived` has just read. */
function recordIn(s: State, tenant: Tenant, queue: Queue, bytes: Uint8Array): JobRecord {
  const r = archived;
  const shown = { s, tenant, home: queue.namespace };
  const record = recordOf(shown, r.seq, r.createdMs, r.state, bytes.slice(r.requestStart, r.requestEnd));
  addTexts(s, record, bytes.slice(r.documentStart, r.documentEnd));
  record.queue = nameFor(tenant, queue);
  record.attempt = r.attempt;
  record.stepCount = s.hooks.countSteps.first(r.jobFlags, s, r) ?? 0;
  record.startedMs = r.startedMs;
  record.failedMs = r.failedMs;
  record.expireMs = r.expireMs;
  record.endedIndex = r.endedIndex;
  if (r.state === JobState.completed) record.completedMs = r.endedMs;
  if (r.state === JobState.cancelled) record.cancelledMs = r.endedMs;
  record.hasWorker = r.workerIdEnd > 0;
  record.workerId = textOf(bytes, r.workerIdStart, r.workerIdEnd);
  record.hostname = textOf(bytes, r.hostnameStart, r.hostnameEnd);
  return record;
}

/** The tenant to whom a job is shown, and the job's own namespace, `home`. Together they determine how names appear. */
interface Shown {
  s: State;
  tenant: Tenant;
  home: number;
}

/** Builds a record from a job's `EnqueueRequest`. The record refers to the bytes of `source`, so pass a copy. */
function recordOf(shown: Shown, seq: number, createdMs: number, state: number, source: Uint8Array): JobRecord {
  const r = request.read(source, 0, source.length);
  const config = r.hasAgent ? agent.read(source, r.agentStart, r.agentEnd) : undefined;
  const id = formatJobId(createdMs, seq);
  return {
    id,
    seq,
    queue: "",
    state,
    request: source,
    values: [],
    payload:
      r.payloadJsonEnd > r.payloadJsonStart ? source.subarray(r.payloadJsonStart, r.payloadJsonEnd) : emptyObject,
    priority: priorityOf(source, r.priorityStart, r.priorityEnd),
    attempt: 0,
    maxRetries: r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault,
    retryBackoff: backoffName(textOf(source, r.retryBackoffStart, r.retryBackoffEnd)),
    retryBaseDelayMs: baseDelayMs(r),
    retryMaxDelayMs: maxDelayMs(r),
    uniqueKey: textOf(source, r.uniqueKeyStart, r.uniqueKeyEnd),
    idempotencyKey: textOf(source, r.idempotencyKeyStart, r.idempotencyKeyEnd),
    stableKey: textOf(source, r.stableKeyStart, r.stableKeyEnd) || id,
    callbackUrl: textOf(source, r.callbackUrlStart, r.callbackUrlEnd),
    traceparent: textOf(source, r.traceparentStart, r.traceparentEnd),
    codeqCommand: textOf(source, r.codeqCommandStart, r.codeqCommandEnd),
    codeqTraceState: textOf(source, r.codeqTraceStateStart, r.codeqTraceStateEnd),
    codeqMaxAttempts: r.codeqMaxAttempts,
    workerId: "",
    hostname: "",
    hasWorker: false,
    tags: source.subarray(r.tagsJsonStart, r.tagsJsonEnd),
    progress: noBytes,
    checkpoint: source.subarray(r.checkpointJsonStart, r.checkpointJsonEnd),
    result: noBytes,
    resultError: "",
    leaseExpiresMs: 0,
    scheduledMs: 0,
    expireMs: 0,
    parentId: textOf(source, r.parentIdStart, r.parentIdEnd),
    parentStep: "",
    stepCount: 0,
    ending: 0,
    undoCount: 0,
    undoneCount: 0,
    pointOfNoReturn: "",
    retriedAs: "",
    batchId: textOf(source, r.batchIdStart, r.batchIdEnd),
    chainId: chainNameFor(shown.s, shown.tenant, shown.home, textOf(source, r.chainIdStart, r.chainIdEnd)),
    chainStep: r.hasChainStep ? r.chainStep : undefined,
    chainConfig: chainConfig(shown, r),
    dependsOn: dependenciesOf(r),
    waits: 0,
    createdMs,
    startedMs: 0,
    completedMs: 0,
    failedMs: 0,
    cancelledMs: 0,
    failures: [],
    failuresTotal: 0,
    agent: config && {
      maxIterations: Math.max(0, config.maxIterations),
      maxCostUsd: Math.max(0, config.maxCostUsd),
      iterationTimeout: textOf(source, config.iterationTimeoutStart, config.iterationTimeoutEnd),
      iteration: 1,
      totalCostUsd: 0,
    },
    holdReason: "",
    holds: [],
    revisionNote: "",
    revisions: 0,
    releases: 0,
    releaseReason: "",
    cancelCause: CancelCause.UNSPECIFIED,
    costUsd: 0,
    scheduleId: textOf(source, r.scheduleIdStart, r.scheduleIdEnd),
    scheduleSlotMs: r.scheduleSlotMs,
    fence: 0,
    endedIndex: 0,
  };
}

function dependenciesOf(r: EnqueueRequestReader): string[] {
  const ids: string[] = [];
  for (let i = 0; i < r.dependsOnCount; i++) ids.push(textOf(r.buf, r.dependsOnStart[i], r.dependsOnEnd[i]));
  return ids;
}

/** Returns the API's `chain_config`: the job's chain and dependencies, or else the value that the client sent. */
function chainConfig(shown: Shown, r: EnqueueRequestReader): Uint8Array {
  if (!r.hasChain && r.dependsOnCount === 0) return r.buf.subarray(r.chainConfigJsonStart, r.chainConfigJsonEnd);
  const fields: string[] = [];
  if (r.hasChain) {
    const c = chain.read(r.buf, r.chainStart, r.chainEnd);
    const steps = Array.from({ length: c.stepsCount }, (_, i) =>
      stepJson(shown, c.buf, c.stepsStart[i], c.stepsEnd[i]),
    );
    fields.push(`"steps":[${steps.join(",")}]`);
    if (c.hasOnFailure) fields.push(`"on_failure":${stepJson(shown, c.buf, c.onFailureStart, c.onFailureEnd)}`);
    if (c.hasOnExit) fields.push(`"on_exit":${stepJson(shown, c.buf, c.onExitStart, c.onExitEnd)}`);
  }
  if (r.dependsOnCount > 0) fields.push(`"depends_on":${JSON.stringify(dependenciesOf(r))}`);
  return encodeUtf8(`{${fields.join(",")}}`);
}

function stepJson({ s, tenant, home }: Shown, buf: Uint8Array, start: number, end: number): string {
  const one = step.read(buf, start, end);
  const payload =
    one.payloadJsonEnd > one.payloadJsonStart
      ? `,"payload":${textOf(buf, one.payloadJsonStart, one.payloadJsonEnd)}`
      : "";
  const queue = writtenNameFor(s, tenant, home, textOf(buf, one.queueStart, one.queueEnd));
  const options = one.hasOptions
    ? `,"options":${jobOptionsToJson(buf.subarray(one.optionsStart, one.optionsEnd))}`
    : "";
  return `{"queue":${JSON.stringify(queue)}${payload}${options}}`;
}

const document = new JobDocumentReader();
const failure = new JobFailureReader();
const artifact = new JobArtifactReader();

/** Returns the size of a job's payload without reading it from the archive. */
export function payloadLengthOf({ request }: JobRecord): number {
  const { payloadJsonStart: start, payloadJsonEnd: end } = new EnqueueRequestReader().read(request);
  return isReference(request, start, end) ? parseReference(request, start).length : end - start;
}

/** Adds a job's document to its record, and replaces the record's references with their values. */
function addTexts(s: State, record: JobRecord, source: Uint8Array): void {
  const values = new LazyValues(s, record);
  if (source.length > 0) addDocument(s, record, source, values);
  values.resolve(record, "payload", record.payload, copyBytes);
  values.resolve(record, "checkpoint", record.checkpoint, copyBytes);
  values.resolve(record, "result", record.result, copyBytes);
  // A job that has failed because of the damage stays readable, so that people can see its error.
  values.toleratesDamage = record.failures.at(-1)?.kind === FailureKind.DAMAGED;
  record.values = values.ranges;
}

function addDocument(s: State, record: JobRecord, source: Uint8Array, values: LazyValues): void {
  const d = document.read(source, 0, source.length);
  if (d.checkpointJsonEnd > 0) record.checkpoint = source.subarray(d.checkpointJsonStart, d.checkpointJsonEnd);
  record.progress = source.subarray(d.progressJsonStart, d.progressJsonEnd);
  record.result = source.subarray(d.resultJsonStart, d.resultJsonEnd);
  const isHeld = record.state === JobState.held;
  record.holds = holdsIn(d).filter((hold) => isHeld || rulesOf(s, hold).needsDecision);
  record.holdReason = (isHeld && record.holds[0]?.reason) || "";
  record.parentStep = textOf(source, d.parentStepStart, d.parentStepEnd);
  if (d.lineageEnd > d.lineageStart) record.lineage = source.subarray(d.lineageStart, d.lineageEnd);
  record.revisionNote = textOf(source, d.revisionNoteStart, d.revisionNoteEnd);
  record.ending = d.ending;
  record.undoCount = d.undoCount;
  record.undoneCount = d.undoneCount;
  record.pointOfNoReturn = textOf(source, d.pointOfNoReturnStart, d.pointOfNoReturnEnd);
  if (d.undoingEnd > 0) record.undoing = decode(UndoingSchema, source.subarray(d.undoingStart, d.undoingEnd));
  record.retriedAs = textOf(source, d.retriedAsStart, d.retriedAsEnd);
  record.revisions = d.revisions;
  record.releases = d.releases;
  record.releaseReason = textOf(source, d.releaseReasonStart, d.releaseReasonEnd);
  record.cancelCause = d.cancelCause;
  record.resultError = textOf(source, d.resultErrorStart, d.resultErrorEnd);
  record.costUsd = usdOf(d.costNanos);
  if (record.agent !== undefined) {
    record.agent.iteration = Math.max(1, d.iteration);
    record.agent.totalCostUsd = usdOf(d.agentCostNanos);
  }
  for (let i = 0; i < d.artifactsCount; i++) {
    const a = artifact.read(source, d.artifactsStart[i], d.artifactsEnd[i]);
    record.artifacts ??= [];
    record.artifacts.push({ name: textOf(source, a.nameStart, a.nameEnd), url: textOf(source, a.urlStart, a.urlEnd) });
  }
  if (d.codeqErrorEnd > d.codeqErrorStart) record.codeqError = textOf(source, d.codeqErrorStart, d.codeqErrorEnd);
  if (d.codeqResultJsonEnd > d.codeqResultJsonStart)
    record.codeqResultJson = textOf(source, d.codeqResultJsonStart, d.codeqResultJsonEnd);
  record.failuresTotal = d.failuresTotal;
  for (let i = 0; i < d.failuresCount; i++) {
    const f = failure.read(source, d.failuresStart[i], d.failuresEnd[i]);
    const one = {
      attempt: f.attempt,
      kind: f.kind,
      error: textOf(source, f.errorStart, f.errorEnd),
      errorType: textOf(source, f.errorTypeStart, f.errorTypeEnd),
      step: textOf(source, f.stepStart, f.stepEnd),
      backtrace: textOf(source, f.backtraceStart, f.backtraceEnd),
      atMs: f.atMs,
      workerId: textOf(source, f.workerIdStart, f.workerIdEnd),
      workerVersion: textOf(source, f.workerVersionStart, f.workerVersionEnd),
      startedMs: f.startedAtMs,
    };
    values.resolve(one, "backtrace", source.subarray(f.backtraceStart, f.backtraceEnd), textOf);
    record.failures.push(one);
  }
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
    payload: copyOf(r.buf, r.payloadJsonStart, r.payloadJsonEnd) ?? emptyObject,
    codeqCommand: textOf(r.buf, r.codeqCommandStart, r.codeqCommandEnd),
    codeqTraceState: textOf(r.buf, r.codeqTraceStateStart, r.codeqTraceStateEnd),
    codeqMaxAttempts: r.codeqMaxAttempts,
    priority: jobs.priority(row),
    callbackUrl: textOf(r.buf, r.callbackUrlStart, r.callbackUrlEnd),
    traceparent: textOf(r.buf, r.traceparentStart, r.traceparentEnd),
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

function copyOf(buf: Uint8Array, start: number, end: number): Uint8Array | undefined {
  return start === end ? undefined : shortCopy(buf.subarray(start, end));
}
