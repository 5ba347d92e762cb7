// Retention deletes finished jobs that are too old or take too much space. The leader logs a `PurgeCommand` whenever a
// dry run shows that it would change something. Ages are in serving time. The `PurgeIndex` names the queues that have
// something to delete, so the cost of a purge follows what it deletes.

import { type PurgeCommand, PurgeCommandSchema, PurgeResultSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import { isRefusal, refuse, Verb } from "@corvo/protocol";
import { dryRun } from "../core/command.js";
import { command, internalCommand, respond } from "../core/feature.js";
import { always, type NeededRecord } from "../core/hooks.js";
import { existingQueue, getOrCreateQueue, recordState } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { cohortsPerLimit, type ServerRetentionSettings } from "../core/tables/archive.js";
import { decode } from "../core/tables/bytes.js";
import {
  type Cohort,
  finishedIndex,
  noRetentionSettings,
  type RetentionSettings,
  useDefault,
} from "../core/tables/cohorts.js";
import { EventType } from "../core/tables/event-types.js";
import { type Ledger, notShared } from "../core/tables/ledgers.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { Tenant } from "../core/tenant.js";
import { writtenOffSegments } from "./damaged-jobs.js";

const { method } = StorageService;

export const retentionCommands = [
  command(method.setRetention, (s, { name, completedMs, deadMs, cancelledMs, maxBytes, replace }) => {
    const durations = [completedMs, deadMs, cancelledMs];
    const queue = getOrCreateQueue(s, name);
    if (isRefusal(queue)) return queue;
    const before = replace && s.level >= 2 ? noRetentionSettings : queue.retention;
    const keepMs = durations.map((ms, i) => Number(ms ?? before.keepMs[i]));
    setRetention(s, queue, { keepMs, maxBytes: Number(maxBytes ?? before.maxBytes) });
    return {};
  }),
  command(method.removeRetention, (s, { name }) => {
    const queue = existingQueue(s, name);
    if (isRefusal(queue)) return queue;
    if (queue !== undefined) setRetention(s, queue, noRetentionSettings);
    return {};
  }),
  internalCommand(Verb.PURGE, PurgeCommandSchema, (s, request) => {
    const [completed, dead, cancelled] = purge(s, request).map(BigInt);
    respond(s, PurgeResultSchema, { completed, dead, cancelled });
  }),
];

function setRetention(s: State, queue: Queue, settings: RetentionSettings): void {
  s.touchQueue(queue);
  queue.retention = settings;
  if (queue.finishedBytes > 0) s.archive.purgeIndex.changed.add(queue);
  for (const number of [...settings.keepMs, settings.maxBytes])
    s.hash.mix(Hashed.retention, queue.serial, number - useDefault);
}

/** A queue's own retention settings. A duration is undefined if the server's default applies. */
export interface QueueRetention {
  completedMs?: number;
  deadMs?: number;
  cancelledMs?: number;
  maxBytes: number;
}

/** Returns a queue's own settings, or undefined if it has none. */
export function retentionOf({ retention: { keepMs, maxBytes } }: Queue): QueueRetention | undefined {
  if (maxBytes === 0 && keepMs.every((ms) => ms === useDefault)) return undefined;
  const [completedMs, deadMs, cancelledMs] = keepMs.map((ms) => (ms === useDefault ? undefined : ms));
  return { completedMs, deadMs, cancelledMs, maxBytes };
}

/** Reports whether an encoded `PurgeCommand` would change anything at this time. */
export function wouldPurge(s: State, body: Uint8Array, nowMs: number): boolean {
  // A dry run stops at the first change, and then returns undefined.
  const outcome = dryRun(s, nowMs, () => {
    purge(s, decode(PurgeCommandSchema, body));
    return nothingToDo;
  });
  return outcome === undefined;
}
const nothingToDo = refuse("WRONG_STATE", "There is nothing to purge.");

/**
 * Counts the jobs of all namespaces that a purge would delete because of their age, for each of `finishedStates`. Without
 * `endedBeforeMs`, those are the jobs whose retention has passed.
 */
export function previewPurge(s: State, _tenant: Tenant, nowMs: number, endedBeforeMs?: number): number[] {
  const isDeleted = endedBeforeMs === undefined ? expiredAt(s, nowMs - s.pausedMs) : endedBefore(s, endedBeforeMs);
  const counts = [0, 0, 0];
  for (const [, cohort] of new Deletion(s).oldest(s.queues.bySerial.values(), isDeleted))
    counts[finishedIndex(cohort.state)] += cohort.jobs;
  return counts;
}

/** Returns the number of deleted jobs in each of `finishedStates`. */
function purge(s: State, request: PurgeCommand): number[] {
  const { archive } = s;
  const deletion = new Deletion(s);
  const endedBeforeMs = Number(request.endedBeforeMs);
  if (endedBeforeMs > 0) deletion.removeOldest(s.queues.bySerial.values(), endedBefore(s, endedBeforeMs));
  if (request.retention !== undefined) {
    const { generalMs, completedMs, deadMs, cancelledMs, maxBytes, shardMaxBytes } = request.retention;
    const keepMs = [completedMs, deadMs, cancelledMs].map(Number);
    archive.purgeIndex.setLevel(s.level);
    setDefaults(s, { generalMs: Number(generalMs), keepMs, maxBytes: Number(maxBytes) });
    deletion.removeOldest(archive.purgeIndex.dueQueues(s.servingMs), expiredAt(s, s.servingMs));
    for (const queue of archive.purgeIndex.queuesAboveLimit()) deletion.shrinkQueue(queue);
    if (shardMaxBytes > 0) enforceShardLimit(s, deletion, Number(shardMaxBytes));
  }
  if (endedBeforeMs > 0) forgetBefore(s, endedBeforeMs - s.pausedMs);
  if (request.forgetAfterMs !== undefined) forgetBefore(s, s.servingMs - Number(request.forgetAfterMs));
  releaseSegments(s, request.erase);
  if (request.erase) {
    s.change();
    archive.erasureIndex = s.appliedIndex;
    const isComplete = Number(request.checkedDeletions ?? archive.deletions) === archive.deletions;
    archive.deletedSinceMs = isComplete ? 0 : s.logTimeMs;
  }
  deletion.report(endedBeforeMs);
  return deletion.counts;
}

/**
 * Deletes finished jobs until they fit into `maxBytes`. Each namespace may use an equal share, and those that need more
 * divide what the others leave free. A namespace within its share therefore never loses jobs to another.
 */
function enforceShardLimit(s: State, deletion: Deletion, maxBytes: number): void {
  if (s.archive.finishedBytes <= maxBytes) return;
  const namespaces = s.archive.purgeIndex.namespaceSizes();
  let free = maxBytes;
  let sharing = namespaces.length;
  for (const { namespace, bytes } of namespaces) {
    const share = Math.floor(free / sharing);
    if (bytes > share) deletion.shrink(namespace, bytes, share);
    else {
      free -= bytes;
      sharing--;
    }
  }
}

/** Seals the open segment if that lets the nodes reclaim its garbage, and drops the segments that were pinned so far. */
function releaseSegments(s: State, mustErase: boolean): void {
  const { archive } = s;
  const { segment, offset } = archive.next;
  // Only an erasure acts on possible garbage, because an open ledger can make every new segment look like garbage.
  const garbage = mustErase ? archive.openGarbageBytes : offset - (archive.usageOf(segment)?.bytesMax ?? 0);
  const isWorthwhile = garbage === offset || garbage >= Math.max(offset / 2, archive.segmentBytesMax / 4);
  if (garbage > 0 ? mustErase || isWorthwhile : mustErase && writtenOffSegments(s).has(segment)) {
    s.change();
    archive.seal();
    s.hash.mix(Hashed.purged, 0, archive.next.segment);
  }
  const unused = [...archive.unused];
  if (unused.length === 0) return;
  const pinned = pinnedSegments(s);
  if (unused.every((number) => pinned.has(number))) return;
  s.change();
  archive.mayHaveUnused = true;
}

function setDefaults(s: State, settings: ServerRetentionSettings): void {
  const [before, numbers] = [s.archive.defaults, settings].map((one) => [...one.keepMs, one.maxBytes, one.generalMs]);
  if (numbers.every((number, i) => number === before[i])) return;
  s.change();
  s.archive.defaults = settings;
  for (const queue of s.queues.bySerial.values()) s.archive.purgeIndex.changed.add(queue);
  for (const number of numbers) s.hash.mix(Hashed.retention, 0, number);
}

type CohortFilter = (cohort: Cohort, queue: Queue) => boolean;

/** Jobs that finished while the clock was ahead show a wrong time, but are at least as old as serving time says. */
function endedBefore(s: State, ms: number): CohortFilter {
  return (cohort) => Math.min(cohort.endedMs, cohort.newestMs + s.pausedMs) < ms;
}

function expiredAt(s: State, servingMs: number): CohortFilter {
  return (cohort, queue) => s.archive.expiryMs(queue, cohort) < servingMs;
}

export function neededRecords(s: State): NeededRecord[] {
  const needed: NeededRecord[] = [];
  s.hooks.listNeededRecords.each(always, s, needed);
  return needed;
}

/** Returns the segments with garbage that a feature still has to read. They must not be dropped or compacted yet. */
export function pinnedSegments(s: State): Set<number> {
  const isGarbage = (r: NeededRecord) => recordState(s, r.seq, r.queue, r.state, r.segment, r.offset) <= 0;
  return new Set(
    neededRecords(s)
      .filter(isGarbage)
      .map(({ segment }) => segment),
  );
}

/** Forgets the batches, chains and deletions that ended before this serving time. */
function forgetBefore(s: State, ms: number): void {
  const rowsBefore = s.entities.used;
  s.hooks.purged.each(always, s, ms);
  if (s.entities.used < rowsBefore) s.archive.noteDeletion(s.logTimeMs);
  s.deleted.forgetBefore(ms);
}

/** Chooses cohorts and deletes them, and counts their jobs. It never chooses one with a record that a feature needs. */
class Deletion {
  readonly counts = [0, 0, 0];
  private newestMs = 0;
  private neededIds: Set<number | undefined> | undefined;

  constructor(private readonly s: State) {}

  private readonly mayRemove = ({ id }: Cohort): boolean => {
    const { cohorts } = this.s.archive;
    this.neededIds ??= new Set(
      neededRecords(this.s).map((r) => cohorts.find(r.queue, r.state, r.segment, r.offset)?.id),
    );
    return !this.neededIds.has(id);
  };

  remove(queue: Queue, cohort: Cohort): void {
    const { s } = this;
    this.counts[finishedIndex(cohort.state)] += cohort.jobs;
    this.newestMs = Math.max(this.newestMs, cohort.endedMs);
    s.archive.removeCohort(queue, cohort);
    s.archive.noteDeletion(s.logTimeMs);
  }

  /** Returns the oldest cohorts of these queues in each state, for as long as `isExpired` agrees. */
  *oldest(queues: Iterable<Queue>, isExpired: CohortFilter): Iterable<[Queue, Cohort]> {
    for (const queue of queues)
      for (const rows of queue.cohorts)
        for (const row of [...rows]) {
          const cohort = this.s.archive.cohorts.at(row);
          if (!isExpired(cohort, queue)) break;
          if (this.mayRemove(cohort)) yield [queue, cohort];
        }
  }

  removeOldest(queues: Iterable<Queue>, isExpired: CohortFilter): void {
    for (const [queue, cohort] of this.oldest(queues, isExpired)) this.remove(queue, cohort);
  }

  /** Deletes a queue's cohorts until it is within its own limit. */
  shrinkQueue(queue: Queue): void {
    while (queue.finishedBytes > queue.retention.maxBytes) {
      const cohort = this.s.archive.purgeIndex.nextCohort(queue, this.mayRemove);
      if (cohort === undefined) return;
      this.remove(queue, cohort);
    }
  }

  /**
   * Deletes a namespace's cohorts until its `bytes` have fallen to `maxBytes`. It also deletes the rest of the last
   * ledger if that is small, so that the ledger's segments can be dropped instead of compacted.
   */
  shrink(namespace: number, bytes: number, maxBytes: number): void {
    const { archive } = this.s;
    const { purgeIndex } = archive;
    const bytesMin = maxBytes - maxBytes / cohortsPerLimit;
    let last: { ledger: Ledger; tier: number } | undefined;
    for (let left = bytes; left > 0;) {
      const queue = purgeIndex.nextQueue(namespace, this.mayRemove);
      if (queue === undefined) return;
      const cohort = purgeIndex.nextCohort(queue, this.mayRemove)!;
      const ledger = archive.ledgerOf(cohort);
      const tier = purgeIndex.tierOf(cohort);
      const isRestOfLedger = ledger === last?.ledger && tier === last.tier;
      if (left <= maxBytes && (!isRestOfLedger || left - ledger.liveBytes < bytesMin)) return;
      last = { ledger, tier };
      left -= cohort.bytes;
      this.remove(queue, cohort);
    }
  }

  /** Writes one event for all jobs, because there can be millions. */
  report(endedBeforeMs: number): void {
    const [completed, dead, cancelled] = this.counts;
    const jobs = completed + dead + cancelled;
    if (jobs === 0) return;
    // Only totals may be hashed, because the order of the queues is different after a restore.
    this.s.hash.mix(Hashed.purged, jobs, this.s.archive.finishedBytes);
    this.s.emitQueueEvent(EventType.purged, undefined);
    const beforeMs = Math.max(endedBeforeMs, this.newestMs + 1);
    this.s.setEventData({ jobs, completed, dead, cancelled, ended_before_ms: beforeMs });
  }
}

/**
 * Deletes the finished jobs that have a record or a value in a segment that a restored backup does not contain. A shared
 * ledger cannot tell which of its cohorts use a segment, so such a cohort stays unless all of its records are missing.
 */
export function removeJobsOfSegments(s: State, isMissing: (segment: number) => boolean): void {
  const deletion = new Deletion(s);
  const isIncomplete = (cohort: Cohort): boolean => {
    const { group, bySegment } = s.archive.ledgerOf(cohort);
    if (group === notShared) return [...bySegment.keys()].some(isMissing);
    for (let segment = cohort.segment; segment <= cohort.endSegment; segment++)
      if (bySegment.has(segment) && !isMissing(segment)) return false;
    return true;
  };
  for (const queue of s.queues.bySerial.values())
    for (const cohort of s.archive.cohorts.allOf(queue).filter(isIncomplete)) deletion.remove(queue, cohort);
  if (s.archive.openGarbageBytes === s.archive.next.offset) s.archive.seal();
  deletion.report(0);
  cleanUpArchive(s);
}

/**
 * Drops unused segments, and removes the marks and tombstones of cohorts that are gone. Call it at the end of each
 * entry. Finding those rows means reading both tables, so it waits until that is worth the time.
 */
export function cleanUpArchive(s: State): void {
  const { archive, marks, deleted } = s;
  if (archive.mayHaveUnused) archive.dropUnused(pinnedSegments(s));
  if (archive.staleMarks === 0 || archive.staleMarks * 4 < marks.used + deleted.used) return;
  archive.staleMarks = 0;
  marks.keepOnly(archive.markedCohorts);
  deleted.keepOnly(archive.markedCohorts);
}
