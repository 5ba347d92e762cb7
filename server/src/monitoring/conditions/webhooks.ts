// The conditions of webhooks: a receiver that fails, and events that were dropped.
import type { WebhookRecord } from "@corvo/engine";
import { ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { plural } from "@corvo/protocol";
import { failingSinceMs, withCopies } from "../../shards/webhook-copies.js";
import { type Found, type Jobs, type JobsRow, warning } from "./row.js";

/** A shorter failure is usually a deploy of the receiver. */
const failingMsMax = 60_000;
const dayMs = 86_400_000;

/** Shard 0 reports a server-wide webhook for all its copies. */
function webhooksOf({ reads, shard, shards }: Jobs): WebhookRecord[] {
  return reads
    .webhooks()
    .filter(({ namespace }) => namespace !== "" || shard === shards[0])
    .map((hook) => withCopies(shards, hook));
}

function failure(hook: WebhookRecord, { nowMs, shard, shards }: Jobs): Found | undefined {
  const { id, pending, dead, backoffSinceMs, lastMs } = hook;
  const about = { subject: id, example: hook.lastError, sinceMs: lastMs };
  const waiting = plural(pending, "event is", "events are");
  const orDelete = "or delete the webhook, which frees the memory of its events";
  if (hook.gone)
    return {
      ...about,
      message: `webhook ${id} is disabled because its receiver responded with status 410, and ${waiting} waiting`,
      remedy: `repair the receiver and run corvo webhook enable ${id}, ${orDelete}`,
    };
  if (!hook.enabled) return undefined;
  if (pending > 0 && backoffSinceMs > 0 && nowMs - backoffSinceMs >= failingMsMax)
    return {
      ...about,
      message: `webhook ${id} is backing off, and ${waiting} waiting`,
      remedy: `repair the receiver, ${orDelete}`,
      sinceMs: backoffSinceMs,
    };
  if (dead === 0) {
    const sinceMs = failingSinceMs(shards, shard, hook) ?? nowMs;
    if (nowMs - sinceMs < failingMsMax) return undefined;
    const message = `deliveries to webhook ${id} are failing, and ${waiting} waiting`;
    return { ...about, message, remedy: `repair the receiver, ${orDelete}`, sinceMs };
  }
  return { ...about, message: `${plural(dead, "delivery", "deliveries")} to webhook ${id} failed permanently` };
}

export const webhookRows: JobsRow[] = [
  {
    kind: Kind.WEBHOOK_FAILING,
    severity: warning,
    area: "webhooks",
    needs: "webhooks",
    find: (jobs) => webhooksOf(jobs).flatMap((hook) => failure(hook, jobs) ?? []),
    remedy: "repair the receiver, and then retry or delete the failed deliveries",
  },
  {
    kind: Kind.WEBHOOK_DROPPING,
    severity: warning,
    area: "webhooks",
    needs: "webhooks",
    find: (jobs) =>
      webhooksOf(jobs)
        .filter(({ droppedMs }) => droppedMs > 0 && jobs.nowMs - droppedMs < dayMs)
        .map(({ id, dropped }) => ({
          subject: id,
          message: `webhook ${id} has dropped events within the last day (${dropped} in all), because the memory was full or too many had failed`,
        })),
    remedy: "repair or speed up the receiver, or raise --max-memory, and look up the jobs whose events it has missed",
  },
];
