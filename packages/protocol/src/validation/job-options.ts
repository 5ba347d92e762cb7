// Validates `corvo.v1.JobOptions`, the options of a chain step or of a batch's callback. The engine later copies these
// bytes into an EnqueueRequest, so they must have no unknown field and must obey the limits of an enqueue.
import { fromBinary, fromJson, type JsonObject, toJson } from "@bufbuild/protobuf";
import { JobOptionsReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type JobOptions, JobOptionsSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { jsonMember } from "../json-members.js";
import { limits } from "../limits.js";
import { textOf } from "../utf8.js";
import { agentViolation, delayViolation, durationViolation, jsonViolation, textViolation, tooLarge } from "./fields.js";
import type { Violation } from "./validate-request.js";

const reader = new JobOptionsReader();

/** `field` is the path of the options in their request, for example `chain.steps[1].options`. */
export function jobOptionsViolation(
  parent: { buf: Uint8Array; hasUnknown: boolean },
  start: number,
  end: number,
  field: string,
): Violation | undefined {
  const { buf } = parent;
  const r = reader.read(buf, start, end);
  const fault =
    textViolation(buf, r.priorityStart, r.priorityEnd, limits.backoffNameBytesMax, "priority") ??
    tooLarge(r.maxRetries, limits.attemptsMax, "max_retries") ??
    textViolation(buf, r.retryBackoffStart, r.retryBackoffEnd, limits.backoffNameBytesMax, "retry_backoff") ??
    durationViolation(buf, r.retryBaseDelayStart, r.retryBaseDelayEnd, "retry_base_delay") ??
    durationViolation(buf, r.retryMaxDelayStart, r.retryMaxDelayEnd, "retry_max_delay") ??
    durationViolation(buf, r.expireAfterStart, r.expireAfterEnd, "expire_after") ??
    jsonViolation(buf, r.tagsJsonStart, r.tagsJsonEnd, limits.tagsBytesMax, "tags_json") ??
    tooLarge(r.expireAfterMs, limits.delayMsMax, "expire_after_ms") ??
    tooLarge(r.retryBaseDelayMs, limits.delayMsMax, "retry_base_delay_ms") ??
    tooLarge(r.retryMaxDelayMs, limits.delayMsMax, "retry_max_delay_ms") ??
    delayViolation(r.delayMs, "delay_ms") ??
    (r.hasAgent ? agentViolation(r, r.agentStart, r.agentEnd) : undefined);
  if (r.hasUnknown) parent.hasUnknown = true;
  return fault && { ...fault, field: `${field}.${fault.field}`, text: `${field}: ${fault.text}` };
}

/** Returns the options of a step as `chain_config` shows them, which is their form in a REST request. */
export function jobOptionsToJson(bytes: Uint8Array): string {
  const json = toJson(JobOptionsSchema, fromBinary(JobOptionsSchema, bytes), { useProtoFieldName: true }) as JsonObject;
  const fields = Object.entries(json).map(([name, value]) => {
    if (name === "tags_json") return `"tags":${value}`;
    return `"${name}":${name.endsWith("_ms") ? value : JSON.stringify(value)}`; // protobuf quotes 64-bit numbers
  });
  return `{${fields.join(",")}}`;
}

/** The reverse of `jobOptionsToJson`, for valid JSON. Returns a message if a field is unknown or has the wrong type. */
export function jobOptionsFromJson(json: Uint8Array): JobOptions | string {
  const range = { start: 0, end: 0 };
  try {
    const value = JSON.parse(textOf(json, 0, json.length));
    if (!jsonMember(json, 0, json.length, "tags", range)) return fromJson(JobOptionsSchema, value);
    const { tags, ...rest } = value;
    const tagsJson = tags === null ? "" : textOf(json, range.start, range.end);
    return { ...fromJson(JobOptionsSchema, rest), tagsJson };
  } catch (error) {
    return `are invalid: ${(error as Error).message.slice(0, 200)}`;
  }
}
