// The job that a query returns. Like the view of a job, it has a `request` and a `document` that you read by name. Unlike
// the view, it stays valid after the job has changed, shows names as the caller knows them, and reads values.

import { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import type { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type ChainStepReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { jobOptionsToJson, limits, shortCopy } from "@corvo/protocol";
import { type ArchivedJob, checkpointOf, type JobView, readArchivedJob } from "../core/job-view.js";
import { timesParked } from "../core/lists.js";
import {
  queryError,
  rangeOf,
  readValue,
  type ValueField,
  type ValueRange,
  ValueUnreadable,
} from "../core/read-values.js";
import { canAccess, findQueueByFullName, visibleRecord } from "../core/resolve.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { encodeUtf8, noBytes, textOf } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { memoryNeedOf } from "../core/tables/memory-lines.js";
import type { Queue } from "../core/tables/queues.js";
import { isReference } from "../core/tables/value-reference.js";
import { chainNameFor, nameFor, serverTenant, type Tenant, writtenNameFor } from "../core/tenant.js";
import { priorityOf } from "./enqueue.js";
import { holdsIn, rulesOf } from "./holds.js";

const emptyObject = encodeUtf8("{}");

/**
 * Times are Unix milliseconds, and what is not set is 0 or empty. `corvo.v1.Job` documents the fields that it has too.
 *
 * A large payload, checkpoint or result is read from the archive when you use it, which throws if it is damaged. Use it
 * before you wait for anything else, because it can be erased once the job has changed.
 */
export class QueriedJob {
  readonly id: string;
  readonly seq: number;
  readonly createdMs: number;
  readonly state: number;
  readonly queue: string;
  readonly attempt: number;
  readonly startedMs: number;
  readonly failedMs: number;
  /** The large texts in these two are references, which `read` resolves. */
  readonly request: EnqueueRequestReader;
  readonly document: JobDocumentReader;

  /** Whether a worker holds the job, or held it when it was cancelled. Its ID and hostname may still be empty. */
  hasWorker = false;
  workerId = "";
  hostname = "";
  fence = 0;
  leaseExpiresMs = 0;
  scheduledMs = 0;
  expireMs = 0;
  completedMs = 0;
  cancelledMs = 0;
  /** The log index at which the job finished. */
  endedIndex = 0;
  stepCount = 0;
  awaited: { name: string; waitingFor: WaitKind } | undefined;
  /** The number of dependencies that have not completed, plus 1 if the job waits for its sequence. */
  waits = 0;
  /** Describes the problem once `read` has returned an empty text in place of a damaged one. */
  unreadable: string | undefined;

  readonly #s: State;
  readonly #tenant: Tenant;
  readonly #namespace: number;
  #payload: Uint8Array | undefined;

  constructor(s: State, tenant: Tenant, queue: Queue, job: JobView) {
    this.#s = s;
    this.#tenant = tenant;
    this.#namespace = queue.namespace;
    this.id = job.id;
    this.seq = job.seq;
    this.createdMs = job.createdMs;
    this.state = job.state;
    this.queue = nameFor(tenant, queue);
    this.attempt = job.attempt;
    this.startedMs = job.startedMs;
    this.failedMs = job.failedMs;
    this.request = new EnqueueRequestReader().read(shortCopy(job.requestBytes));
    this.document = new JobDocumentReader().read(shortCopy(job.documentBytes));
  }

  get payload(): Uint8Array {
    this.#payload ??= this.request.hasPayloadJson ? this.read("payload", this.request.payloadJsonBytes) : emptyObject;
    return this.#payload;
  }

  get checkpoint(): Uint8Array {
    return this.read("checkpoint", checkpointOf(this));
  }

  get result(): Uint8Array {
    return this.read("result", this.document.resultJsonBytes);
  }

  get priority(): number {
    return priorityOf(this.request);
  }

  get maxRetries(): number {
    return this.request.hasMaxRetries ? this.request.maxRetries : limits.attemptsDefault;
  }

  /** What went wrong in each of the stored failures, oldest first. `document.failures` has the rest. */
  get failures() {
    return this.document.failures.map((failure) => ({
      kind: failure.kind as FailureKind,
      error: failure.errorText,
      errorType: failure.errorTypeText,
      step: failure.stepText,
    }));
  }

  /** For a finished job, these are the holds that still need a decision. */
  get holds(): Hold[] {
    return holdsIn(this.document).filter(
      (hold) => this.state === JobState.held || rulesOf(this.#s, hold).needsDecision,
    );
  }

  get chainId(): string {
    return chainNameFor(this.#s, this.#tenant, this.#namespace, this.request.chainId);
  }

  /** The API's `chain_config`: the job's chain and dependencies, or else the value that the client sent. */
  get chainConfigJson(): string {
    const r = this.request;
    if (!r.hasChain && r.dependsOnCount === 0) return r.chainConfigJson;
    const fields: string[] = [];
    if (r.hasChain) {
      const { chain } = r;
      fields.push(`"steps":[${chain.steps.map((step) => this.#stepJson(step)).join(",")}]`);
      if (chain.hasOnFailure) fields.push(`"on_failure":${this.#stepJson(chain.onFailure)}`);
      if (chain.hasOnExit) fields.push(`"on_exit":${this.#stepJson(chain.onExit)}`);
    }
    if (r.dependsOnCount > 0) fields.push(`"depends_on":${JSON.stringify(r.dependsOn)}`);
    return `{${fields.join(",")}}`;
  }

  #stepJson(step: ChainStepReader): string {
    const queue = writtenNameFor(this.#s, this.#tenant, this.#namespace, step.queue);
    const payload = step.hasPayloadJson ? `,"payload":${step.payloadJson}` : "";
    const options = step.hasOptions ? `,"options":${jobOptionsToJson(step.optionsBytes)}` : "";
    return `{"queue":${JSON.stringify(queue)}${payload}${options}}`;
  }

  /** The job's texts that are in the archive. Warm them before you use them, so that the main thread does not wait. */
  get values(): ValueRange[] {
    const { request, document } = this;
    const texts = [
      request.payloadJsonBytes,
      checkpointOf(this),
      document.resultJsonBytes,
      document.undoingResultJsonBytes,
    ];
    for (const failure of document.failures) texts.push(failure.backtraceBytes);
    return texts.filter((text) => isReference(text)).map((reference) => rangeOf(reference));
  }

  /** Returns the text of one of the job's fields, from the archive if `stored` is a reference. */
  read(field: ValueField, stored: Uint8Array): Uint8Array {
    if (!isReference(stored)) return stored;
    const value = readValue(this.#s, this, field, stored);
    if (!(value instanceof ValueUnreadable)) return new Uint8Array(value);
    // A job that has failed because of the damage stays readable, so that people can see its error.
    if (this.document.failures.at(-1)?.kind !== FailureKind.DAMAGED) throw queryError(this.#s, value);
    this.unreadable = value.message;
    return noBytes;
  }
}

export function queryLiveJob(s: State, tenant: Tenant, row: number): QueriedJob {
  const { jobs } = s;
  const job = new QueriedJob(s, tenant, s.queueOfJob(row), s.job(row));
  job.stepCount = s.hooks.countSteps.first(jobs.flags(row), s, row) ?? 0;
  const awaited = s.waitingSteps.longestOf(row);
  job.awaited = awaited && { name: awaited.name, waitingFor: awaited.kind };
  job.expireMs = Math.abs(jobs.expireMs(row));
  const parkings = s.registry.parkingCounters.reduce((sum, counter) => sum + timesParked(s, row, counter), 0);
  job.waits = parkings - memoryNeedOf(jobs, row);
  if (job.state === JobState.active) {
    job.leaseExpiresMs = jobs.dueMs(row) + s.pausedMs;
    job.fence = jobs.fence(row);
  } else if (job.state !== JobState.pending) job.scheduledMs = jobs.dueMs(row);
  if (jobs.worker(row) !== 0) {
    const { name, idBytes } = s.workers.byNumber[jobs.worker(row)]!;
    job.hasWorker = true;
    job.workerId = textOf(name, 0, idBytes);
    job.hostname = textOf(name, idBytes);
  }
  return job;
}

/** Returns the queue of an archived job, or undefined if the record is outdated or the tenant may not see it. */
export function archivedQueue(s: State, tenant: Tenant, record: ArchivedJob, place: ArchivePlace): Queue | undefined {
  if (visibleRecord(s, record, place.segment, place.offset) <= 0) return undefined;
  const queue = findQueueByFullName(s, record.queueBytes);
  return queue !== undefined && canAccess(tenant, queue) ? queue : undefined;
}

/** Reads a job as it was when it finished, even if it was retried or deleted since, unless its queue is gone. */
export function queryEndedJob(s: State, bytes: Uint8Array): QueriedJob | undefined {
  const record = readArchivedJob(bytes);
  const queue = findQueueByFullName(s, record.queueBytes);
  return queue && queryFinishedJob(s, serverTenant, queue, record);
}

export function queryFinishedJob(s: State, tenant: Tenant, queue: Queue, record: ArchivedJob): QueriedJob {
  const job = new QueriedJob(s, tenant, queue, record);
  job.stepCount = s.hooks.countSteps.first(record.jobFlags, s, record) ?? 0;
  job.expireMs = record.expireMs;
  job.endedIndex = record.endedIndex;
  if (record.state === JobState.completed) job.completedMs = record.endedMs;
  if (record.state === JobState.cancelled) job.cancelledMs = record.endedMs;
  job.hasWorker = record.workerIdEnd > 0; // The ID can be present although it is empty.
  job.workerId = record.workerIdText;
  job.hostname = record.hostnameText;
  return job;
}
