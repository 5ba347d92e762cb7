import {
  HeartbeatJobUpdateReader,
  HeartbeatRequestReader,
  WorkerFactsReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { HeartbeatRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isBlank } from "../json-members.js";
import { limits } from "../limits.js";
import { keyBytesMax } from "../message-guard.js";
import type { Refusal } from "../refusal.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { holderViolation, named } from "./ack.js";
import { unlessBlank } from "./enqueue.js";
import {
  behindNamespace,
  jsonObjectViolation,
  mustBeUtf8,
  nameViolation,
  normalizeUsage,
  textViolation,
  tooLarge,
  usageViolation,
} from "./fields.js";
import {
  admit,
  defaultOptions,
  type ValidationOptions,
  type ValidRequest,
  type Violation,
  violation,
} from "./validate-request.js";

/** `corvo.v1.HeartbeatRequest`. If a job occurs several times, only its last update is valid and logged. */
export function validateHeartbeat(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(heartbeat, HeartbeatRequestSchema, bytes, options, inspectHeartbeat, (message) => {
    for (const update of Object.values(message.jobs)) {
      normalizeUsage(update.usage);
      update.progressJson = unlessBlank(update.progressJson);
      update.checkpointJson = unlessBlank(update.checkpointJson);
    }
  });
}

const heartbeat = new HeartbeatRequestReader();
const update = new HeartbeatJobUpdateReader();
const facts = new WorkerFactsReader();

function inspectHeartbeat(r: HeartbeatRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  if (r.jobsCount > limits.itemsMax)
    return violation("TOO_LARGE", "jobs", `too many jobs: ${r.jobsCount} (max ${limits.itemsMax})`);
  if (hasTwice(r)) r.hasUnknown = true;
  for (let i = 0; i < r.jobsCount; i++) {
    mustBeUtf8(buf, r.jobsKeyStart[i], r.jobsKeyEnd[i], "jobs");
    update.read(buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    const fault = updateViolation(update, options);
    if (update.hasUnknown) r.hasUnknown = true;
    if (fault === undefined || r.hasUnknown) continue;
    const field = `jobs[${quoted(textOf(buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]))}].${fault.field}`;
    return { ...(named(buf, r.jobsKeyStart[i], r.jobsKeyEnd[i], fault) ?? fault), field };
  }
  return r.hasWorker ? factsViolation(r) : undefined;
}

function factsViolation(r: HeartbeatRequestReader): Violation | undefined {
  const { buf } = r;
  facts.read(buf, r.workerStart, r.workerEnd);
  if (facts.hasUnknown) r.hasUnknown = true;
  const tooMany =
    tooLarge(facts.capabilitiesCount, limits.capabilitiesMax, "worker.capabilities") ??
    tooLarge(facts.queuesCount, limits.fetchQueuesMax, "worker.queues");
  if (tooMany !== undefined) return tooMany;
  let queueBytes = 0;
  for (let i = 0; i < facts.queuesCount; i++) {
    const fault = nameViolation(buf, facts.queuesStart[i], facts.queuesEnd[i], `worker.queues[${i}]`);
    if (fault !== undefined) return fault;
    queueBytes += facts.queuesEnd[i] - facts.queuesStart[i];
  }
  for (let i = 0; i < facts.capabilitiesCount; i++) {
    const fault = nameViolation(
      buf,
      facts.capabilitiesStart[i],
      facts.capabilitiesEnd[i],
      `worker.capabilities[${i}]`,
      undefined,
      limits.sdkBytesMax,
    );
    if (fault !== undefined) return fault;
  }
  return (
    tooLarge(queueBytes, limits.factsQueuesBytesMax, "worker.queues") ??
    nameViolation(
      buf,
      facts.workerIdStart,
      facts.workerIdEnd,
      "worker.worker_id",
      undefined,
      limits.workerIdBytesMax,
    ) ??
    textViolation(
      buf,
      behindNamespace(buf, facts.hostnameStart, facts.hostnameEnd),
      facts.hostnameEnd,
      limits.hostnameBytesMax,
      "worker.hostname",
    ) ??
    textViolation(buf, facts.sdkStart, facts.sdkEnd, limits.sdkBytesMax, "worker.sdk") ??
    textViolation(buf, facts.sdkVersionStart, facts.sdkVersionEnd, limits.sdkBytesMax, "worker.sdk_version") ??
    textViolation(buf, facts.versionStart, facts.versionEnd, limits.sdkBytesMax, "worker.version") ??
    tooLarge(facts.slots, limits.slotsMax, "worker.slots") ??
    (facts.slots < 0 ? violation("INVALID_VALUE", "worker.slots", "worker.slots must not be negative") : undefined)
  );
}

function updateViolation(r: HeartbeatJobUpdateReader, { checkedJson }: ValidationOptions): Violation | undefined {
  const { buf } = r;
  mustBeUtf8(buf, r.streamDeltaStart, r.streamDeltaEnd, "stream_delta");
  const usage = r.hasUsage ? usageViolation(r, r.usageStart, r.usageEnd) : undefined;
  const fault =
    tooLarge(r.leaseDuration, limits.leaseMsMax / 1000, "lease_duration") ??
    jsonObjectViolation(
      buf,
      r.progressJsonStart,
      r.progressJsonEnd,
      limits.progressBytesMax,
      "progress_json",
      checkedJson,
    ) ??
    jsonObjectViolation(
      buf,
      r.checkpointJsonStart,
      r.checkpointJsonEnd,
      limits.checkpointBytesMax,
      "checkpoint_json",
      checkedJson,
    ) ??
    holderViolation(r) ??
    usage;
  const blank = (start: number, end: number) => end > start && isBlank(buf, start, end);
  if (
    fault !== undefined &&
    (blank(r.progressJsonStart, r.progressJsonEnd) || blank(r.checkpointJsonStart, r.checkpointJsonEnd))
  )
    r.hasUnknown = true;
  return fault;
}

/** Compares a few keys directly and many through a set. */
function hasTwice(r: HeartbeatRequestReader): boolean {
  const n = r.jobsCount;
  if (n > 16) {
    const seen = new Set<string>();
    const all = Buffer.from(r.buf.buffer, r.buf.byteOffset, r.buf.byteLength);
    for (let i = 0; i < n; i++) {
      if (r.jobsKeyEnd[i] - r.jobsKeyStart[i] > keyBytesMax) return true; // `rewrite` refuses it
      seen.add(all.toString("latin1", r.jobsKeyStart[i], r.jobsKeyEnd[i]));
    }
    return seen.size < n;
  }
  for (let i = 1; i < n; i++) for (let k = 0; k < i; k++) if (sameKey(r, i, k)) return true;
  return false;
}

function sameKey(r: HeartbeatRequestReader, i: number, k: number): boolean {
  const { buf, jobsKeyStart, jobsKeyEnd } = r;
  const bytes = jobsKeyEnd[i] - jobsKeyStart[i];
  if (bytes !== jobsKeyEnd[k] - jobsKeyStart[k]) return false;
  for (let b = 0; b < bytes; b++) if (buf[jobsKeyStart[i] + b] !== buf[jobsKeyStart[k] + b]) return false;
  return true;
}
