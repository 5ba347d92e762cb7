// Implements codeQ's topics, which are named sets of queue settings. As in codeQ, these settings are stored but have no
// effect on tasks.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { ServiceImpl } from "@connectrpc/connect";
import type { DocumentRecord } from "@corvo/engine";
import type { OperationService, TopicSchema } from "@corvo/gen/codeq/v1/operation_pb.js";
import { type Call, jsonExcess, type RpcError, rejected } from "@corvo/transport";
import { readsOf } from "../rpc/context.js";
import { putDocument } from "../rpc/put-document.js";
import { callOf } from "../util/call-context.js";
import { codeqCaller } from "./caller.js";
import { invalidRequest } from "./create.js";
import type { CodeqDeps } from "./deps.js";

type Topics = Pick<ServiceImpl<typeof OperationService>, "getTopic" | "putTopic" | "deleteTopic">;

const namePattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const bodyBytesMax = 1024 * 1024;

/** Returns the methods that read, write and delete codeQ's topics, which are named sets of queue settings. */
export const topicMethods = (deps: CodeqDeps): Topics => {
  const find = (call: Call, name: string): DocumentRecord | undefined =>
    readsOf(deps, call).document(documentName(name));
  return {
    getTopic({ topicName }, context) {
      const call = callOf(context);
      checkName(topicName);
      const found = find(call, topicName);
      if (found === undefined) throw rejected("NOT_FOUND", `queue topic "${idOf(call, topicName)}" not found`);
      return { topic: topicOf(call, topicName, found) };
    },
    async putTopic({ topicName, policyJson }, context) {
      const call = callOf(context);
      checkName(topicName);
      const text = JSON.stringify(policyOf(topicName, policyJson));
      const before = find(call, topicName);
      if (before?.text !== text)
        await putDocument(deps, call, { name: documentName(topicName), text, replaces: before?.revision ?? 0 });
      return { created: before === undefined, topic: topicOf(call, topicName, find(call, topicName)!) };
    },
    async deleteTopic({ topicName, deletionPolicy }, context) {
      if (deletionPolicy !== "Delete") throw invalidRequest("deletionPolicy=Delete is required");
      checkName(topicName);
      await putDocument(deps, callOf(context), { name: documentName(topicName), text: "" });
      return {};
    },
  };
};

const documentName = (topic: string): string => `codeq/topic/${topic}`;
const tenantOf = (call: Call): string => codeqCaller(call).namespace;
const idOf = (call: Call, name: string): string => `${tenantOf(call)}.${name}`;

function topicOf(call: Call, name: string, found: DocumentRecord): MessageInitShape<typeof TopicSchema> {
  return {
    topicId: idOf(call, name),
    tenantId: tenantOf(call),
    topicName: name,
    policyJson: found.text,
    version: found.revision,
    createdAt: new Date(found.createdMs).toISOString(),
    updatedAt: new Date(found.updatedMs).toISOString(),
  };
}

function checkName(name: string): void {
  if (!namePattern.test(name)) throw invalid("topicName", "must be a DNS label");
}

function invalid(field: string, why: string): RpcError {
  return rejected("INVALID_VALUE", `invalid ${field}: ${why}`, { restStatus: 422, restErrorFields: { field } });
}

const fields = ["priorityTiers", "maxAttempts", "deadLetterTopicRef", "retentionSeconds", "maxConsumers"];

/** Validates a topic's policy (its settings), and returns the policy with its fields in the order that codeQ uses. */
function policyOf(topic: string, json: string): Record<string, unknown> {
  const given = parse(json);
  const unknown = Object.keys(given).find((name) => !fields.includes(name));
  if (unknown !== undefined) throw invalidRequest(`invalid request body: unknown field "${unknown}"`);
  const { priorityTiers, maxAttempts, deadLetterTopicRef, retentionSeconds = 0, maxConsumers = 0 } = given;
  const within = (value: unknown, min: number, max: number): boolean =>
    Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
  const isTiers =
    Array.isArray(priorityTiers) &&
    within(priorityTiers.length, 1, 10) &&
    priorityTiers.every((tier) => within(tier, 0, 10)) &&
    new Set(priorityTiers).size === priorityTiers.length;
  if (!isTiers) throw invalid("priorityTiers", "1 to 10 different numbers from 0 to 10");
  if (!within(maxAttempts, 1, 100)) throw invalid("maxAttempts", "must be between 1 and 100");
  const isRef = typeof deadLetterTopicRef === "string" && namePattern.test(deadLetterTopicRef);
  if (deadLetterTopicRef !== undefined && deadLetterTopicRef !== "" && (!isRef || deadLetterTopicRef === topic))
    throw invalid("deadLetterTopicRef", "must be the name of another topic");
  if (!within(retentionSeconds, 0, 2_147_483_647)) throw invalid("retentionSeconds", "must not be negative");
  if (!within(maxConsumers, 0, 10_000)) throw invalid("maxConsumers", "must be between 0 and 10000");
  return {
    priorityTiers: [...(priorityTiers as number[])].sort((a, b) => a - b),
    maxAttempts,
    ...(isRef && { deadLetterTopicRef }),
    ...(retentionSeconds !== 0 && { retentionSeconds }),
    ...(maxConsumers !== 0 && { maxConsumers }),
  };
}

function parse(json: string): Record<string, unknown> {
  if (Buffer.byteLength(json) > bodyBytesMax || jsonExcess(Buffer.from(json)))
    throw invalidRequest("invalid request body: too large");
  // `JSON.parse` cannot fail here, because a request body that is not JSON has already been wrapped in a JSON string.
  const value: unknown = JSON.parse(json === "" ? "{}" : json);
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw invalidRequest("invalid request body: must be one JSON object");
  return value as Record<string, unknown>;
}
