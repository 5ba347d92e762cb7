import {
  DeleteApprovalPolicyRequestReader,
  ReplayJobRequestReader,
  SetApprovalPolicyRequestReader,
} from "@corvo/gen/corvo/v1/agent_fast.js";
import {
  DeleteApprovalPolicyRequestSchema,
  ReplayJobRequestSchema,
  SetApprovalPolicyRequestSchema,
} from "@corvo/gen/corvo/v1/agent_pb.js";
import { isBlank } from "../json-members.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { unlessBlank } from "./enqueue.js";
import { jsonObjectViolation, mustBeUtf8, textViolation } from "./fields.js";
import { admit, defaultOptions, type ValidRequest, type Violation, violation } from "./validate-request.js";

const replay = new ReplayJobRequestReader();
const policy = new SetApprovalPolicyRequestReader();
const policyId = new DeleteApprovalPolicyRequestReader();
/** Maximum length of names, tag keys and tag values. */
const nameBytesMax = 255;

/** `corvo.v1.ReplayJobRequest`. */
export function validateReplayJob(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(replay, ReplayJobRequestSchema, bytes, defaultOptions, (r) => {
    if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
    mustBeUtf8(r.buf, r.jobIdStart, r.jobIdEnd, "job_id");
    if (r.from <= 0) return violation("INVALID_VALUE", "from", "from must be > 0");
    return requestIdViolation(r);
  });
}

/** `corvo.v1.SetApprovalPolicyRequest`. */
export function validateSetApprovalPolicy(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(policy, SetApprovalPolicyRequestSchema, bytes, defaultOptions, inspectPolicy, (message) => {
    message.tagsJson = unlessBlank(message.tagsJson);
  });
}

/** `corvo.v1.DeleteApprovalPolicyRequest`. */
export function validateDeleteApprovalPolicy(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(policyId, DeleteApprovalPolicyRequestSchema, bytes, defaultOptions, (r) => {
    if (r.idEnd === r.idStart) return violation("INVALID_POLICY", "id", "id is required");
    mustBeUtf8(r.buf, r.idStart, r.idEnd, "id");
    return requestIdViolation(r);
  });
}

function inspectPolicy(r: SetApprovalPolicyRequestReader): Violation | undefined {
  const { buf } = r;
  if (r.nameEnd === r.nameStart) return violation("INVALID_POLICY", "name", "name is required");
  mustBeUtf8(buf, r.modeStart, r.modeEnd, "mode");
  const mode = textOf(buf, r.modeStart, r.modeEnd);
  if (mode !== "" && mode !== "any" && mode !== "all")
    return violation("INVALID_POLICY", "mode", "mode must be one of: any, all");
  if (r.tagsJsonEnd > r.tagsJsonStart && isBlank(buf, r.tagsJsonStart, r.tagsJsonEnd)) r.hasUnknown = true;
  if (!(r.minCostUsd >= 0)) return violation("INVALID_POLICY", "min_cost_usd", "min_cost_usd must be >= 0");
  if (r.minIteration < 0) return violation("INVALID_POLICY", "min_iteration", "min_iteration must be >= 0");
  return (
    textViolation(buf, r.nameStart, r.nameEnd, nameBytesMax, "name") ??
    textViolation(buf, r.queueStart, r.queueEnd, limits.queueNameBytesMax, "queue") ??
    textViolation(buf, r.tagKeyStart, r.tagKeyEnd, nameBytesMax, "tag_key") ??
    textViolation(buf, r.tagValueStart, r.tagValueEnd, nameBytesMax, "tag_value") ??
    tagsViolation(r) ??
    requestIdViolation(r)
  );
}

function tagsViolation(r: SetApprovalPolicyRequestReader): Violation | undefined {
  const fault = jsonObjectViolation(r.buf, r.tagsJsonStart, r.tagsJsonEnd, limits.tagsBytesMax, "tags_json");
  if (fault !== undefined || r.tagsJsonEnd === r.tagsJsonStart || r.hasUnknown) return fault;
  const tags = Object.entries(JSON.parse(textOf(r.buf, r.tagsJsonStart, r.tagsJsonEnd)) as object);
  if (tags.length > limits.policyTagsMax)
    return violation(
      "INVALID_POLICY",
      "tags_json",
      `a policy can have ${limits.policyTagsMax} tags, not ${tags.length}`,
    );
  const odd = tags.find(([, value]) => typeof value !== "string");
  return odd && violation("INVALID_POLICY", "tags_json", `the value of the tag ${quoted(odd[0])} must be a string`);
}

interface WithRequestId {
  buf: Uint8Array;
  requestIdStart: number;
  requestIdEnd: number;
}

function requestIdViolation(r: WithRequestId): Violation | undefined {
  return textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
}
