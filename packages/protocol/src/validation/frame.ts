// Validates the frames of a lifecycle stream. A frame combines acknowledgements, a fetch and new jobs. Unlike other
// requests, it is not rejected as a whole: its invalid parts are removed and reported, and the rest is logged.
import type { DescMessage } from "@bufbuild/protobuf";
import { putBool, putInt32, putRange, putUint32, putUint64Parts, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { FetchRequestRules, LifecycleStreamRequestRules, noRules } from "@corvo/gen/corvo/field-rules.js";
import {
  AckBatchItemReader,
  EnqueueRequestReader,
  LifecycleStreamRequestReader,
  LifecycleStreamRequestTag,
  QueueSelectorReader,
  QueueSetReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckBatchItemSchema,
  EnqueueRequestSchema,
  LifecycleStreamRequestSchema,
  QueueSetSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits } from "../limits.js";
import { isRefusal, type Refusal } from "../refusal.js";
import { listedJobViolation } from "./enqueue.js";
import { listViolation, mustBeUtf8, numberViolation, textViolation } from "./fields.js";
import { normalizeRelations } from "./relations.js";
import { unknownFieldRefusal, unknownFieldViolation } from "./unknown-fields.js";
import { defaultOptions, malformed, rewrite, type ValidationOptions } from "./validate-request.js";
import { aboutField, notCanonical, refusalOf, tooLarge, type Violation, violation, within } from "./violation.js";
import { ackItemViolation, defaultsViolation, fetchDefaultsViolation, graceViolation } from "./worker-requests.js";

const nothing = new Uint8Array(0);
/** An idle stream keeps its reader's arrays only up to this length. */
const keptItemsMax = 1024;

export type FrameFaults = Record<"frame" | "ack" | "fetch" | "enqueue", Refusal[]>;

/**
 * Validates one frame at a time, without allocating if the frame is valid. Each stream reuses one instance, whose
 * results are valid until the next call of `check` or `forget`.
 */
export class FrameCheck {
  /** The bytes to write to the log, which are the frame without its invalid parts. */
  bytes: Uint8Array = nothing;
  /** The first error, for `LifecycleStreamResponse.error`, or an empty string if there is none. */
  error = "";
  /** The positions of the invalid acknowledgements in the received frame, in ascending order. */
  rejectedAcks: number[] = [];
  /** The positions of the invalid jobs in the received frame, in ascending order. */
  rejectedEnqueues: number[] = [];
  /** The errors of the invalid parts, in order. A list that has too many items gets one error for all of them. */
  faults: FrameFaults | undefined;
  /** Whether the fetch was invalid and has been removed. This is not reported as an error if it asked for no jobs. */
  rejectedFetch = false;
  /** Whether one of the new jobs depends on other jobs. */
  dependsOn = false;
  /** Whether one of the new jobs has a `traceparent`. */
  hasTraceContexts = false;
  /** A reader for `bytes`, with which handlers can inspect the frame. */
  frame = new LifecycleStreamRequestReader();

  /** Releases the last frame. Otherwise an idle stream would hold up to 16 MiB that no memory limit accounts for. */
  forget(): void {
    const { queuesStart, acksStart, enqueuesStart } = this.frame;
    if (Math.max(queuesStart.length, acksStart.length, enqueuesStart.length) > keptItemsMax)
      this.frame = new LifecycleStreamRequestReader();
    this.bytes = this.frame.buf = nothing;
    this.error = "";
    this.faults = undefined;
    if (this.rejectedAcks.length > 0) this.rejectedAcks = [];
    if (this.rejectedEnqueues.length > 0) this.rejectedEnqueues = [];
  }

  /** Validates a frame. Returns an error only if it is malformed, or has an unknown field outside of its parts. */
  check(bytes: Uint8Array, options: ValidationOptions = defaultOptions): Refusal | undefined {
    this.bytes = bytes;
    try {
      if (this.inspect(options)) return this.without();
    } catch (error) {
      return malformed(LifecycleStreamRequestSchema, error);
    }
    // The frame has repeated fields or blank JSON, so it is encoded in canonical form and checked again.
    const again = rewrite(LifecycleStreamRequestSchema, bytes, (message) =>
      message.enqueues.forEach(normalizeRelations),
    );
    if (isRefusal(again)) return again;
    this.bytes = again;
    if (this.inspect(options)) return this.without();
    const unknown = unknownFieldRefusal(LifecycleStreamRequestSchema, again);
    if (unknown !== undefined) return unknown;
    throw new Error("corvo.v1.LifecycleStreamRequest: still not canonical after it was encoded again");
  }

  /** Checks all parts of the frame. Returns false if it is not canonical and must be encoded again. */
  private inspect(options: ValidationOptions): boolean {
    this.error = "";
    this.faults = undefined;
    if (this.rejectedAcks.length > 0) this.rejectedAcks = [];
    if (this.rejectedEnqueues.length > 0) this.rejectedEnqueues = [];
    this.rejectedFetch = false;
    this.dependsOn = false;
    this.hasTraceContexts = false;
    const r = this.frame.read(this.bytes, 0, this.bytes.length);
    if (r.hasUnknown) return false;
    mustBeUtf8(r.buf, r.workerIdStart, r.workerIdEnd, "worker_id");
    mustBeUtf8(r.buf, r.hostnameStart, r.hostnameEnd, "hostname");
    const long =
      textViolation(r.buf, r.retryIdStart, r.retryIdEnd, "retry_id", LifecycleStreamRequestRules.retryId, options) ??
      textViolation(
        r.buf,
        r.cancelFetchStart,
        r.cancelFetchEnd,
        "cancel_fetch",
        LifecycleStreamRequestRules.cancelFetch,
        options,
      );
    const wrong = long ?? (r.hasWatchLeases ? watchViolation(r, options) : undefined);
    if (wrong !== undefined) this.fail("frame", wrong);
    for (let i = 0; i < r.queuesCount; i++) mustBeUtf8(r.buf, r.queuesStart[i], r.queuesEnd[i], "queues");
    if (r.acksCount > 0 && !this.inspectAcks(r, options)) return false;
    if (r.fetchCount > 0 && !this.inspectFetch(r, options)) return false;
    if (r.fetchCount <= 0)
      this.rejectedFetch =
        r.fetchCount < 0 ||
        hasQueueSet(r) ||
        r.jobDefaultsCount > 0 ||
        r.queuesCount > limits.fetchQueuesMax ||
        fetchBytes(r) > fetchBytesMax;
    return r.enqueuesCount === 0 || this.inspectEnqueues(r, options);
  }

  private inspectAcks(r: LifecycleStreamRequestReader, options: ValidationOptions): boolean {
    if (r.acksCount > limits.itemsMax) {
      this.rejectedAcks = positions(r.acksCount);
      this.fail("ack", tooMany(r.acksCount, "acks"));
      return true;
    }
    for (let i = 0; i < r.acksCount; i++) {
      const ack = item.read(r.buf, r.acksStart[i], r.acksEnd[i]);
      const fault = orUnknownField(ackItemViolation(ack, options), AckBatchItemSchema, r, r.acksStart[i], r.acksEnd[i]);
      if (fault === notCanonical) return false;
      if (fault === undefined) continue;
      this.rejectedAcks.push(i);
      this.fail("ack", fault);
    }
    return true;
  }

  private inspectFetch(r: LifecycleStreamRequestReader, options: ValidationOptions): boolean {
    const fault = fetchViolation(r, options);
    if (fault === undefined || fault === notCanonical) return fault === undefined;
    this.rejectedFetch = true;
    this.fail("fetch", fault);
    return true;
  }

  private inspectEnqueues(r: LifecycleStreamRequestReader, options: ValidationOptions): boolean {
    if (r.enqueuesCount > limits.itemsMax) {
      this.rejectedEnqueues = positions(r.enqueuesCount);
      this.fail("enqueue", tooMany(r.enqueuesCount, "enqueues"));
      return true;
    }
    let dependencies = 0;
    for (let i = 0; i < r.enqueuesCount; i++) {
      dependencies += job.read(r.buf, r.enqueuesStart[i], r.enqueuesEnd[i]).dependsOnCount;
      const found = listedJobViolation(job, dependencies, options);
      const fault = orUnknownField(found, EnqueueRequestSchema, r, r.enqueuesStart[i], r.enqueuesEnd[i]);
      if (fault === notCanonical) return false;
      if (job.dependsOnCount > 0) this.dependsOn = true;
      if (job.traceparentEnd > job.traceparentStart) this.hasTraceContexts = true;
      if (fault === undefined) continue;
      this.rejectedEnqueues.push(i);
      this.fail("enqueue", fault);
    }
    return true;
  }

  private fail(part: keyof FrameFaults, fault: Violation): void {
    this.faults ??= { frame: [], ack: [], fetch: [], enqueue: [] };
    this.faults[part].push(refusalOf(fault));
    if (this.error === "") this.error = `${part}: ${fault.describe(fault.field)}`;
  }

  /** Encodes the frame without its invalid parts. The valid parts are copied unchanged. */
  private without(): undefined {
    if (this.error === "" && !this.rejectedFetch) return undefined;
    const { frame: r } = this;
    const { buf } = r;
    const w = new Writer(r.end);
    if (r.requestId !== 0) putUint64Parts(w, LifecycleStreamRequestTag.requestId, r.requestIdLo, r.requestIdHi);
    if (!this.rejectedFetch) {
      for (let i = 0; i < r.queuesCount; i++)
        putRange(w, LifecycleStreamRequestTag.queues, buf, r.queuesStart[i], r.queuesEnd[i]);
      if (r.hasQueueSet) putRange(w, LifecycleStreamRequestTag.queueSet, buf, r.queueSetStart, r.queueSetEnd);
      if (r.queueSetIdEnd > r.queueSetIdStart)
        putRange(w, LifecycleStreamRequestTag.queueSetId, buf, r.queueSetIdStart, r.queueSetIdEnd);
      if (r.workerIdEnd > r.workerIdStart)
        putRange(w, LifecycleStreamRequestTag.workerId, buf, r.workerIdStart, r.workerIdEnd);
      if (r.hostnameEnd > r.hostnameStart)
        putRange(w, LifecycleStreamRequestTag.hostname, buf, r.hostnameStart, r.hostnameEnd);
      if (r.leaseDuration !== 0) putInt32(w, LifecycleStreamRequestTag.leaseDuration, r.leaseDuration);
      if (r.fetchCount !== 0) putInt32(w, LifecycleStreamRequestTag.fetchCount, r.fetchCount);
      if (r.hasFreeSlots) putUint32(w, LifecycleStreamRequestTag.freeSlots, r.freeSlots);
      if (r.canDecode) putBool(w, LifecycleStreamRequestTag.canDecode, true);
      if (r.hasStopGraceMs) putUint32(w, LifecycleStreamRequestTag.stopGraceMs, r.stopGraceMs);
      for (let i = 0; i < r.jobDefaultsCount; i++)
        putRange(w, LifecycleStreamRequestTag.jobDefaults, buf, r.jobDefaultsStart[i], r.jobDefaultsEnd[i]);
    }
    copyAllBut(this.rejectedAcks, r.acksCount, (i) =>
      putRange(w, LifecycleStreamRequestTag.acks, buf, r.acksStart[i], r.acksEnd[i]),
    );
    copyAllBut(this.rejectedEnqueues, r.enqueuesCount, (i) =>
      putRange(w, LifecycleStreamRequestTag.enqueues, buf, r.enqueuesStart[i], r.enqueuesEnd[i]),
    );
    const putId = (tag: number, start: number, end: number): void => {
      if (end > start && end - start <= limits.requestIdBytesMax) putRange(w, tag, buf, start, end);
    };
    putId(LifecycleStreamRequestTag.retryId, r.retryIdStart, r.retryIdEnd);
    putId(LifecycleStreamRequestTag.cancelFetch, r.cancelFetchStart, r.cancelFetchEnd);
    if (r.waitMs !== 0) putUint32(w, LifecycleStreamRequestTag.waitMs, r.waitMs);
    this.bytes = w.view();
    r.read(this.bytes, 0, this.bytes.length);
    return undefined;
  }
}

/** Replaces `notCanonical` with an error if the item has an unknown field, so that only this item is rejected. */
function orUnknownField(
  found: Violation | undefined,
  type: DescMessage,
  { buf }: LifecycleStreamRequestReader,
  start: number,
  end: number,
): Violation | undefined {
  return found === notCanonical ? (unknownFieldViolation(type, buf.subarray(start, end)) ?? found) : found;
}

/** Checks a frame with `watch_leases`. Such a frame waits, so it would delay the response to any other work. */
function watchViolation(r: LifecycleStreamRequestReader, options: ValidationOptions): Violation | undefined {
  if (r.acksCount + r.enqueuesCount > 0 || r.fetchCount !== 0 || r.cancelFetchEnd > r.cancelFetchStart)
    return aboutField("INVALID_VALUE", "watch_leases", "cannot be combined with other work. Send it in its own frame.");
  if (r.queuesCount > limits.fetchQueuesMax) return tooLarge("queues", r.queuesCount, "entries", limits.fetchQueuesMax);
  const rules = { ...FetchRequestRules.workerId, required: true };
  return textViolation(r.buf, r.workerIdStart, r.workerIdEnd, "worker_id", rules, options);
}

const fetchCountRules = { ...noRules, max: limits.itemsMax };

/** Checks a frame's fetch, whose fields have the same limits as those of a `FetchRequest`. */
function fetchViolation(r: LifecycleStreamRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  const { queues, workerId, hostname, leaseDuration, stopGraceMs } = FetchRequestRules;
  if (r.queuesCount === 0 && !hasQueueSet(r)) return violation("REQUIRED", "queues", "at least one queue is required");
  const tooManyQueues = listViolation(r.queuesCount, 0, "queues", queues);
  if (tooManyQueues !== undefined) return tooManyQueues;
  for (let i = 0; i < r.queuesCount; i++) {
    const found = textViolation(buf, r.queuesStart[i], r.queuesEnd[i], "", queues.items, options);
    if (found !== undefined) return within(`queues[${i}]`, found);
  }
  return (
    (hasQueueSet(r) ? queueSetViolation(r, options) : undefined) ??
    textViolation(buf, r.workerIdStart, r.workerIdEnd, "worker_id", workerId, options) ??
    textViolation(buf, r.hostnameStart, r.hostnameEnd, "hostname", hostname, options) ??
    numberViolation(r.leaseDuration, "lease_duration", leaseDuration) ??
    graceViolation(r) ??
    numberViolation(r.stopGraceMs, "stop_grace_ms", stopGraceMs) ??
    numberViolation(r.fetchCount, "fetch_count", fetchCountRules) ??
    listViolation(r.jobDefaultsCount, 0, "job_defaults", FetchRequestRules.jobDefaults) ??
    fetchDefaultsViolation(r, options)
  );
}

function hasQueueSet(r: LifecycleStreamRequestReader): boolean {
  return r.hasQueueSet || r.queueSetIdEnd > r.queueSetIdStart;
}

const weightRules = { ...noRules, max: 1000 };

function queueSetViolation(r: LifecycleStreamRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf, queueSetStart: start, queueSetEnd: end, queueSetIdStart: idStart, queueSetIdEnd: idEnd } = r;
  if (r.queuesCount > 0 || (r.hasQueueSet && idEnd > idStart))
    return violation("INVALID_VALUE", "queue_set", 'Send only one of "queues", "queue_set" and "queue_set_id".');
  if (r.jobDefaultsCount > 0)
    return aboutField("INVALID_VALUE", "job_defaults", "cannot be combined with a queue set. Put it in the selectors.");
  if (!r.hasQueueSet)
    return textViolation(buf, idStart, idEnd, "queue_set_id", LifecycleStreamRequestRules.queueSetId, options);
  if (end - start > limits.queueSetBytesMax)
    return tooLarge("queue_set", end - start, "bytes", limits.queueSetBytesMax);
  const unknown = unknownFieldViolation(QueueSetSchema, buf.subarray(start, end));
  if (unknown !== undefined) return within("queue_set", unknown);
  const field = "queue_set.selectors";
  const { selectorsCount: count, selectorsStart, selectorsEnd } = new QueueSetReader().read(buf, start, end);
  if (count === 0) return violation("REQUIRED", field, "A queue set needs at least one queue or pattern.");
  if (count > limits.queueSetSelectorsMax) return tooLarge(field, count, "entries", limits.queueSetSelectorsMax);
  const selector = new QueueSelectorReader();
  let patterns = 0;
  for (let i = 0; i < count; i++) {
    const fault = selectorViolation(selector.read(buf, selectorsStart[i], selectorsEnd[i]), options);
    if (fault !== undefined) return within(`${field}[${i}]`, fault);
    if (selector.patternEnd > selector.patternStart) patterns++;
  }
  if (patterns <= limits.queueSetPatternsMax) return undefined;
  return aboutField(
    "INVALID_VALUE",
    field,
    `has more than ${limits.queueSetPatternsMax} patterns. Use fewer, wider patterns.`,
  );
}

