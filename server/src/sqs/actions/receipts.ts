// Deletes messages and changes their visibility. A receipt handle names a job, its lease and the queue that it came from.
// It need not be secret, because the engine lets it act only on a job that an SQS client has received from that queue.

import { fromBinary } from "@bufbuild/protobuf";
import { encodeSqsReceiptsCommand, type SqsReceiptInit } from "@corvo/gen/corvo/internal/v1/sqs_fast.js";
import { SqsReceiptsResultSchema } from "@corvo/gen/corvo/internal/v1/sqs_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { bytesOf, isRefusal, quoted, Verb } from "@corvo/protocol";
import { SqsError } from "@corvo/transport";
import { submitChecked } from "../../rpc/changes.js";
import { toCommand } from "../../rpc/commands.js";
import { toRpcError } from "../../util/messages.js";
import type { MessageAction } from "./batch.js";
import { type Input, missingParameter, optionalInteger, requiredText } from "./input.js";
import { onQueue, type SqsQueue } from "./queue.js";
import { visibilitySecondsMax } from "./queue-attributes.js";

const { ackBatch, heartbeat, release } = WorkerService.method;
const withoutRequestId = { requestHash: undefined, dependsOn: false };

export function receiptOf(queue: string, jobId: string, fence: number): string {
  return `${jobId}.${fence}.${queue}`;
}

function readReceipt(entry: Input, { name }: SqsQueue): SqsReceiptInit {
  const handle = requiredText(entry, "ReceiptHandle");
  const [, jobId, fence, queue] = /^(job_[0-9a-f]{26})\.([1-9]\d{0,15})\.(.+)$/s.exec(handle) ?? [];
  if (queue === name && Number.isSafeInteger(Number(fence))) return { jobId, fence: Number(fence) };
  throw new SqsError(
    "ReceiptHandleIsInvalid",
    `${quoted(handle)} is not a receipt handle of the queue ${quoted(name)}.`,
  );
}

const applyReceipts: MessageAction<SqsReceiptInit>["run"] = async ({ deps }, call, { name }, receipts) => {
  const body = bytesOf(encodeSqsReceiptsCommand, { queue: name, receipts });
  const command = toCommand(deps, call, Verb.SQS_RECEIPTS, body, withoutRequestId);
  const response = await submitChecked(deps, call, command);
  if (isRefusal(response)) return onQueue(name, Promise.reject(toRpcError(response)));
  const results: (object | SqsError)[] = receipts.map(() => ({}));
  if (response.length === 0) return results;
  for (const { index, refusal } of fromBinary(SqsReceiptsResultSchema, response).failures)
    results[index] = refusal
      ? new SqsError("InvalidParameterValue", refusal)
      : new SqsError(
          "MessageNotInflight",
          "The message was deleted, or this delivery's visibility timeout has passed.",
        );
  return results;
};

export const deletion: MessageAction<SqsReceiptInit> = {
  authorize: (sqs, entries) => sqs.as(ackBatch, { items: entries.length }),
  read: readReceipt,
  run: applyReceipts,
};

export const visibilityChange: MessageAction<SqsReceiptInit> = {
  // A timeout of 0 releases the job, and any other is a heartbeat.
  authorize(sqs, entries) {
    const methods = new Set(entries.map(({ VisibilityTimeout }) => (VisibilityTimeout === 0 ? release : heartbeat)));
    return [...methods].map((method) => sqs.as(method))[0];
  },
  read: (entry, queue) => ({
    ...readReceipt(entry, queue),
    visibilityTimeout:
      optionalInteger(entry, "VisibilityTimeout", 0, visibilitySecondsMax) ?? missingParameter("VisibilityTimeout"),
  }),
  run: applyReceipts,
};
