// What the endpoint for Amazon SQS clients (`server/src/sqs`) needs beyond an enqueue and a fetch: the settings of queues,
// deduplication, receipts and dead letters. A message is an ordinary job, and an SQS client can receive any job.

import { beginMessage, endMessage, putBytes, putUint64, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { SqsDeliveryTag } from "@corvo/gen/corvo/internal/v1/sqs_fast.js";
import { PurgeSqsQueueCommandSchema, PutSqsQueueCommandSchema } from "@corvo/gen/corvo/internal/v1/sqs_pb.js";
import { FetchBatchJobTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { defineFeature, internalCommand, rawCommand } from "../../core/feature.js";
import { findQueueNamed } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { receivedOverSqs } from "../../lifecycle/sqs-leases.js";
import { deadLetterCheck, explainDeadLetter, restartReceiveCount } from "./dead-letters.js";
import { findOriginal, keyTable, takeKey } from "./deduplication.js";
import { noSuchQueue, purgeQueue, putQueue, settingsOf, settingsTable, sqsQueue, sqsQueueNames } from "./queues.js";
import { applyReceipts, showIfNeverHidden } from "./receipts.js";

const { field } = EnqueueRequestSchema;

export const sqs = defineFeature({
  tables: [settingsTable, keyTable],
  jobOptions: [field.sqsNeedsQueue, field.sqsDeduplicationKey],
  jobFlags: [receivedOverSqs],
  commands: [
    internalCommand(Verb.PUT_SQS_QUEUE, PutSqsQueueCommandSchema, putQueue),
    internalCommand(Verb.PURGE_SQS_QUEUE, PurgeSqsQueueCommandSchema, purgeQueue),
    rawCommand(Verb.SQS_RECEIPTS, applyReceipts),
  ],
  queries: { sqsQueue, sqsQueueNames },
  hooks: {
    // Without this check, a message that is on its way while its queue is deleted would create the queue again.
    admit: (s, r) => (r.sqsNeedsQueue && !findQueueNamed(s, s.tenant, r.queueBytes) ? noSuchQueue(r.queue) : undefined),
    findOriginal,
    created: takeKey,
    beforeLease: (s, queue, fetch) => (fetch.hasSqsVisibilityTimeout ? deadLetterCheck(s, queue) : undefined),
    leased: showIfNeverHidden,
    describeLease,
    explainJob: explainDeadLetter,
    moved: restartReceiveCount,
    // An operator has taken the job from its client, so the client's delete must not complete it.
    leaseRevoked: (s, row) => s.jobs.clearFlag(row, receivedOverSqs),
    queueDestroyed: (s, queue) => settingsOf(s, queue)?.remove(),
  },
});

function describeLease(s: State, row: number, out: Writer): void {
  const { request, document, startedMs } = s.job(row);
  const at = beginMessage(out, FetchBatchJobTag.sqs);
  if (request.hasSqsMessage) putBytes(out, SqsDeliveryTag.message, request.sqsMessageBytes);
  putUint64(out, SqsDeliveryTag.firstReceivedMs, document.firstReceivedMs || startedMs);
  if (document.hasDeadLetterSource) putBytes(out, SqsDeliveryTag.deadLetterSource, document.deadLetterSourceBytes);
  endMessage(out, at);
}
