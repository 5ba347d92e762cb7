// Applies a queue's redrive policy. As in SQS, a job moves when a client would receive it once too often, so a late delete
// still counts until then.

import { updateFacts } from "../../core/document.js";
import type { LeaseCheck } from "../../core/hooks.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import { findQueueNamed } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import type { Queue } from "../../core/tables/queues.js";
import { tenantOf } from "../../core/tenant.js";
import { moveUnfinishedJob } from "../../lifecycle/job-commands.js";
import { receivedOverSqs } from "../../lifecycle/sqs-leases.js";
import { settingsOf } from "./queues.js";

/** Returns how often a job has been delivered in its present queue. */
export function receiveCount(s: State, row: number): number {
  return s.jobs.attempt(row) - s.job(row).document.attemptsBefore;
}

export function deadLetterCheck(s: State, queue: Queue): LeaseCheck | undefined {
  const settings = settingsOf(s, queue);
  if (!settings?.hasDeadLetterQueue) return undefined;
  const { deadLetterQueue, maxReceiveCount } = settings.load();
  // Whoever set the policy could use both queues, so the consumer's queue scope need not include the target.
  const target = findQueueNamed(s, tenantOf(queue.namespace), deadLetterQueue);
  if (target === undefined) return undefined;
  return (row) => {
    const flags = s.jobs.flags(row);
    if ((flags & receivedOverSqs) === 0 || receiveCount(s, row) < maxReceiveCount) return undefined;
    // Deleting a dead letter completes it, which a parent or a chain would take for success. Such a job dies instead.
    if (flags & s.registry.linkFlags || s.hooks.admitMove.first(flags, s, row, target.ownBytes)) return undefined;
    return () => {
      moveUnfinishedJob(s, row, target);
      updateFacts(s, row, { deadLetterSource: queue.ownBytes });
    };
  };
}

export function explainDeadLetter({ s, row, isInLine }: ExplainSubject, reasons: Reason[]): void {
  const name = isInLine ? textOf(s.job(row).document.deadLetterSourceBytes) : "";
  if (name === "") return;
  const message = `The job is a dead letter from the queue ${name}, where it was received too often without being deleted.`;
  reasons.push({ code: ReasonCode.deadLetter, message, name });
}

/** A dead letter that an operator moves back would otherwise leave again without another delivery. */
export function restartReceiveCount(s: State, row: number): void {
  updateFacts(s, row, { attemptsBefore: s.jobs.attempt(row), deadLetterSource: "" });
}
