// Every shard keeps its own copy of a server-wide webhook, to deliver that shard's events.
import type { WebhookRecord } from "@corvo/engine";
import { type Shard, sumOver } from "./shard.js";

/** Returns a webhook's copies in all shards except shard 0, or an empty list if the webhook is not server-wide. */
export function copiesOf(
  shards: readonly Shard[],
  { id, namespace }: WebhookRecord,
): { shard: Shard; hook: WebhookRecord }[] {
  if (namespace !== "") return [];
  return shards.slice(1).flatMap((shard) => {
    const hook = shard.replica.engine.webhooks().find((one) => one.id === id && one.namespace === "");
    return hook === undefined ? [] : [{ shard, hook }];
  });
}

/** Returns a webhook whose delivery counters and problems include those of its copies. */
export function withCopies(shards: readonly Shard[], hook: WebhookRecord): WebhookRecord {
  const all = [hook, ...copiesOf(shards, hook).map((copy) => copy.hook)];
  const { lastStatus, lastError, lastMs } = all.reduce((a, b) => (b.lastMs > a.lastMs ? b : a));
  const merged = { ...hook, lastStatus, lastError, lastMs };
  for (const name of ["delivered", "pending", "dead", "dropped"] as const)
    merged[name] = sumOver(all, (one) => one[name]);
  for (const name of ["backoffSinceMs", "backoffUntilMs", "droppedMs"] as const)
    merged[name] = Math.max(...all.map((one) => one[name]));
  merged.gone = all.some(({ gone }) => gone);
  merged.enabled &&= !merged.gone;
  return merged;
}

/** Returns since when an event that has failed is waiting for a webhook of `shard`, or for one of its copies. */
export function failingSinceMs(shards: readonly Shard[], shard: Shard, hook: WebhookRecord): number | undefined {
  const times = [{ shard, hook }, ...copiesOf(shards, hook)]
    .filter((one) => one.hook.pending > 0)
    .flatMap((one) => one.shard.replica.engine.webhookFailingSinceMs(one.hook.serial) ?? []);
  return times.length === 0 ? undefined : Math.min(...times);
}
