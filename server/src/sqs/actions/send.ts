// Sends messages, each of which becomes a job. Its payload is the body if that is a JSON object, and otherwise a JSON string
// with the body. Corvo keeps a payload's bytes, so the body returns unchanged in both cases.

import { hash } from "node:crypto";
import { encodeSqsMessage } from "@corvo/gen/corvo/internal/v1/sqs_fast.js";
import {
  EnqueueBatchResponseReader,
  type EnqueueRequestInit,
  encodeEnqueueBatchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { bytesOf, checkJson, limits, Verb } from "@corvo/protocol";
import { RpcError, SqsError } from "@corvo/transport";
import { executeOwn } from "../../rpc/commands.js";
import { endOfBatch } from "../../tracing/spans.js";
import type { MessageAction } from "./batch.js";
import {
  type Input,
  invalidParameter,
  missingParameter,
  optionalInteger,
  optionalToken,
  requiredText,
} from "./input.js";
import {
  checkCharacters,
  type MessageAttribute,
  md5OfAttributes,
  messageIdOf,
  readMessageAttributes,
  sequenceNumberOf,
} from "./message.js";
import { isFifo, onQueue, type SqsQueue } from "./queue.js";
import { delaySecondsMax, messageBytesMax, numberAttribute } from "./queue-attributes.js";

interface NewMessage {
  job: EnqueueRequestInit;
  /** The size that SQS limits, which includes the attributes. */
  bytes: number;
  /** It has only the digests until the job has its ID. */
  result: Record<string, string | undefined>;
}

const response = new EnqueueBatchResponseReader();

export const send: MessageAction<NewMessage> = {
  authorize: (sqs, entries) => sqs.as(WorkerService.method.enqueueBatch, { items: entries.length }),
  read: readMessage,
  async run({ deps }, call, { name }, messages) {
    const bytes = messages.reduce((sum, message) => sum + message.bytes, 0);
    if (bytes > messageBytesMax)
      throw new SqsError("BatchRequestTooLong", `The batch has ${bytes} bytes, but the limit is ${messageBytesMax}.`);
    const request = bytesOf(encodeEnqueueBatchRequest, { jobs: messages.map(({ job }) => job) });
    const spans = endOfBatch("EnqueueBatch", call);
    try {
      const added = await onQueue(name, executeOwn(deps, call, Verb.ENQUEUE_BATCH, request));
      spans?.done(added);
      return response.read(added).jobIds.map((id, i) => {
        const { result } = messages[i];
        result.MessageId = messageIdOf(id);
        if (isFifo(name)) result.SequenceNumber = sequenceNumberOf(id);
        return result;
      });
    } catch (error) {
      spans?.failed(error instanceof RpcError ? error.code : "internal");
      throw error;
    }
  },
};

function readMessage(entry: Input, queue: SqsQueue): NewMessage {
  const text = requiredText(entry, "MessageBody");
  const body = Buffer.from(text);
  const attributes = readMessageAttributes(entry, "MessageAttributes");
  let bytes = body.length;
  for (const { name, type, value } of attributes) bytes += name.length + Buffer.byteLength(type) + value.length;
  const bytesMax = numberAttribute(queue, "MaximumMessageSize");
  if (bytes > bytesMax)
    throw invalidParameter("MessageBody", `the message has ${bytes} bytes, but the queue's limit is ${bytesMax}`);
  checkCharacters(text, "The body");

  const systemAttributes = readMessageAttributes(entry, "MessageSystemAttributes");
  const isText = !/^\s*\{/.test(text) || checkJson(body, 0, body.length) !== undefined;
  const delaySeconds = optionalInteger(entry, "DelaySeconds", 0, delaySecondsMax);
  const order = isFifo(queue.name) ? fifoOrder(entry, queue, body, delaySeconds) : standardOrder(entry, delaySeconds);
  const traceHeader = traceHeaderIn(systemAttributes);
  const job: EnqueueRequestInit = {
    queue: queue.name,
    payloadJson: isText ? JSON.stringify(text) : body,
    // A message returns until it is deleted or becomes a dead letter.
    maxRetries: limits.attemptsMax,
    delayMs: 1000 * (order.delaySeconds ?? numberAttribute(queue, "DelaySeconds")),
    // Amazon's default of four days does not apply, so that nobody loses a backlog without having asked for it.
    expireAfterMs: 1000 * Number(queue.attributes.MessageRetentionPeriod ?? 0),
    flow: order.flow,
    sqsMessage: bytesOf(encodeSqsMessage, { isText, attributes, traceHeader, deduplicationId: order.id }),
    sqsNeedsQueue: true,
    sqsDeduplicationKey: order.key,
  };
  const result = {
    MD5OfMessageBody: hash("md5", body),
    MD5OfMessageAttributes: md5OfAttributes(attributes),
    MD5OfMessageSystemAttributes: md5OfAttributes(systemAttributes),
  };
  return { job, bytes, result };
}

/** What depends on the kind of the queue. `id` is the deduplication ID, and `key` is a hash of that ID within its scope. */
interface Order {
  flow?: EnqueueRequestInit["flow"];
  delaySeconds?: number;
  id?: string;
  key?: string;
}

function standardOrder(entry: Input, delaySeconds: number | undefined): Order {
  if (optionalToken(entry, "MessageDeduplicationId") !== undefined)
    throw invalidParameter("MessageDeduplicationId", "only a message for a FIFO queue can have it");
  const group = optionalToken(entry, "MessageGroupId");
  return { flow: group === undefined ? undefined : { group }, delaySeconds };
}

function fifoOrder(entry: Input, { attributes }: SqsQueue, body: Uint8Array, delaySeconds: number | undefined): Order {
  if (delaySeconds)
    throw invalidParameter("DelaySeconds", "in a FIFO queue, set the delay as an attribute of the queue");
  const group = optionalToken(entry, "MessageGroupId") ?? missingParameter("MessageGroupId");
  const given = optionalToken(entry, "MessageDeduplicationId");
  if (given === undefined && attributes.ContentBasedDeduplication !== "true")
    throw invalidParameter("MessageDeduplicationId", "set it, or turn on the queue's ContentBasedDeduplication");
  const id = given ?? hash("sha256", body);
  // The key outlasts its job, even an erased one, so it must not reveal the IDs.
  const key = hash("sha256", attributes.DeduplicationScope === "messageGroup" ? `${group} ${id}` : id, "base64");
  return { flow: { sequence: { key: group } }, id, key };
}

function traceHeaderIn(attributes: readonly MessageAttribute[]): Uint8Array | undefined {
  if (attributes.some(({ name, type, value }) => name !== "AWSTraceHeader" || type !== "String" || value.length > 1024))
    throw invalidParameter("MessageSystemAttributes", "use only AWSTraceHeader, as a String of up to 1024 bytes");
  return attributes.at(0)?.value;
}
