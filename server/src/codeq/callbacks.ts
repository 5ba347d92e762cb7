// Builds the HTTP request that delivers a task's result to its webhook, in codeQ's format.

import type { WebhookDeliveryRecord } from "@corvo/engine";
import { jsonMember, namespaceIn, parseJobId } from "@corvo/protocol";
import { JobDamaged } from "@corvo/replica";
import { ArchiveDamaged } from "@corvo/storage";
import type { Message } from "../features/webhooks/deliverer.js";
import { plainQueue } from "../features/webhooks/sign.js";
import { signedHeaders } from "../features/webhooks/sign-codeq.js";
import { traceHeaders } from "../tracing/context.js";
import type { CodeqDeps } from "./deps.js";
import { commandOf, resultOf } from "./task.js";

/**
 * Builds the webhook request that reports a finished codeQ task. Returns undefined if the job is not a codeQ task or
 * its record no longer exists. If the URL's rate limit is exhausted, it returns the number of milliseconds to wait
 * instead. Every delivery attempt has the same body, but is signed again with the current time.
 */
export async function taskCallback(
  deps: Pick<CodeqDeps, "replica" | "archive" | "options" | "nowMs" | "codeq" | "codeqMetrics">,
  event: WebhookDeliveryRecord,
): Promise<Message | number | undefined> {
  const record = event.place && (await deps.archive.read(event.place).catch(ignoreErased));
  const job = record ? deps.replica.engine.readEnded(record) : await endedJob(deps, event.jobId);
  // Only codeQ tasks get this callback.
  const result = job?.request.hasCodeqCommand ? resultOf(job) : undefined;
  if (job === undefined || result === undefined) return undefined;
  const waitMs = deps.codeq.buckets.webhook.waitMs(event.url, "task_result");
  if (waitMs > 0) return waitMs;
  const { codeq } = deps.options;
  const command = commandOf({
    request: job.request,
    queue: plainQueue({ namespace: namespaceIn(job.queue) }, job.queue),
  });
  const { taskId, status, error, completedAt } = result;
  const artifacts = result.artifacts.length === 0 ? null : result.artifacts;
  const text = JSON.stringify({ taskId, eventType: command, status, result: 0, error, artifacts, completedAt });
  const body = Buffer.from(text.replace('"result":0', () => jsonMember("result", result.resultJson ?? "")));
  const trace = traceHeaders(job.request.traceparent, job.request.codeqTraceState);
  return {
    url: event.url,
    headers: { ...signedHeaders(codeq.webhookHmacSecret, body, deps.nowMs()), ...trace },
    body,
    hasOwnPace: true,
    attemptsMax: codeq.resultWebhookMaxAttempts,
    retryMs: (attempts) =>
      Math.min(codeq.resultWebhookBaseBackoffSeconds * 2 ** (attempts - 1), codeq.resultWebhookMaxBackoffSeconds) *
      1000,
    settled: (delivered) => deps.codeqMetrics.countNotification("task_result", command, delivered),
  };
}

/**
 * Swallows the error for an unreadable archive record. The job may simply have been erased while its failed callback
 * was waiting to be retried. The archive reports real corruption separately.
 */
function ignoreErased(cause: unknown): undefined {
  if (!(cause instanceof ArchiveDamaged)) throw cause;
}

/**
 * Swallows the error for a damaged job record of which no intact copy is left. If the record can still be repaired, the
 * error is rethrown, so that the callback waits for the repair.
 */
function ignoreLost(cause: unknown): undefined {
  if (!(cause instanceof JobDamaged && cause.lostAt !== undefined)) throw cause;
}

/**
 * Looks up a finished job on disk by its ID. A pending callback normally finds its job by a saved file position. This
 * function is the fallback when that position is no longer valid, for example after a backup was restored into several
 * shards.
 */
async function endedJob({ replica }: Pick<CodeqDeps, "replica">, id: string) {
  const parsed = parseJobId(id);
  const seq = parsed && replica.engine.finishedSeq(parsed);
  const found = seq === undefined ? undefined : await replica.archive.find(seq).catch(ignoreLost);
  return found && replica.engine.readArchived(found.bytes, found.place);
}
