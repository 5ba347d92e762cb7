// The actions that find, list and describe queues.

import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Call } from "@corvo/transport";
import { readsOf } from "../../rpc/context.js";
import type { SqsCall } from "../call.js";
import { optionalInteger, optionalText, requiredText, textList } from "./input.js";
import { arnOf, queueNamed, queueOfUrl, urlOf } from "./queue.js";
import { effectiveAttributes, isSettable, unknownAttribute } from "./queue-attributes.js";

const { getQueue, listQueues: listMethod } = QueueService.method;
const pageMax = 1000;

/** Clients look up a queue before they send or receive, so whoever may do either may read its URL and its settings. */
export function asUserOfQueue(sqs: SqsCall): Call {
  const { enqueue, fetch } = WorkerService.method;
  return sqs.as([getQueue, enqueue, fetch].find((method) => sqs.may(method)) ?? getQueue);
}

export function getQueueUrl(sqs: SqsCall): object {
  const { name } = queueNamed(sqs, asUserOfQueue(sqs), requiredText(sqs.input, "QueueName"));
  return { QueueUrl: urlOf(sqs, name) };
}

export function getQueueAttributes(sqs: SqsCall): object {
  const names = textList(sqs.input, "AttributeNames");
  const asksForCounts = names.some((name) => name.startsWith("ApproximateNumberOfMessages"));
  const queue = queueOfUrl(sqs, asksForCounts ? sqs.as(getQueue) : asUserOfQueue(sqs));
  const counts = {
    ApproximateNumberOfMessages: `${queue.visible}`,
    ApproximateNumberOfMessagesNotVisible: `${queue.notVisible}`,
    ApproximateNumberOfMessagesDelayed: `${queue.delayed}`,
  };
  const all = {
    QueueArn: arnOf(sqs, queue.name),
    CreatedTimestamp: `${Math.floor(queue.createdMs / 1000)}`,
    LastModifiedTimestamp: `${Math.floor(queue.updatedMs / 1000)}`,
    ...(sqs.may(getQueue) && counts),
    ...effectiveAttributes(queue),
  };
  const unknown = names.find((name) => name !== "All" && !Object.hasOwn(all, name) && !isSettable(name));
  if (unknown !== undefined) throw unknownAttribute(unknown);
  const wanted = Object.entries(all).filter(([name]) => names.includes("All") || names.includes(name));
  return wanted.length === 0 ? {} : { Attributes: Object.fromEntries(wanted) };
}

export function listQueueTags(sqs: SqsCall): object {
  const { tags } = queueOfUrl(sqs, sqs.as(getQueue));
  return Object.keys(tags).length === 0 ? {} : { Tags: tags };
}

export function listQueues(sqs: SqsCall): object {
  const prefix = optionalText(sqs.input, "QueueNamePrefix") ?? "";
  const all = readsOf(sqs.deps, sqs.as(listMethod)).sqsQueueNames();
  const names = all.filter((name) => name.startsWith(prefix));
  const { urls, NextToken } = pageOf(sqs, names);
  return urls.length === 0 ? {} : { QueueUrls: urls, NextToken };
}

export function listDeadLetterSourceQueues(sqs: SqsCall): object {
  const call = sqs.as(listMethod);
  const { urls, NextToken } = pageOf(sqs, readsOf(sqs.deps, call).sqsQueueNames(queueOfUrl(sqs, call).name));
  return { queueUrls: urls, NextToken };
}

/** The token is the last name of the previous page. As in SQS, only a request with `MaxResults` gets one. */
function pageOf(sqs: SqsCall, names: string[]): { urls: string[]; NextToken: string | undefined } {
  const size = optionalInteger(sqs.input, "MaxResults", 1, pageMax);
  const after = Buffer.from(optionalText(sqs.input, "NextToken") ?? "", "base64url").toString();
  const rest = names.filter((name) => name > after).sort();
  const page = rest.slice(0, size ?? pageMax);
  const hasMore = size !== undefined && rest.length > size;
  return {
    urls: page.map((name) => urlOf(sqs, name)),
    NextToken: hasMore ? Buffer.from(page.at(-1)!).toString("base64url") : undefined,
  };
}
