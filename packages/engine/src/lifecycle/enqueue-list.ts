// Adds a list of jobs atomically. `checkJobs` decides about all of them before `addJobs` adds the first.

import { putText } from "@corvo/gen/corvo/fast/runtime.js";
import {
  type EnqueueBatchRequestReader,
  EnqueueRequestReader,
  EnqueueRequestTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { isRefusal, limits, namespaceIn, type Refusal, WordView } from "@corvo/protocol";
import { staleLookup } from "../core/command.js";
import { jobRowBytes } from "../core/memory.js";
import { commitRefusal } from "../core/reserve.js";
import { findQueue, queueQuota, tenantOfQueue } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { putJobIdField, textOf } from "../core/tables/bytes.js";
import { inlineBytes } from "../core/values.js";
import {
  EnqueueOutcome,
  findOriginal,
  gatedQueue,
  gateRefusal,
  type Inserted,
  insertPrevalidated,
  jobMemoryRefusal,
  jobRefusal,
  keyOfOtherQueue,
  type OnCreated,
} from "./enqueue.js";
import { ItemKeys, requestIdReused } from "./request-ids.js";

const item = new EnqueueRequestReader();
const timestamp = new TimestampReader();
const outcomes = new Int32Array(limits.itemsMax);

/** A list of jobs that has passed all checks. */
export interface CheckedJobs {
  readonly jobs: EnqueueBatchRequestReader;
  /**
   * The stored results of the items that are retries, by their index. They are read early, because adding the other
   * items can evict them.
   */
  readonly recalled: ReadonlyMap<number, Inserted>;
}

/**
 * Adds the jobs and writes their IDs to the response. The returned outcomes are valid until the next call. It repeats
 * no checks, because earlier items could change their result, and the command can no longer be rejected.
 */
export function addJobs(
  s: State,
  { jobs: r, recalled }: CheckedJobs,
  idsTag: number,
  onCreated?: OnCreated,
): Int32Array {
  for (let i = 0; i < r.jobsCount; i++) {
    item.read(r.buf, r.jobsStart[i], r.jobsEnd[i]);
    const inserted = (recalled.size === 0 ? undefined : recalled.get(i)) ?? addItem(s, onCreated);
    outcomes[i] = isRefusal(inserted) ? EnqueueOutcome.refused : inserted.outcome;
    if (!s.needsResponse) continue;
    if (isRefusal(inserted)) putText(s.out, idsTag, "");
    else putJobIdField(s.out, idsTag, inserted.createdMs, inserted.seq);
  }
  return outcomes;
}

/**
 * Adds the job in `item`. This fails only if the job needs a new namespace and earlier items have used up the last one.
 */
function addItem(s: State, onCreated: OnCreated | undefined): Inserted | Refusal {
  const known = ItemKeys.find(s, item);
  if (known > 0) return ItemKeys.recall();
  const inserted = insertPrevalidated(s, item, onCreated);
  if (known === 0 && !isRefusal(inserted)) ItemKeys.keep(s, item, inserted);
  return inserted;
}

/**
 * Who adds a list of jobs. The children of a commit may use the memory's reserve. Those of a step may also exceed the
 * maximum sizes of their queues and groups, and their workflow has asked for their memory.
 */
type Origin = "client" | "commit" | "step";

/** Checks whether all jobs of a list can be added, and returns the first error if they cannot. */
export function checkJobs(s: State, r: EnqueueBatchRequestReader, origin: Origin = "client"): CheckedJobs | Refusal {
  const { tenant } = s;
  const seen = new SeenItems();
  const listBytes = s.freeBytes === Infinity ? 0 : memoryOfList(r);
  const recalled = new Map<number, Inserted>();
  // A job that differs from the previous one only in its payload needs no check, unless it has a request ID or its
  // queue has a depth limit.
  let isRepeatable = false;
  try {
    for (let i = 0; i < r.jobsCount; i++) {
      if (isRepeatable && areAlike(r.buf, item.start, item.end, r.jobsStart[i], r.jobsEnd[i])) continue;
      item.read(r.buf, r.jobsStart[i], r.jobsEnd[i]);
      isRepeatable = gatedQueue(s, item) === undefined && item.requestIdEnd === item.requestIdStart;
      // Request IDs belong to the caller's namespace. Everything else belongs to the queue's namespace.
      const known = ItemKeys.find(s, item);
      if (known > 0) recalled.set(i, ItemKeys.recall());
      if (tenant.allNamespaces) s.tenant = tenantOfQueue(s, r.buf, item.queueStart, item.queueEnd);
      const refusal = itemRefusal(s, seen, known, origin, listBytes);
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

/** The changes that the earlier items of a list will make, which the checks of later items must take into account. */
class SeenItems {
  readonly ids = new Map<string, string>();
  /** The queue that will take each idempotency key, by namespace and key. */
  readonly keys = new Map<string, string>();
  /** The names of the queues that will be created, by namespace number. */
  readonly queues = new Map<number, Set<string>>();
}

/** Returns an error if the job in `item` cannot be added. `found` is the result of `ItemKeys.find` for it. */
function itemRefusal(s: State, seen: SeenItems, found: number, origin: Origin, listBytes: number): Refusal | undefined {
  const { buf } = item;

  if (item.hasScheduledAt) timestamp.read(buf, item.scheduledAtStart, item.scheduledAtEnd);
  // A retried item gets its original job back, even if its queue is full or its dependencies are gone by now.
  const original = found > 0 ? undefined : findOriginal(s, item);
  if (isRefusal(original)) return original;
  if (found > 0 || original !== undefined) return jobRefusal(s, item) ?? checkRequestId(found, seen.ids);
  return (
    jobRefusal(s, item) ??
    checkIdempotencyKey(s, seen.keys) ??
    s.hooks.admit.first(s.registry.optionsIn(item), s, item, false) ??
    checkRequestId(found, seen.ids) ??
    (origin === "step" ? undefined : gateRefusal(s, item, true)) ??
    itemMemoryRefusal(s, origin, listBytes) ??
    newQueueRefusal(s, seen.queues)
  );
}

function itemMemoryRefusal(s: State, origin: Origin, listBytes: number): Refusal | undefined {
  if (origin === "client" || s.level < 2) return jobMemoryRefusal(s, item, listBytes);
  return origin === "commit" ? commitRefusal(s, s.tenant.namespace) : undefined;
}

/** Estimates the memory that the jobs of a list will take. Large payloads stay on disk. */
function memoryOfList({ buf, jobsCount, jobsStart, jobsEnd }: EnqueueBatchRequestReader): number {
  let bytes = 0;
  for (let i = 0; i < jobsCount; i++) {
    const { start, end, payloadJsonStart, payloadJsonEnd } = item.read(buf, jobsStart[i], jobsEnd[i]);
    const payloadBytes = payloadJsonEnd - payloadJsonStart;
    bytes += jobRowBytes + end - start - payloadBytes + inlineBytes(payloadBytes);
  }
  return bytes;
}

/** Returns an error if an earlier item takes the same key for another queue. With a queue scope, each queue has its own keys. */
function checkIdempotencyKey(s: State, keys: Map<string, string>): Refusal | undefined {
  if (item.idempotencyKeyEnd === item.idempotencyKeyStart || s.tenant.inScope !== undefined) return undefined;
  const written = textOf(item.buf, item.queueStart, item.queueEnd);
  const namespace = namespaceIn(written) || s.namespaceNames[s.tenant.namespace];
  const queue = written.replace(`${namespace}::`, "");
  const key = `${namespace} ${textOf(item.buf, item.idempotencyKeyStart, item.idempotencyKeyEnd)}`;
  const first = keys.get(key) ?? queue;
  keys.set(key, first);
  return first === queue ? undefined : keyOfOtherQueue(item, "an earlier job of this list", first);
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

/** Returns an error if another item, in this list or an earlier one, had the same request ID but different content. */
function checkRequestId(found: number, ids: Map<string, string>): Refusal | undefined {
  if (item.requestIdEnd === item.requestIdStart) return undefined;
  if (found < 0) return requestIdReused();
  const id = textOf(item.buf, item.requestIdStart, item.requestIdEnd);
  const before = ids.get(id);
  if (before !== undefined && before !== ItemKeys.fingerprint()) return requestIdReused();
  ids.set(id, ItemKeys.fingerprint());
  return undefined;
}

const words = new WordView();

/**
 * Returns true if two encoded jobs differ only in their payloads, as most jobs of a list do. It can miss such jobs,
 * because it recognizes only the usual encoding: a short queue name followed by the payload.
 */
export function areAlike(buf: Uint8Array, a: number, aEnd: number, b: number, bEnd: number): boolean {
  if (buf[a] !== EnqueueRequestTag.queue || buf[a + 1] > 127) return false;
  const head = 2 + buf[a + 1];
  const aRest = afterPayload(buf, a + head, aEnd);
  const bRest = afterPayload(buf, b + head, bEnd);
  if (aRest === -1 || bRest === -1 || aEnd - aRest !== bEnd - bRest) return false;
  const view = words.of(buf);
  return areSame(view, a, b, head) && areSame(view, aRest, bRest, aEnd - aRest);
}

function areSame(view: DataView, a: number, b: number, bytes: number): boolean {
  let i = 0;
  for (; i + 4 <= bytes; i += 4) if (view.getInt32(a + i, true) !== view.getInt32(b + i, true)) return false;
  for (; i < bytes; i++) if (view.getUint8(a + i) !== view.getUint8(b + i)) return false;
  return true;
}

/** Returns the end of the payload field at `at`, or -1 if there is no such field or it has 2 MiB or more. */
function afterPayload(buf: Uint8Array, at: number, end: number): number {
  if (at >= end || buf[at] !== EnqueueRequestTag.payloadJson) return -1;
  let length = 0;
  for (let pos = at + 1, shift = 0; pos < end && shift < 21; shift += 7) {
    const b = buf[pos++];
    length |= (b & 127) << shift;
    if (b < 128) return length <= end - pos ? pos + length : -1;
  }
  return -1;
}
