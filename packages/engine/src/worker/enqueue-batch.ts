import { putBytes, putPackedInt32, putText, putUint64 } from "@corvo/gen/corvo/fast/runtime.js";
import {
  AgentConfigReader,
  BatchCallbackReader,
  EnqueueBatchRequestReader,
  EnqueueBatchResponseTag,
  EnqueueRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { isRefusal, limits, type Refusal, refuse } from "@corvo/protocol";
import { addBatch, BatchFlag, callbackRefusal, completeWhenDone } from "../batch/batch.js";
import { relationsRefusal } from "../batch/join.js";
import { heldIdempotencyKey } from "../idempotency-key.js";
import { DepthQuota } from "../queue/depth.js";
import { type Command, putJobIdField, staleLookup, textOf } from "../state/command.js";
import { findQueue, queueQuota, tenantOfQueue } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { areAlike } from "./alike-jobs.js";
import { checkItem, EnqueueOutcome, type Inserted, insertChecked, noMemoryFor } from "./enqueue.js";
import { ItemKeys, reused } from "./request-ids.js";

const reader = new EnqueueBatchRequestReader();
const item = new EnqueueRequestReader();
const agent = new AgentConfigReader();
const timestamp = new TimestampReader();
const callback = new BatchCallbackReader();
const outcomes = new Int32Array(limits.itemsMax);

/**
 * Adds all jobs or none: all items are checked before the first one is added. Returns the refusal of the first invalid
 * item. With `batch`, the new jobs form a sealed batch.
 */
export function enqueueBatch(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.jobsCount === 0) return refuse("REQUIRED", "jobs is required", { field: "jobs" });
  if (r.jobsCount > limits.itemsMax) return refuse("TOO_LARGE", `more than ${limits.itemsMax} jobs`, { field: "jobs" });
  const end = r.hasBatch ? callback.read(r.buf, r.batchStart, r.batchEnd) : undefined;
  const checked = checkJobs(s, r);
  if (isRefusal(checked)) return checked;
  const refusal = end && callbackRefusal(s, end);
  if (refusal !== undefined) return refusal;
  const batch = end === undefined ? -1 : addBatch(s, end);
  if (batch !== -1) s.intoBatch = s.entities.serial(batch);
  const added = addJobs(s, checked, EnqueueBatchResponseTag.jobIds);
  s.intoBatch = 0;
  if (batch !== -1) {
    s.entities.setFlag(batch, BatchFlag.sealed);
    completeWhenDone(s, batch);
  }
  if (!s.answering) return undefined;
  const w = s.out;
  if (batch !== -1) putBytes(w, EnqueueBatchResponseTag.batchId, s.entities.keyOf(batch));
  putPackedInt32(w, EnqueueBatchResponseTag.outcomes, added, r.jobsCount);
  putUint64(w, EnqueueBatchResponseTag.logIndex, s.appliedIndex);
  return undefined;
}

/** Jobs that can be added together. */
export interface CheckedJobs {
  readonly jobs: EnqueueBatchRequestReader;
  /** The results of items that were added before, by their position. Adding the others can make the engine forget them. */
  readonly recalled: ReadonlyMap<number, Inserted>;
}

/**
 * Adds the jobs, and writes their IDs to the response. Returns their outcomes, valid until the next call. Nothing that was checked
 * is decided again: the items before one can change the answer, and the command can no longer be refused.
 */
export function addJobs(s: State, { jobs: r, recalled }: CheckedJobs, idsTag: number): Int32Array {
  for (let i = 0; i < r.jobsCount; i++) {
    item.read(r.buf, r.jobsStart[i], r.jobsEnd[i]);
    const inserted = (recalled.size === 0 ? undefined : recalled.get(i)) ?? addItem(s);
    outcomes[i] = isRefusal(inserted) ? EnqueueOutcome.refused : inserted.outcome;
    if (!s.answering) continue;
    if (isRefusal(inserted)) putText(s.out, idsTag, "");
    else putJobIdField(s.out, idsTag, inserted.createdMs, inserted.seq);
  }
  return outcomes;
}

