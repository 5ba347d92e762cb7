// Deletes the messages that SQS clients have received, and changes their visibility timeouts. Unlike an ack, a delete counts
// after its lease has expired, and with the receipt of an earlier delivery. It needs the flag `receivedOverSqs`, which a job
// loses when one of Corvo's own workers fetches it.

import { type SqsReceiptReader, SqsReceiptsCommandReader } from "@corvo/gen/corvo/internal/v1/sqs_fast.js";
import { SqsReceiptsResultSchema } from "@corvo/gen/corvo/internal/v1/sqs_pb.js";
import { AckBatchItemReader, HeartbeatJobUpdateReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, isRefusal, type Refusal } from "@corvo/protocol";
import { type Command, defer, runDeferred } from "../../core/command.js";
import { respond } from "../../core/feature.js";
import { findJobById, findQueueNamed, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { noBytes } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { acknowledge, documentEdit } from "../../lifecycle/ack.js";
import { endJob } from "../../lifecycle/finish.js";
import { recordHeartbeat, renewLease } from "../../lifecycle/heartbeat.js";
import { fenceClaim } from "../../lifecycle/leases.js";
import { returnToQueue } from "../../lifecycle/release.js";
import { failAsNotDeleted, receivedOverSqs } from "../../lifecycle/sqs-leases.js";
import { endReportedLease } from "../../lifecycle/stopping.js";
import { isWorkflow } from "../../lifecycle/suspension.js";
import { receiveCount } from "./dead-letters.js";
import { levelRefusal, noSuchQueue } from "./queues.js";

export function applyReceipts(s: State, c: Command): Refusal | undefined {
  const r = c.read(new SqsReceiptsCommandReader());
  const queue = levelRefusal(s) ?? findQueueNamed(s, s.tenant, r.queueBytes) ?? noSuchQueue(r.queue);
  if (isRefusal(queue)) return queue;
  const failures: { index: number; refusal?: string }[] = [];
  for (const [index, receipt] of r.receipts.entries()) {
    const row = receivedJob(s, queue, receipt);
    // The client has finished with the message, so a lease that an operator has revoked can end.
    if (row === -1 && receipt.visibilityTimeout === 0)
      endReportedLease(s, { ...fenceClaim(receipt.fence), jobIdBytes: receipt.jobIdBytes });
    if (receipt.hasVisibilityTimeout) {
      const isChanged = row !== -1 && changeVisibility(s, row, receipt);
      // A timeout of 0 asks for the end of the delivery, so it is safe to repeat, like a delete.
      if (!isChanged && receipt.visibilityTimeout > 0) failures.push({ index });
    } else if (row !== -1) {
      const refusal = complete(s, row);
      if (refusal !== undefined) failures.push({ index, refusal: refusal.message });
    }
    // The next receipt may belong to the next job of the same sequence.
    runDeferred(s);
  }
  if (failures.length > 0) respond(s, SqsReceiptsResultSchema, { failures });
  return undefined;
}

/** Returns the row of the job on which a receipt can act, or -1. */
function receivedJob(s: State, queue: Queue, { jobIdBytes, fence }: SqsReceiptReader): number {
  const row = findJobById(s, jobIdBytes);
  const isReceived = row >= 0 && s.jobs.hasFlag(row, receivedOverSqs) && fence <= s.jobs.fence(row);
  return isReceived && s.queueOfJob(row) === queue ? row : -1;
}

function complete(s: State, row: number): Refusal | undefined {
  const state = s.jobs.state(row);
  const emptyAck = new AckBatchItemReader().read(noBytes);
  if (state === JobState.active) {
    const acknowledged = acknowledge(s, row, emptyAck, commandFlags.absentResult);
    return isRefusal(acknowledged) ? acknowledged : undefined;
  }
  // A held job needs its decision, and only a handler that holds the lease can end a workflow.
  if ((state === JobState.pending || s.jobs.waitsForTime(row)) && !isWorkflow(s, row))
    endJob(s, row, { state: JobState.completed, change: documentEdit(emptyAck, commandFlags.absentResult) });
  return undefined;
}

/** Returns false if the receipt's delivery has ended. */
function changeVisibility(s: State, row: number, { fence, visibilityTimeout }: SqsReceiptReader): boolean {
  if (s.jobs.state(row) !== JobState.active || s.jobs.fence(row) !== fence) return false;
  recordHeartbeat(s, row);
  if (visibilityTimeout === 0) makeVisible(s, row);
  else renewLease(s, row, visibilityTimeout * 1000, new HeartbeatJobUpdateReader().read(noBytes));
  return true;
}

/** Releases a job and counts its attempt. A job that has used its last attempt must fail, or it would never die. */
function makeVisible(s: State, row: number): void {
  if (receiveCount(s, row) >= s.jobs.maxRetries(row)) failAsNotDeleted(s, row);
  else s.emitJobEvent(EventType.released, row, returnToQueue(s, row, undefined, { delayMs: 0, countAttempt: true }));
}

/** Releases a job at the end of its fetch, if the client has received it with a visibility timeout of 0. */
export function showIfNeverHidden(s: State, row: number): void {
  if (s.jobs.leaseMs(row) > 0) return;
  const seq = s.jobs.seq(row);
  const run = (): void => {
    if (liveJobRow(s, seq) === row && s.jobs.state(row) === JobState.active) makeVisible(s, row);
  };
  defer(s, { namespace: s.queueOfJob(row).namespace, run });
}
