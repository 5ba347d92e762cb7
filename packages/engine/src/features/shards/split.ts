// Restoring a backup into several shards.
//
// A backup of one shard is split by namespace. `planSplit` gives each namespace a shard and converts what only a single
// shard can have. Each shard then starts from a copy of that state, removes the namespaces of the others (`keepOwnPart`)
// and rebuilds its archive: values keep their places, and finished jobs are appended again. All IDs stay the same.
// The recent events stay in every shard, because their numbers can have
// no gaps; callers see only those of their own namespace.
//
// The parts of a backup of several shards need no split, but they can be from different moments. `reconcile` fixes that.

import { limits } from "@corvo/protocol";
import { runDeferred } from "../../core/command.js";
import { always, type RecordMoved } from "../../core/hooks.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { leave } from "../../core/lists.js";
import { emptiestShard } from "../../core/placement.js";
import { findQueueByFullName } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { ArchivePlace } from "../../core/tables/archive.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { wholeServer } from "../../core/tables/entities.js";
import { getOrCreateNamespace, indexNamespaces, namespaceNumbers, unknownNamespace } from "../../core/tenant.js";
import { referencesOfRecord } from "../../core/values.js";
import { freeJob } from "../../lifecycle/finish.js";
import { appendAgain, isFinished } from "../../lifecycle/finished-jobs.js";
import { sweepGarbage } from "../../lifecycle/queue-commands.js";
import { setSettingsVersion, settingsVersion, sharedSettingsBytes } from "./index.js";

/** The state cannot become that of several shards without losing something. The message says why. */
export class SplitImpossible extends Error {
  override name = "SplitImpossible";
}

export interface SplitPlan {
  /** The shard of each namespace, including `default`. */
  shards: ReadonlyMap<string, number>;
  /** What the operator must know, because it works differently after the split. */
  warnings: string[];
}

/** What shard 0 must know about each shard when their states can be from different moments. */
export interface Holdings {
  /** The namespaces that the shard stores. */
  namespaces: string[];
  serverSettingsVersion: number;
}

export function holdingsOf(s: State): Holdings {
  const { shard, byName } = s.placement;
  // Shard 0 also lists namespaces that it has only placed, so there it takes a queue to show that one is in use.
  const isStored = (name: string, number: number) =>
    byName.get(name) === shard && (shard !== 0 || s.queues.countOf(number) > 0);
  return { namespaces: s.namespaceNames.filter(isStored), serverSettingsVersion: settingsVersion(s) };
}

/**
 * Brings shard 0 up to date with the `holdings` of all shards, and does nothing in another shard. It records the
 * namespaces that it has missed, whose jobs would otherwise be unreachable. A recovery also applies entries that were
 * never committed, so shard 0 can even name the wrong shard; the one that stores the namespace then wins. Its server
 * settings get a version above all copies, so that they replace these.
 */
export function reconcile(s: State, all: readonly Holdings[]): void {
  const { placement } = s;
  if (placement.shard !== 0) return;
  const stored = all.map(({ namespaces }) => new Set(namespaces));
  const corrected = new Map<string, number>();
  for (const [shard, names] of stored.entries())
    for (const name of names) {
      const recorded = placement.byName.get(name);
      if (recorded !== undefined && stored[recorded].has(name)) continue;
      requireNamespace(s, name);
      corrected.set(name, shard);
    }
  reassignShards(s, corrected);
  const newest = Math.max(...all.map((holdings) => holdings.serverSettingsVersion));
  if (newest > 0) setSettingsVersion(s, newest + 1);
}

export function requireNamespace(s: State, name: string): void {
  if (getOrCreateNamespace(s, encodeUtf8(name)) === unknownNamespace)
    throw new SplitImpossible(
      `the namespace ${name} cannot be created, because the server has reached its limit of namespaces`,
    );
}

function reassignShards(s: State, shardsByName: ReadonlyMap<string, number>): void {
  for (const row of namespaceNumbers.rows(s)) if (shardsByName.has(row.key)) row.shard = shardsByName.get(row.key)!;
  indexNamespaces(s);
}