/** Adds the item that was read last. Refused only if it needs a new namespace and the items before it took the last ones. */
function addItem(s: State): Inserted | Refusal {
  const known = ItemKeys.find(s, item);
  if (known > 0) return ItemKeys.recall();
  const inserted = insertChecked(s, item);
  if (known === 0 && !isRefusal(inserted)) ItemKeys.keep(s, item, inserted);
  return inserted;
}

/** The jobs, or the first reason why they cannot be added together. */
export function checkJobs(s: State, r: EnqueueBatchRequestReader): CheckedJobs | Refusal {
  const { tenant } = s;
  const seen = new SeenItems();
  const recalled = new Map<number, Inserted>();
  // No check reads a payload. Only IDs and depth limits make the result for a job depend on the jobs before it.
  let isRepeatable = false;
  try {
    for (let i = 0; i < r.jobsCount; i++) {
      if (isRepeatable && areAlike(r.buf, item.start, item.end, r.jobsStart[i], r.jobsEnd[i])) continue;
      item.read(r.buf, r.jobsStart[i], r.jobsEnd[i]);
      isRepeatable = s.depthLimits === 0 && item.requestIdEnd === item.requestIdStart;
      // IDs belong to the namespace of the caller, all else to that of the queue.
      const known = ItemKeys.find(s, item);
      if (known > 0) recalled.set(i, ItemKeys.recall());
      if (tenant.allNamespaces) s.tenant = tenantOfQueue(s, r.buf, item.queueStart, item.queueEnd);
      const refusal = itemRefusal(s, seen, known);
      s.tenant = tenant;
      if (refusal === staleLookup) return refusal;
      if (refusal !== undefined)
        return { ...refusal, message: `job ${i}: ${refusal.message}`, field: `jobs[${i}].${refusal.field ?? ""}` };
    }
    return { jobs: r, recalled };
  } finally {
    s.tenant = tenant;
  }
}

/** What the items before one of a batch will have changed when its turn comes. */
class SeenItems {
  readonly depth = new DepthQuota();
  readonly ids = new Map<string, string>();
  /** Queues that will be new, by the number of their namespace. */
  readonly queues = new Map<number, Set<string>>();
}

/** Why the item that was read last cannot be added. `found`: what `ItemKeys.find` has said about it. */
function itemRefusal(s: State, seen: SeenItems, found: number): Refusal | undefined {
  const { buf } = item;
  if (item.hasAgent) agent.read(buf, item.agentStart, item.agentEnd);
  if (item.hasScheduledAt) timestamp.read(buf, item.scheduledAtStart, item.scheduledAtEnd);
  // A repeated item gets its first job again, whatever has happened to its relations and its queue.
  if (found > 0 || heldIdempotencyKey(s, item) !== -1) return checkItem(s, item) ?? checkRequestId(found, seen.ids);
  return (
    checkItem(s, item) ??
    relationsRefusal(s, item) ??
    checkRequestId(found, seen.ids) ??
    (s.depthLimits > 0 ? seen.depth.refusal(s, item) : undefined) ??
    noMemoryFor(s, item) ??
    newQueueRefusal(s, seen.queues)
  );
}

function newQueueRefusal(s: State, fresh: Map<number, Set<string>>): Refusal | undefined {
  if (findQueue(s, item.buf, item.queueStart, item.queueEnd) !== undefined) return undefined;
  const { namespace } = s.tenant;
  let own = fresh.get(namespace);
  if (own === undefined) fresh.set(namespace, (own = new Set()));
  own.add(textOf(item.buf, item.queueStart, item.queueEnd));
  let others = 0;
  for (const [number, { size }] of fresh) if (number !== 0) others += size;
  return queueQuota(s, namespace, own.size, others);
}

/** Another item, of this batch or an earlier one, has the same ID. */
function checkRequestId(found: number, ids: Map<string, string>): Refusal | undefined {
  if (item.requestIdEnd === item.requestIdStart) return undefined;
  if (found < 0) return reused();
  const id = textOf(item.buf, item.requestIdStart, item.requestIdEnd);
  const before = ids.get(id);
  if (before !== undefined && before !== ItemKeys.fingerprint()) return reused();
  ids.set(id, ItemKeys.fingerprint());
  return undefined;
}
