// The actions that create, configure, tag, purge and delete queues.

import { fromBinary } from "@bufbuild/protobuf";
import {
  PurgeSqsQueueCommandSchema,
  PurgeSqsQueueResultSchema,
  PutSqsQueueCommandSchema,
} from "@corvo/gen/corvo/internal/v1/sqs_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { quoted, Verb } from "@corvo/protocol";
import { type Call, RpcError, SqsError } from "@corvo/transport";
import { checkAccessUnchanged, submit } from "../../rpc/changes.js";
import type { SqsCall } from "../call.js";
import { invalidParameter, requiredText, textList, textMap } from "./input.js";
import {
  findQueue,
  isFifo,
  nameInUrl,
  onQueue,
  type QueueSettings,
  queueNamed,
  type SqsQueue,
  urlOf,
} from "./queue.js";
import { effectiveAttributes, invalidAttribute, readAttributes, redriveOf } from "./queue-attributes.js";
import { asUserOfQueue } from "./read-queues.js";

/** It stands for the permission `queues:configure`, which all settings of a queue need. */
const configure = QueueService.method.setConcurrency;
const tagsMax = 50;

/**
 * Many clients create their queues whenever they start. That succeeds if the queue has the given attributes already. A queue
 * that no SQS client has configured takes them, so it does not matter whether one of Corvo's own producers came first.
 */
export function createQueue(sqs: SqsCall): Promise<object> {
  const name = requiredText(sqs.input, "QueueName");
  const settings = { attributes: readAttributes(sqs.input, name), tags: textMap(sqs.input, "tags") };
  const reading = asUserOfQueue(sqs);
  let writing: Call | undefined;
  return retryingConflicts(async () => {
    const known = findQueue(sqs, reading, name);
    if (known === undefined && (name.length > 80 || !/^[\w-]+(\.fifo)?$/.test(name)))
      throw invalidParameter(
        "QueueName",
        "use 1 to 80 letters, digits, - or _, and end a FIFO queue's name with .fifo",
      );
    if (known?.version) checkSameAttributes(known, settings.attributes);
    else if (known === undefined || Object.keys({ ...settings.attributes, ...settings.tags }).length > 0) {
      writing ??= asCreator(sqs, name, settings);
      checkRedrivePolicy(sqs, writing, name, settings.attributes.RedrivePolicy);
      await store(sqs, writing, { name, version: 0 }, settings);
    }
    return { QueueUrl: urlOf(sqs, name) };
  });
}

/** An enqueue creates its queue too, so that permission is enough, unless an attribute takes messages out of the queue. */
function asCreator(sqs: SqsCall, queue: string, { attributes }: QueueSettings): Call {
  const mustConfigure = attributes.RedrivePolicy || attributes.MessageRetentionPeriod;
  return sqs.as(mustConfigure || sqs.may(configure) ? configure : WorkerService.method.enqueue, { queue });
}

function checkSameAttributes(queue: SqsQueue, given: QueueSettings["attributes"]): void {
  const actual = effectiveAttributes(queue);
  const different = Object.keys(given).find((name) => given[name] !== (actual[name] ?? ""));
  if (different === undefined) return;
  const message = `The queue ${quoted(queue.name)} already exists with another value for the attribute ${different}.`;
  throw new SqsError("QueueNameExists", message);
}

/** A policy moves jobs, so it needs that permission, and a target within the caller's queue scope. */
function checkRedrivePolicy(sqs: SqsCall, call: Call, source: string, policy: string | undefined): void {
  const target = redriveOf(policy)?.deadLetterQueue;
  if (target === undefined) return;
  sqs.as(JobService.method.moveJob);
  const reject = (problem: string): never => {
    throw invalidAttribute("RedrivePolicy", `the dead-letter queue ${quoted(target)} ${problem}`);
  };
  if (target === source) reject("must be another queue");
  if (findQueue(sqs, call, target) === undefined) reject("does not exist");
  if (isFifo(target) !== isFifo(source)) reject(`must be a ${isFifo(source) ? "FIFO" : "standard"} queue too`);
}

export function setQueueAttributes(sqs: SqsCall): Promise<object> {
  return changeSettings(sqs, ({ name, attributes, tags }, call) => {
    const given = readAttributes(sqs.input, name);
    checkRedrivePolicy(sqs, call, name, given.RedrivePolicy);
    return { attributes: { ...attributes, ...given }, tags };
  });
}

export function tagQueue(sqs: SqsCall): Promise<object> {
  return changeSettings(sqs, ({ attributes, tags }) => ({
    attributes,
    tags: { ...tags, ...textMap(sqs.input, "Tags") },
  }));
}

export function untagQueue(sqs: SqsCall): Promise<object> {
  const removed = new Set(textList(sqs.input, "TagKeys"));
  return changeSettings(sqs, ({ attributes, tags }) => ({
    attributes,
    tags: Object.fromEntries(Object.entries(tags).filter(([key]) => !removed.has(key))),
  }));
}

function changeSettings(sqs: SqsCall, change: (queue: SqsQueue, call: Call) => QueueSettings): Promise<object> {
  const name = nameInUrl(sqs);
  const call = sqs.as(configure, { queue: name });
  return retryingConflicts(async () => {
    const queue = queueNamed(sqs, call, name);
    await store(sqs, call, queue, change(queue, call));
    return {};
  });
}

/** Starts again if another request has changed the settings since they were read. One of the rivals always succeeds. */
async function retryingConflicts(attempt: () => Promise<object>): Promise<object> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof RpcError && error.reason === "SETTING_CHANGED")) throw error;
    }
  }
}

/** Replaces a queue's settings. It creates the queue if `queue` does not come from the engine. */
function store(
  { deps }: SqsCall,
  call: Call,
  queue: Pick<SqsQueue, "name" | "version"> & Partial<SqsQueue>,
  { attributes, tags }: QueueSettings,
): Promise<unknown> {
  const pairs = Object.entries(tags);
  if (pairs.length > tagsMax || pairs.some(([key, value]) => key === "" || key.length > 128 || value.length > 256))
    throw invalidParameter(
      "Tags",
      `use up to ${tagsMax} tags, with keys of 1 to 128 characters and values of up to 256`,
    );
  const set = Object.fromEntries(Object.entries(attributes).filter(([, value]) => value !== ""));
  const settings = { document: JSON.stringify({ attributes: set, tags }), ...redriveOf(set.RedrivePolicy) };
  const command = { queue: queue.name, creates: queue.createdMs === undefined, version: queue.version, settings };
  checkAccessUnchanged(deps, call);
  return onQueue(queue.name, submit(deps, call, Verb.PUT_SQS_QUEUE, PutSqsQueueCommandSchema, command));
}

export async function purgeQueue(sqs: SqsCall): Promise<object> {
  const queue = nameInUrl(sqs);
  const call = sqs.as(QueueService.method.clearQueue, { queue });
  queueNamed(sqs, call, queue);
  for (;;) {
    checkAccessUnchanged(sqs.deps, call);
    const purged = submit(sqs.deps, call, Verb.PURGE_SQS_QUEUE, PurgeSqsQueueCommandSchema, { queue });
    if (!fromBinary(PurgeSqsQueueResultSchema, await onQueue(queue, purged)).hasMore) return {};
  }
}

export async function deleteQueue(sqs: SqsCall): Promise<object> {
  const name = nameInUrl(sqs);
  const call = sqs.as(QueueService.method.destroyQueue, { queue: name });
  queueNamed(sqs, call, name);
  await submit(sqs.deps, call, Verb.DESTROY_QUEUE, QueueService.method.destroyQueue.input, { name });
  return {};
}
