// A batch counts the outcomes of its jobs, and adds a callback job when it is sealed and all of them have ended. That
// happens only once, even if a job is retried later. A batch belongs to the namespace of its callback's queue.

import { putPackedInt32, putRaw, putText, putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BatchFactsReader } from "@corvo/gen/corvo/internal/v1/batch_fast.js";
import { BatchFactsSchema } from "@corvo/gen/corvo/internal/v1/batch_pb.js";
import { BatchSchema, BatchService, type CreateBatchRequest } from "@corvo/gen/corvo/v1/batch_pb.js";
import {
  EnqueueBatchRequestReader,
  EnqueueBatchResponseTag,
  type EnqueueRequestReader,
  EnqueueRequestTag,
  encodeEnqueueRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  type BatchCallback,
  BatchCallbackSchema,
  EnqueueRequestSchema,
  JobOptionsSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  entityId,
  formatJobId,
  isRefusal,
  limits,
  pageSize,
  quoted,
  type Refusal,
  refuse,
  toMessage,
  Verb,
} from "@corvo/protocol";
import { type Command, defer, listTooLong, runDeferred } from "../../core/command.js";
import { command, defineFeature, jobFlag, perEngine, query, rawCommand } from "../../core/feature.js";
import { memoryRefusal } from "../../core/memory.js";
import { type Page, type PageQuery, pageOfNewest } from "../../core/paging.js";
import { linkNotFound } from "../../core/placement.js";
import { tooMany } from "../../core/quotas.js";
import { findNamed, findVisible, fullQueueName, nameRefusal, namespaceOfQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { decode, encode, encodeUtf8 } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { ensure } from "../../core/tables/invariant.js";
import { noQueueOf, type Tenant, writtenNameFor } from "../../core/tenant.js";
import { insertFollowUp, type OnCreated } from "../../lifecycle/enqueue.js";
import { addJobs, checkJobs } from "../../lifecycle/enqueue-list.js";
import { keyOfCause } from "../../lifecycle/stable-keys.js";
import { forgetFinished, hasEndedAWhileAgo, type Leftovers } from "./forget.js";
import {
  checkOutcomes,
  copyOutcomes,
  countJoined,
  countOutcome,
  type OutcomeCounts,
  purgeRows,
  undoOutcome,
} from "./outcomes.js";

/** The key is the batch's ID. */
export const batchTable = defineTable({
  kind: 1,
  owner: "namespace",
  value: BatchFactsSchema,
  // `servingMs` is `completedMs` in serving time. A row has room for only eight numbers.
  numbers: ["total", "pending", "succeeded", "failed", "deleted", "createdMs", "completedMs", "servingMs"],
  integers: ["cancelled"],
  flags: ["sealed", "completed"],
  // A key's queue scope must include the queue of the callback, if the batch has one.
  allows(s, tenant, batch) {
    if (tenant.inScope === undefined) return true;
    const { callbackQueue } = batch.read(new BatchFactsReader());
    const queue = writtenNameFor(s, tenant, batch.namespace, callbackQueue);
    return queue === "" || tenant.inScope(queue);
  },
});
type Batch = RowIn<typeof batchTable>;

const completedBatches: Leftovers<Batch> = {
  table: batchTable,
  cursorKey: "batches",
  isFinished: (s, batch) => batch.completed && batch.pending === 0 && hasEndedAWhileAgo(s, batch.servingMs),
};

/** Marks the jobs that a batch counts. `JobTable.batch` has the batch's serial. */
const inBatch = jobFlag(1);
/** The number of batches that are not sealed, by namespace. */
const openBatches = perEngine(() => new Map<number, number>());

/** Times are Unix milliseconds, and 0 until they have come. */
export interface BatchRecord extends OutcomeCounts {
  serial: number;
  id: string;
  state: "open" | "running" | "completed";
  callbackQueue: string;
  /** JSON text. It is empty if there is none, or the batch has completed. */
  callbackPayload: Uint8Array;
  /** Empty until the callback has been added. */
  callbackJobId: string;
  createdMs: number;
  completedMs: number;
}

export const batches = defineFeature({
  tables: [batchTable],
  jobOptions: [EnqueueRequestSchema.field.batchId],
  jobFlags: [inBatch],
  linksJobs: true,
  commands: [
    rawCommand(Verb.ENQUEUE_BATCH, enqueueBatch),
    command(BatchService.method.createBatch, (s, request) => {
      const refusal = callbackRefusal(s, request.callbackQueue) ?? memoryRefusal(s, s.tenant.namespace);
      if (refusal !== undefined) return refusal;
      const open = openBatches(s).get(s.tenant.namespace) ?? 0;
      if (request.openMax > 0 && open >= request.openMax)
        return tooMany(
          `This namespace already has ${open} open batches`,
          request.openMax,
          undefined,
          "Seal the batches that have all their jobs",
        );
      return { batchId: addBatch(s, request).key, logIndex: BigInt(s.appliedIndex) };
    }),
    command(BatchService.method.sealBatch, (s, { batchId }) => {
      if (batchId === "") return refuse("REQUIRED", "batch_id is required", { field: "batch_id" });
      const batch = findVisible(s, batchTable, batchId);
      if (batch === undefined) return refuse("NOT_FOUND", `batch "${batchId}" not found`, { field: "batch_id" });
      if (!batch.sealed) seal(s, batch);
      runDeferred(s);
      const id = batch.load().callbackJobId;
      return {
        status: batch.completed ? "completed" : "sealed",
        callbackJob: id === "" ? undefined : { id },
        logIndex: BigInt(s.appliedIndex),
      };
    }),
  ],
  rpcQueries: [
    query(BatchService.method.getBatch, (s, tenant, { batchId }) => {
      const batch = findShownBatch(s, tenant, batchId);
      if (batch === undefined) return refuse("NOT_FOUND", `batch "${batchId}" not found`, { field: "batch_id" });
      return { batch: toMessage(BatchSchema, batch) };
    }),
    query(BatchService.method.listBatches, (s, tenant, { state, limit, cursor }) => {
      const { found, next } = listBatches(s, tenant, { after: cursor, max: pageSize(limit, 50) }, state);
      return { batches: found.map((batch) => toMessage(BatchSchema, batch)), cursor: next };
    }),
  ],
  queries: { batch: findShownBatch, batches: listBatches },
  hooks: {
    admit(s, r) {
      if (!r.hasBatchId) return undefined;
      const batch = namedBatch(s, r);
      if (batch === undefined) return linkNotFound(s, `batch "${r.batchId}"`, "batch_id");
      if (!batch.sealed) return undefined;
      return refuse(
        "WRONG_STATE",
        `Batch ${quoted(r.batchId)} is sealed, so no more jobs can join it. Create a new batch.`,
        { field: "batch_id" },
      );
    },
    created(s, row, r) {
      if (r.hasBatchId && !s.jobs.hasFlag(row, inBatch)) countJoined(attach(s, row, namedBatch(s, r)!));
    },
    jobEnded(s, row, state) {
      const batch = batchOfJob(s, row);
      if (batch === undefined) return;
      countOutcome(batch, state);
      completeIfDone(s, batch);
    },
    revived(s, row, r, job) {
      const batch = (job.jobFlags & inBatch) === 0 ? undefined : namedBatch(s, r);
      if (batch !== undefined && undoOutcome(batch, job.state)) attach(s, row, batch);
    },
    afterEntry: (s) => forgetFinished(s, completedBatches),
    purged: (s, endedBeforeMs) =>
      purgeRows(s, batchTable, (batch) => batch.completed && batch.pending === 0 && batch.servingMs < endedBeforeMs),
    restored(s) {
      openBatches(s).clear();
      for (const batch of batchTable.rows(s)) if (!batch.sealed) countOpen(s, batch, 1);
    },
    beforeSplit(s, split) {
      for (const [row, batch] of jobsInBatches(s)) split.keepTogether(s.queueOfJob(row).namespace, batch.namespace);
    },
    check(s) {
      const live = new Map<number, number>();
      for (const [, { serial }] of jobsInBatches(s)) live.set(serial, (live.get(serial) ?? 0) + 1);
      const open = new Map(openBatches(s));
      for (const batch of batchTable.rows(s)) {
        checkOutcomes(batch, live.get(batch.serial) ?? 0, `batch ${batch.key}`);
        if (!batch.sealed) open.set(batch.namespace, (open.get(batch.namespace) ?? 0) - 1);
      }
      ensure(
        [...open.values()].every((count) => count === 0),
        "the number of open batches is wrong",
      );
    },
  },
});

/** Adds all jobs of the request or none. If it has a `batch`, they form a new batch, which is sealed at once. */
function enqueueBatch(s: State, c: Command): Refusal | undefined {
  const r = c.read(new EnqueueBatchRequestReader());
  if (r.jobsCount === 0) return refuse("REQUIRED", "jobs is required", { field: "jobs" });
  if (r.jobsCount > limits.itemsMax) return listTooLong("jobs", r.jobsCount);
  const callback = r.hasBatch ? decode(BatchCallbackSchema, r.batchBytes) : undefined;
  const checked = checkJobs(s, r);
  if (isRefusal(checked)) return checked;
  const refusal = callback && callbackRefusal(s, callback.callbackQueue);
  if (refusal !== undefined) return refusal;
  const batch = callback && addBatch(s, callback);
  const outcomes = addJobs(s, checked, EnqueueBatchResponseTag.jobIds, batch && joiner(s, batch));
  if (batch !== undefined) seal(s, batch);
  if (!s.needsResponse) return undefined;
  if (batch !== undefined) putText(s.out, EnqueueBatchResponseTag.batchId, batch.key);
  putPackedInt32(s.out, EnqueueBatchResponseTag.outcomes, outcomes, r.jobsCount);
  putUint64(s.out, EnqueueBatchResponseTag.logIndex, s.appliedIndex);
  return undefined;
}

/** Returns an `OnCreated` that puts new jobs into the batch, whatever their requests say. */
function joiner(s: State, batch: Batch): OnCreated {
  const id = batch.key;
  return (row, stored) => {
    countJoined(attach(s, row, batch));
    putText(stored, EnqueueRequestTag.batchId, id);
  };
}

/**
 * Takes an ending job out of its batch without counting an outcome, because another job will replace it. Add that job
 * with `onCreated`, and then call `done`.
 */
export function handOverBatch(s: State, row: number): { onCreated: OnCreated; done(): void } | undefined {
  const batch = batchOfJob(s, row);
  if (batch === undefined) return undefined;
  s.jobs.clearFlag(row, inBatch);
  return { onCreated: joiner(s, batch), done: () => countJoined(batch, -1) };
}

function attach(s: State, row: number, batch: Batch): Batch {
  s.jobs.setBatch(row, batch.serial);
  s.jobs.setFlag(row, inBatch);
  return batch;
}

export function batchOfJob(s: State, row: number): Batch | undefined {
  return s.jobs.hasFlag(row, inBatch) ? batchTable.bySerial(s, s.jobs.batch(row)) : undefined;
}

function* jobsInBatches(s: State): Generator<[row: number, batch: Batch]> {
  for (let row = 0; row < s.jobs.rows; row++) {
    const batch = s.jobs.state(row) === 0 ? undefined : batchOfJob(s, row);
    if (batch !== undefined) yield [row, batch];
  }
}

function namedBatch(s: State, r: EnqueueRequestReader): Batch | undefined {
  return findNamed(s, batchTable, r.batchIdBytes);
}

function callbackRefusal(s: State, queue: string): Refusal | undefined {
  return queue === "" ? undefined : nameRefusal(s, queue, "callback_queue");
}

function addBatch(
  s: State,
  { callbackQueue, callbackPayloadJson, callbackOptions }: BatchCallback | CreateBatchRequest,
): Batch {
  const queue = encodeUtf8(callbackQueue);
  const namespace = queue.length === 0 ? s.tenant.namespace : namespaceOfQueue(s, queue);
  const batch = batchTable.add(s, namespace, entityId("batch_", s.logTimeMs, s.entities.nextSerial), {
    callbackQueue,
    callbackPayload: encodeUtf8(callbackPayloadJson),
    callbackOptions: callbackOptions && encode(JobOptionsSchema, callbackOptions),
  });
  batch.createdMs = s.logTimeMs;
  countOpen(s, batch, 1);
  return batch;
}

function countOpen(s: State, { namespace }: Batch, by: number): void {
  openBatches(s).set(namespace, (openBatches(s).get(namespace) ?? 0) + by);
}

function seal(s: State, batch: Batch): void {
  batch.sealed = true;
  countOpen(s, batch, -1);
  completeIfDone(s, batch);
}

function completeIfDone(s: State, batch: Batch): void {
  if (!batch.sealed || batch.completed || batch.pending !== 0) return;
  batch.completed = true;
  batch.completedMs = s.logTimeMs;
  batch.servingMs = s.servingMs;
  defer(s, {
    namespace: batch.namespace,
    rank: batch.serial,
    bytes: batch.byteLength,
    run: () => announceCompletion(s, batch),
  });
}

/** Emits the event of a completed batch, and adds its callback. Its payload and options are then erased with that job. */
function announceCompletion(s: State, batch: Batch): void {
  const value = batch.load();
  const { callbackQueue: queue } = value;
  const { namespace, total, succeeded, failed, cancelled, deleted } = batch;
  s.emitQueueEvent(
    EventType.batchCompleted,
    queue === "" ? noQueueOf(s.namespaceNames[namespace]) : { name: fullQueueName(s, namespace, queue) },
  );
  s.setEventData({ batch_id: batch.key, total, succeeded, failed, cancelled, deleted });
  const w = new Writer(batch.byteLength);
  const callbackOf = { id: batch.key, counts: { total, succeeded, failed, cancelled, deleted } };
  const stableKey = keyOfCause("batch", batch.key);
  encodeEnqueueRequest(w, { queue, payloadJson: value.callbackPayload, callbackOf, stableKey });
  putRaw(w, value.callbackOptions); // JobOptions has the field numbers of EnqueueRequest.
  const job = queue === "" ? undefined : insertFollowUp(s, w.view());
  batch.save({ callbackQueue: queue, callbackJobId: job && formatJobId(job.createdMs, job.seq) });
}

function batchState(batch: Batch): BatchRecord["state"] {
  return batch.completed ? "completed" : batch.sealed ? "running" : "open";
}

function findShownBatch(s: State, tenant: Tenant, id: string): BatchRecord | undefined {
  const batch = findVisible(s, batchTable, id, tenant);
  return batch && readBatch(s, tenant, batch);
}

/** Lists batches, newest first. An empty `state` matches all of them. */
function listBatches(s: State, tenant: Tenant, page: PageQuery, state: string): Page<BatchRecord> {
  return pageOfNewest(s, tenant, batchTable, page, (batch) =>
    state === "" || batchState(batch) === state ? readBatch(s, tenant, batch) : undefined,
  );
}

function readBatch(s: State, tenant: Tenant, batch: Batch): BatchRecord {
  const { callbackQueue, callbackPayload, callbackJobId } = batch.load();
  return {
    serial: batch.serial,
    id: batch.key,
    state: batchState(batch),
    ...copyOutcomes(batch),
    callbackQueue: writtenNameFor(s, tenant, batch.namespace, callbackQueue),
    callbackPayload,
    callbackJobId,
    createdMs: batch.createdMs,
    completedMs: batch.completedMs,
  };
}
