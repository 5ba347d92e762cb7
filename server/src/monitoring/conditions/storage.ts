// Detects problems with this node's disk and memory. All shards share the disk and the memory, so each problem is
// reported once per node.
import type { NodeDeps } from "../../shards/deps.js";
import { sumOver } from "../../shards/shard.js";
import type { Condition } from "./condition-log.js";

type Observed = Pick<NodeDeps, "shards" | "options" | "reports" | "diskUsage" | "clock" | "namespaces">;

const mebibyte = 1024 * 1024;
/**
 * Disk space counts as low if the free space is below this many bytes and also below the fraction `lowShare` of the
 * disk's size.
 */
const lowBytes = 2048 * mebibyte;
const lowShare = 0.2;
const hangingMs = 3000;
const slowSyncMs = 100;

export function* diskSpace({ shards, options, reports, diskUsage }: Observed): Generator<Condition> {
  const { freeBytes, totalBytes } = reports.diskSpace();
  const runbook = "docs/operations/troubleshooting.md#the-disk-is-filling-up";
  const isLow = freeBytes < Math.min(lowBytes, lowShare * totalBytes);
  const isFull = shards.some(({ isDiskFull }) => isDiskFull);
  if (!isLow && !isFull) return;
  const { unfinished, finished } = diskUsage.read();
  const hint =
    unfinished > finished
      ? "free up space, enlarge the disk, start more workers, or delete a backlog that you do not need with corvo queue clear"
      : "free up space, enlarge the disk, or delete finished jobs, including dead ones, with corvo job purge";
  if (isLow)
    yield {
      starts: "disk space is low",
      ends: "disk space is no longer low",
      level: "warn",
      facts: { data_dir: options.dataDir, free_mib: Math.floor(freeBytes / mebibyte), hint, runbook },
    };
  if (isFull)
    yield {
      starts: "disk full; rejecting new jobs, but serving other requests while the reserved space lasts",
      ends: "disk space is available again; accepting new jobs",
      level: "warn",
      facts: { data_dir: options.dataDir, hint, runbook },
    };
}

/**
 * Returns a function that detects an unresponsive disk. It reports a problem if a sync of the Raft log has been running
 * for `hangingMs`, or if the syncs since the previous call took that long in total.
 */
export function watchSyncs({ shards, options, clock }: Observed): () => Generator<Condition> {
  const counters = shards.map(({ stores }) => stores.log.counters);
  let sumsMs = counters.map(({ syncMsSum }) => syncMsSum);
  return function* () {
    const nowMs = clock.monotonicMs();
    const runningMs = counters.map(({ syncingSinceMs = nowMs }) => nowMs - syncingSinceMs);
    const finishedMs = counters.map(({ syncMsSum }, shard) => syncMsSum - sumsMs[shard]);
    sumsMs = counters.map(({ syncMsSum }) => syncMsSum);
    const ageMs = Math.max(...runningMs, ...finishedMs);
    if (ageMs >= hangingMs)
      yield {
        starts: "the disk is not responding, so this node cannot confirm writes",
        ends: "the disk is responding again",
        level: "error",
        facts: {
          data_dir: options.dataDir,
          sync_ms: Math.round(ageMs),
          hint: "check the system log for disk errors, and whether another process saturates the disk",
        },
        ageMs,
      };
  };
}

export function* slowDisk({ options, reports, clock }: Observed): Generator<Condition> {
  const medianMs = reports.syncTimes.median(clock.monotonicMs());
  if (medianMs > slowSyncMs)
    yield {
      starts: "syncs to the disk are slow, which can delay every write",
      ends: "syncs to the disk are fast again",
      level: "warn",
      facts: {
        data_dir: options.dataDir,
        median_sync_ms: Math.round(medianMs),
        runbook: "docs/operations/troubleshooting.md#a-disk-is-slow",
      },
      whyUnknown: () => (reports.syncTimes.median(clock.monotonicMs()) === 0 ? "there are too few writes" : undefined),
      delayMs: 10_000,
    };
}

export function* memory({ shards, options, namespaces }: Observed): Generator<Condition> {
  const usedBytes = sumOver(shards, ({ replica }) => replica.memoryBytes);
  const facts = (cause: string) => ({
    used_mib: Math.round(usedBytes / mebibyte),
    limit_mib: Math.round(options.memoryBytesMax / mebibyte),
    hint: cause.includes("idempotency keys")
      ? "raise --max-memory, or wait until some idempotency keys and unique periods expire"
      : "start more workers, delete jobs that you do not need, or raise --max-memory",
    runbook: "docs/operations/troubleshooting.md#jobs-are-rejected",
  });
  const whyFull = (shard: number, namespace?: string): string => {
    const refusal = shards[shard].replica.rejectsNewWork(namespace);
    return refusal?.reason === "MEMORY_FULL" ? refusal.message : "";
  };
  // While the disk is full, we cannot tell whether memory is still full too. This check looks at why new jobs are
  // rejected, and a full disk is always reported first.
  const whyUnknown = () => (shards.some(({ isDiskFull }) => isDiskFull) ? "the disk is full" : undefined);
  const causes = shards.map(({ number }) => whyFull(number)).join("");
  if (causes !== "")
    yield {
      starts: "memory full; rejecting new jobs",
      ends: "memory is available again; accepting new jobs",
      ...{ level: "warn", facts: facts(causes), whyUnknown },
    };
  // A namespace is full once it uses more memory than the server has left. That cannot happen while at least half of
  // the memory is free, so we skip the check.
  if (2 * usedBytes <= options.memoryBytesMax) return;
  const names = namespaces.byShard();
  if (names.flat().length < 2) return;
  for (const [shard, own] of names.entries())
    for (const namespace of own.filter((name) => whyFull(shard, name) !== ""))
      yield {
        starts: "a namespace has used up its share of memory; rejecting its new jobs",
        ends: "a namespace has free memory again; accepting its new jobs",
        ...{ level: "warn", subject: { namespace }, facts: facts(whyFull(shard, namespace)), whyUnknown },
      };
}

export function* continuousBackup({ reports }: Observed): Generator<Condition> {
  const problem = reports.continuousBackup()?.problem;
  if (!problem) return;
  yield {
    starts: "the continuous backup is failing or behind",
    ends: "the continuous backup is working again",
    level: "error",
    // Every start has a problem for a moment, until the backup has been read back.
    delayMs: 10_000,
    facts: { problem, runbook: "docs/operations/troubleshooting.md#the-continuous-backup-is-failing" },
  };
}