/** Prepares the state of a server with one shard. Throws `SplitImpossible`. */
export function planSplit(s: State, shardCount: number): SplitPlan {
  if (sharedSettingsBytes(s) > limits.serverSettingsBytesMax)
    throw new SplitImpossible(
      `its server-wide webhooks and approval policies take more than ${limits.serverSettingsBytesMax / 2 ** 20} MiB, which is the limit for a sharded server. Delete some of them, and make a new backup`,
    );
  while (!s.garbage.isEmpty) sweepGarbage(s);
  const warnings: string[] = [];
  const linked = new Map<number, number[]>();
  const groupOf = (namespace: number): number[] => linked.get(namespace) ?? [namespace];
  s.hooks.beforeSplit.each(always, s, {
    warn: (message) => void warnings.push(message),
    keepTogether(a, b) {
      const joined = groupOf(a).includes(b) ? [] : [...groupOf(a), ...groupOf(b)];
      for (const namespace of joined) linked.set(namespace, joined);
    },
  });
  const [ofDefault, ...others] = [...new Set(s.namespaceNames.map((_, number) => groupOf(number)))].map((group) =>
    group.map((number) => s.namespaceNames[number]).sort(),
  );
  const placed = new Map<string, number>();
  const counts = new Array<number>(shardCount).fill(0);
  for (const names of [ofDefault, ...others.sort((a, b) => b.length - a.length)]) {
    const shard = emptiestShard(counts);
    counts[shard] += names.length;
    for (const name of names) placed.set(name, shard);
    if (names.length > 1)
      warnings.push(
        `the namespaces ${names.join(", ")} all stay in shard ${shard}, because a batch or a unique key links their jobs`,
      );
  }
  return { shards: placed, warnings };
}

/** Gives a shard its finished jobs back. Pass only records that are valid in the state before the split. */
export interface FinishedJobsOfPart {
  /** Reports whether a job's queue is in this shard. */
  isOwn(record: Uint8Array): boolean;
  /** Appends a job to the archive again, if it belongs to this shard. */
  add(record: Uint8Array, oldPlace: ArchivePlace): void;
  /** Call this after the last job. */
  finish(): void;
}

/** Removes everything that belongs to other shards, and all finished jobs. */
export function keepOwnPart(s: State, plan: SplitPlan): FinishedJobsOfPart {
  const { entities, queues, jobs, archive } = s;
  const { shard, shards: count } = s.placement;
  // The numbers that this shard assigns from now on have its own remainder, and are above all numbers in the backup.
  const nextOwn = (number: number): number => number + ((shard - (number % count) + count) % count);
  s.lastSeq = nextOwn(s.lastSeq);
  entities.lastSerial = nextOwn(entities.lastSerial);
  reassignShards(s, plan.shards);
  const shardOfNamespace = (name: string): number | undefined => plan.shards.get(name);
  const isOwn = (namespace: number): boolean => shardOfNamespace(s.namespaceNames[namespace]) === shard;

  for (let row = 0; row < jobs.rows; row++) {
    if (jobs.state(row) === 0 || isOwn(s.queueOfJob(row).namespace)) continue;
    leave(s, row);
    freeJob(s, row);
  }
  runDeferred(s);
  for (const worker of s.workers.byNumber) if (worker?.jobs === 0 && !isOwn(worker.namespace)) s.workers.remove(worker);
  s.requestIds.keepOnly(isOwn);
  // The statistics of deleted queues no longer have a namespace, so they stay in shard 0.
  s.counters.keepOnly((serial) => isOwn(s.queueBySerial(serial)?.namespace ?? 0), s.queueBySerial);
  for (const queue of [...queues.bySerial.values()]) {
    archive.removeCohorts(queue); // The caller adds the finished jobs again.
    if (isOwn(queue.namespace)) continue;
    queues.destroy(queue);
    queues.recycle(queue);
  }
  for (const table of s.registry.tables)
    for (const row of table.rows(s)) {
      const { spec } = table;
      const isOfNamespace = spec.owner !== "server" && row.namespace !== wholeServer;
      const byDefault = spec.owner === "server" ? 0 : undefined;
      const home = isOfNamespace
        ? shardOfNamespace(s.namespaceNames[row.namespace])
        : spec.shard
          ? spec.shard(row, shardOfNamespace)
          : byDefault;
      if ((home ?? shard) !== shard) row.remove();
    }
  const onMove: RecordMoved[] = [];
  s.hooks.restored.each(always, s);
  s.hooks.afterSplit.each(always, s, isOwn, onMove);

  archive.seal();
  const queueOf = (job: ArchivedJob) => findQueueByFullName(s, job.queueBytes);
  return {
    isOwn: (record) => queueOf(readArchivedJob(record)) !== undefined,
    add(record, oldPlace) {
      const job = readArchivedJob(record);
      const queue = queueOf(job);
      const { endedMs, state } = job;
      if (queue === undefined || !isFinished(state)) return;
      const values = referencesOfRecord(s, record);
      archive.adoptValues(queue, values);
      const place = appendAgain(s, record, queue, values, s.servingMsAt(endedMs));
      for (const moved of onMove) moved(oldPlace, place);
    },
    finish: () => archive.dropUnused(new Set()),
  };
}