function selectorViolation(r: QueueSelectorReader, options: ValidationOptions): Violation | undefined {
  const isPattern = r.patternEnd > r.patternStart;
  if (isPattern && r.queueEnd > r.queueStart)
    return aboutField("INVALID_VALUE", "pattern", 'cannot be combined with "queue". Use a selector for each.');
  const wrong = r.hasJobDefaults ? defaultsViolation(r.buf, r.jobDefaultsStart, r.jobDefaultsEnd, options) : undefined;
  if (wrong !== undefined) return within("job_defaults", wrong);
  return (
    numberViolation(r.weight, "weight", weightRules) ??
    (isPattern
      ? textViolation(r.buf, r.patternStart, r.patternEnd, "pattern", FetchRequestRules.pattern, options)
      : textViolation(r.buf, r.queueStart, r.queueEnd, "queue", FetchRequestRules.queues.items, options))
  );
}

/**
 * No valid fetch has this many bytes of names. The limit keeps large names out of the log if a frame asks for no jobs.
 */
const fetchBytesMax = 64 * 1024;

function fetchBytes(r: LifecycleStreamRequestReader): number {
  let sum = r.workerIdEnd - r.workerIdStart + r.hostnameEnd - r.hostnameStart;
  for (let i = 0; i < r.queuesCount; i++) sum += r.queuesEnd[i] - r.queuesStart[i];
  return sum;
}

/** Calls `copy` for each position below `count` that is not in the sorted list `rejected`. */
function copyAllBut(rejected: readonly number[], count: number, copy: (i: number) => void): void {
  let next = 0;
  for (let i = 0; i < count; i++) {
    if (rejected[next] === i) next++;
    else copy(i);
  }
}

const item = new AckBatchItemReader();
const job = new EnqueueRequestReader();

const positions = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

function tooMany(count: number, field: string): Violation {
  return tooLarge(field, count, "entries", limits.itemsMax);
}
