// Receives messages with a fetch whose lease is the visibility timeout. A job from Corvo's own API arrives as its JSON.

import { hash } from "node:crypto";
import { mapRanges } from "@corvo/gen/corvo/fast/runtime.js";
import { SqsDeliveryReader } from "@corvo/gen/corvo/internal/v1/sqs_fast.js";
import {
  encodeFetchBatchRequest,
  FetchBatchJobReader,
  FetchBatchResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { bytesOf, commandRule, parseJobId, Verb } from "@corvo/protocol";
import { checkRoomForResponse } from "@corvo/transport";
import { fetchJobs } from "../../api/native/fetch.js";
import { validated } from "../../rpc/commands.js";
import { namespaceName } from "../../rpc/context.js";
import type { SqsCall } from "../call.js";
import { optionalInteger, optionalToken, textList } from "./input.js";
import { isBinary, type MessageAttribute, md5OfAttributes, messageIdOf, sequenceNumberOf } from "./message.js";
import { accountId, arnOf, isFifo, queueOfUrl } from "./queue.js";
import { numberAttribute, visibilitySecondsMax, waitSecondsMax } from "./queue-attributes.js";
import { receiptOf } from "./receipts.js";

const response = new FetchBatchResponseReader();
const leasedJob = new FetchBatchJobReader();
const delivery = new SqsDeliveryReader();
const fetchRule = commandRule(Verb.FETCH_BATCH);

export async function receiveMessage(sqs: SqsCall): Promise<object> {
  const { input, deps } = sqs;
  const count = optionalInteger(input, "MaxNumberOfMessages", 1, 10) ?? 1;
  const call = sqs.as(WorkerService.method.fetchBatch, { items: count });
  const queue = queueOfUrl(sqs, call);
  const visibilitySeconds =
    optionalInteger(input, "VisibilityTimeout", 0, visibilitySecondsMax) ?? numberAttribute(queue, "VisibilityTimeout");
  const waitSeconds =
    optionalInteger(input, "WaitTimeSeconds", 0, waitSecondsMax) ??
    numberAttribute(queue, "ReceiveMessageWaitTimeSeconds");
  const attemptId = isFifo(queue.name) ? optionalToken(input, "ReceiveRequestAttemptId") : undefined;
  const systemNames = [...textList(input, "AttributeNames"), ...textList(input, "MessageSystemAttributeNames")];
  const wanted = { system: new Set(systemNames), own: new Set(textList(input, "MessageAttributeNames")) };
  checkRoomForResponse(call.principal);

  // SQS clients have no names, so the list of workers has one entry for each queue and client address.
  const [workerId, hostname, queues] = [`sqs:${queue.name.slice(0, 80)}`, deps.guard.networkOf(call), [queue.name]];
  const query = { workerId, hostname, queues, leaseSeconds: visibilitySeconds };
  const fetch = async (requestId?: string): Promise<object[] | undefined> => {
    const request = { workerId, hostname, queues, count, sqsVisibilityTimeout: visibilitySeconds, requestId };
    const { command } = validated(deps, call, fetchRule, bytesOf(encodeFetchBatchRequest, request));
    const left = deps.workers.waits(namespaceName(call), query);
    const leased = await fetchJobs(deps, call, command, query, waitSeconds * 1000).finally(left);
    if (leased === undefined) return undefined;
    const { jobsStart, jobsEnd, jobsCount } = response.read(leased);
    return mapRanges(leased, jobsStart, jobsEnd, jobsCount, (buf, start, end) =>
      messageOf(sqs, queue.name, leasedJob.read(buf, start, end), wanted),
    );
  };
  const requestId = attemptId && hash("sha256", JSON.stringify([query, count, attemptId]));
  let messages = await fetch(requestId);
  // A repeated attempt gets the same messages while they are in flight, and new ones after that.
  if (requestId !== undefined && messages?.length === 0) messages = await fetch();
  return messages?.length ? { Messages: messages } : {};
}

/** The names of the system attributes and of the message's own attributes that the client has asked for. */
type Wanted = Record<"system" | "own", ReadonlySet<string>>;

function messageOf(sqs: SqsCall, queue: string, job: FetchBatchJobReader, wanted: Wanted): object {
  const { jobId, payloadJson } = job;
  const { message } = delivery.read(job.sqsBytes);
  // An operator can replace the payload with any JSON value.
  const body: string = message.isText && payloadJson.startsWith('"') ? JSON.parse(payloadJson) : payloadJson;
  const attributes = (wanted.own.size === 0 ? [] : message.attributes)
    .filter(({ name }) => isWanted(name, wanted.own))
    .map(({ name, type, valueBytes }) => ({ name, type, value: valueBytes }));
  return {
    MessageId: messageIdOf(jobId),
    ReceiptHandle: receiptOf(queue, jobId, job.fence),
    MD5OfBody: hash("md5", body),
    Body: body,
    Attributes: wanted.system.size === 0 ? undefined : systemAttributesOf(sqs, queue, job, wanted.system),
    MD5OfMessageAttributes: md5OfAttributes(attributes),
    MessageAttributes: attributes.length === 0 ? undefined : Object.fromEntries(attributes.map(attributeEntry)),
  };
}

/** A client can ask for a name, for a prefix such as `order.*`, or for all attributes. */
function isWanted(name: string, names: ReadonlySet<string>): boolean {
  if (names.has("All") || names.has("*") || names.has(name)) return true;
  return names.values().some((pattern) => pattern.endsWith(".*") && name.startsWith(pattern.slice(0, -2)));
}

function attributeEntry({ name, type, value }: MessageAttribute): [string, object] {
  const bytes = Buffer.from(value);
  const content = isBinary(type) ? { BinaryValue: bytes.toString("base64") } : { StringValue: bytes.toString() };
  return [name, { DataType: type, ...content }];
}

function systemAttributesOf(sqs: SqsCall, queue: string, job: FetchBatchJobReader, names: ReadonlySet<string>): object {
  const { jobId, flow } = job;
  const { message, firstReceivedMs, deadLetterSource } = delivery.read(job.sqsBytes);
  const all = {
    SenderId: accountId,
    SentTimestamp: `${parseJobId(jobId)!.createdMs}`,
    ApproximateReceiveCount: `${job.attempt}`,
    ApproximateFirstReceiveTimestamp: `${firstReceivedMs}`,
    // Clients expect every message of a FIFO queue to have a group. A job without a sequence forms its own.
    MessageGroupId: isFifo(queue) ? flow.sequence.key || jobId : flow.group,
    MessageDeduplicationId: isFifo(queue) && (message.deduplicationId || jobId),
    SequenceNumber: isFifo(queue) && sequenceNumberOf(jobId),
    AWSTraceHeader: message.traceHeader,
    DeadLetterQueueSourceArn: deadLetterSource && arnOf(sqs, deadLetterSource),
  };
  return Object.fromEntries(
    Object.entries(all).filter(([name, value]) => value && (names.has("All") || names.has(name))),
  );
}
