// Repairs the damaged records of this node's archive with intact copies from the other nodes. The node keeps serving and
// voting meanwhile, and nothing here changes the replicated state.
//
// It follows "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan et al., FAST 2018): damaged data is fetched
// from a peer in small units, and a peer that does not respond says nothing about whether it has a copy. A record is
// "lost" only when every other node has responded that its copy is damaged too.
//
// A read error can pass after any length of time, so a file is never replaced while it has unreadable bytes that a job
// needs and no peer has supplied. The repair of its other records and its erasure wait until that job is deleted.

import type { Engine } from "@corvo/engine";
import { type Clock, repeat } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import {
  type ArchivedRecord,
  type ArchiveItem,
  type ArchivePatch,
  type ArchivePlace,
  type ArchiveRange,
  applyPatches,
  archiveRecordOverheadBytes,
  type DamagedRange,
  damageAmong,
  mergeRanges,
  patchesFrom,
  type RepairableArchive,
  rangeAt,
  restOfSegment,
  Semaphore,
} from "@corvo/storage";
import { findAffected, findLostValues, hidesJobs, type LostContent, type OwnedPlace } from "./affected-jobs.js";
import { findInUse } from "./records-in-use.js";

/** What a repair needs from the replica. */
interface Parts {
  engine: Engine;
  archive: RepairableArchive;
  clock: Clock;
  /** Returns the IDs of all other voters and learners. */
  peers(): number[];
  /** Catches up with the leader, and resolves to undefined if that fails within the timeout. */
  readIndex: RaftNode["readIndex"];
  hasCaughtUp(): boolean;
  /** Called after a repair has replaced a segment's file. */
  onRewritten(): void;
}

export interface RepairOptions {
  /** Calls `ArchiveRepair.serve` on another node. Rejects if that node does not respond. */
  fetch(node: number, range: ArchiveRange): Promise<ArchiveItem[]>;
  /** Asks the search index which finished jobs were in these ranges. Resolves to undefined if the index cannot tell. */
  locateJobs?(ranges: readonly ArchiveRange[]): Promise<OwnedPlace[] | undefined>;
  /** Called when a segment has been repaired. `ranges` is empty if only its header or footer was damaged. */
  onRepaired?(segment: number, ranges: readonly DamagedRange[]): void;
  /**
   * Called when an attempt to repair a segment leaves damage or fails, unless the previous attempt ended the same way.
   */
  onUnrepaired?(damage: KnownDamage): void;
}

/** The damage in one segment. */
export interface KnownDamage {
  segment: number;
  /** The damaged ranges, in ascending order. */
  ranges: readonly DamagedRange[];
  /** The parts of the ranges of which no node has an intact copy. */
  lost: readonly DamagedRange[];
  /** The lost ranges that a job may still need or, if none is lost, all such ranges. */
  needed: readonly DamagedRange[];
  /** The sequence numbers of the affected jobs, as far as they are known. */
  jobs: readonly number[];
  /** Whether no node has an intact copy of any of the ranges. */
  isLost: boolean;
  /** The values and jobs that were in the ranges, once some are lost. Later attempts reuse this while `key` is the same. */
  content?: LostContent & { key: string };
  /** The monotonic time at which the newest of the ranges was found. */
  foundMs: number;
  /** The reason why the last attempt to repair the segment failed, if it did. */
  problem?: string;
}

const tickMs = 1000;
/** The delay before a failed repair is retried doubles after each attempt, up to this maximum. */
const retryMsMax = 30_000;
/** A lost record is checked again at least this often, because its job can expire and its file can become readable. */
const lostRetryMs = 5 * 60_000;
/** A job that needs a lost record fails after this time. The record stays, so the job can be retried if it comes back. */
const jobWaitMs = 60_000;
/** If finding the affected jobs takes longer than this, new damage is reported without them in the meantime. */
const unpublishedMsMax = 2500;
const readIndexMsMax = 5000;
/** The most records that are checked for garbage in one turn of the event loop. */
const batchRecords = 4096;

/** Keeps track of the damaged segments of one archive, and repairs them one at a time until no damage is left. */
export class ArchiveRepair {
  /** The number of damaged ranges, headers and footers that have been repaired since startup. */
  repaired = 0;
  private readonly known = new Map<number, KnownDamage>();
  /** The segments to check, each with the monotonic time of its next attempt and the delay that led to that time. */
  private readonly planned = new Map<number, { dueMs: number; pauseMs: number }>();
  /** The running and queued attempts, by segment. A segment has at most one. */
  private readonly attempts = new Map<number, Promise<void>>();
  private readonly oneAtATime = new Semaphore(1);
  /** The nodes that did not respond to their last request. They are asked after all the others. */
  private readonly silent = new Set<number>();
  /** The options are set only between `start` and `stop`, and nothing is repaired without them. */
  private options: RepairOptions | undefined;
  private rewriting: Promise<void> | undefined;
  private stopTimer = (): void => {};

  constructor(private readonly parts: Parts) {
    parts.archive.onDamaged = (place) => {
      if (!this.isKnown(place)) this.suspect(place.segment);
    };
    for (const segment of parts.archive.unindexedSegments()) this.suspect(segment);
  }

  /** Starts repairing in the background. Damage that was found before this call is repaired too. */
  start(options: RepairOptions): void {
    this.options = options;
    this.stopTimer = repeat(this.parts.clock, tickMs, () => this.tick());
  }

  /** Resolves when no repair can change the archive any more. */
  async stop(): Promise<void> {
    this.options = undefined;
    this.stopTimer();
    // A failed rewrite is already reported by the attempt that started it.
    await this.rewriting?.catch(() => {});
  }

  get isIdle(): boolean {
    return this.attempts.size === 0;
  }

  async whenIdle(): Promise<void> {
    await Promise.all(this.attempts.values());
  }

  /** The damage that has not been repaired, by segment. */
  get damage(): ReadonlyMap<number, KnownDamage> {
    return this.known;
  }

  /** Reports whether an attempt has read the damaged record at this place again, and has found no intact copy. */
  isLost(place: ArchivePlace): boolean {
    return rangeAt(this.known.get(place.segment)?.lost ?? [], place.offset) !== undefined;
  }

  /** Reports whether a record has been lost for so long that a job which needs it should fail. */
  staysLost(place: ArchivePlace): boolean {
    return this.isLost(place) && this.parts.clock.monotonicMs() >= this.known.get(place.segment)!.foundMs + jobWaitMs;
  }

  /** Reports whether a segment may have unreadable bytes, which keep it from being compacted. */
  mayRecover(segment: number): boolean {
    const damage = this.known.get(segment);
    if (damage === undefined) return this.attempts.has(segment) || this.planned.has(segment);
    return damage.ranges.some(hasBytes);
  }

  /** Yields the lost jobs that the archive cannot find, because the damage has hidden them from their segment's index. */
  *hiddenJobs(): Iterable<OwnedPlace> {
    for (const { content } of this.known.values()) yield* content?.hiddenJobs ?? [];
  }

  /**
   * Reads a range of this node's archive for another node's repair. Returns undefined if this node has not written that
   * range yet, or has not caught up with the leader.
   */
  serve(range: ArchiveRange): AsyncIterable<ArchiveItem[]> | undefined {
    const { engine, archive, hasCaughtUp } = this.parts;
    const { segment, offset } = engine.archiveEnd;
    const hasRange = range.segment < segment || (range.segment === segment && range.end <= offset);
    // A node that is still catching up may have diverged without knowing it yet, so its records cannot be trusted.
    return hasRange && hasCaughtUp() ? archive.readRange(range) : undefined;
  }

  /**
   * Tries to repair the damage at these positions, and waits up to `waitMs` for the result. It does not wait for damage
   * that an earlier attempt has already failed to repair. A position without an offset means any damage in its segment.
   */
  async settle(places: Iterable<{ segment: number; offset?: number }>, waitMs: number): Promise<void> {
    const fresh = [...places].filter(({ segment, offset }) =>
      offset === undefined ? !this.known.has(segment) : !this.isKnown({ segment, offset }),
    );
    if (fresh.length === 0) return;
    await new Promise<void>((resolve) => {
      const cancel = this.parts.clock.after(waitMs, resolve);
      void Promise.all(fresh.map(({ segment }) => this.attempt(segment)))
        .then(cancel)
        .then(resolve);
    });
  }

  /**
   * Checks a segment and repairs as much as possible, or waits for the attempt that is already doing so. The promise
   * never rejects, and another attempt is scheduled if damage remains.
   */
  attempt(segment: number): Promise<void> {
    const attempt =
      this.attempts.get(segment) ??
      this.oneAtATime.run(() => this.run(segment)).finally(() => this.attempts.delete(segment));
    this.attempts.set(segment, attempt);
    return attempt;
  }

  private isKnown({ segment, offset }: ArchivePlace): boolean {
    return rangeAt(this.known.get(segment)?.ranges ?? [], offset) !== undefined;
  }

  /** Schedules a check of the segment for the next tick. */
  private suspect(segment: number): void {
    this.planned.set(segment, { dueMs: 0, pauseMs: 0 });
  }

  private tick(): void {
    const { engine, archive, clock, hasCaughtUp, peers } = this.parts;
    // Buffered records are written to the files on every tick. If this node's log is damaged later, those files hold
    // the only copy that it can offer to its peers. A failed write is reported by the archive itself.
    if (peers().length > 0) archive.written().catch(() => {});
    for (const { segment, jobs } of this.known.values())
      if (this.isDropped(segment) || jobs.some((seq) => engine.wasDeleted(seq))) this.suspect(segment);
    for (const [segment, { dueMs }] of this.planned)
      if (dueMs <= clock.monotonicMs() && hasCaughtUp()) void this.attempt(segment);
  }

  private isDropped(segment: number): boolean {
    return this.parts.engine.usageOfSegment(segment) === undefined;
  }

  /** Makes one attempt to repair a segment, records the remaining damage, and schedules the next attempt. */
  private async run(segment: number): Promise<void> {
    const { options } = this;
    if (options === undefined) return;
    const before = this.known.get(segment);
    const lastPauseMs = this.planned.get(segment)?.pauseMs ?? 0;
    const { ranges = [], lost = [], isLost = false, foundMs = 0 } = before ?? {};
    const damage: KnownDamage = { segment, ranges, lost, isLost, foundMs, needed: [], jobs: [] };
    try {
      if (!this.isDropped(segment)) await this.repair(damage, options);
    } catch (cause) {
      damage.problem = (cause as Error).message;
    }
    if (damage.ranges.length > 0)
      await this.identifyJobs(damage, options).catch((cause: Error) => (damage.problem ??= cause.message));
    if (this.isDropped(segment) || (damage.ranges.length === 0 && damage.problem === undefined)) {
      this.known.delete(segment);
      this.planned.delete(segment);
      return;
    }
    this.known.set(segment, damage);
    const pauseMs = Math.min(2 * lastPauseMs || tickMs, damage.problem === undefined ? lostRetryMs : retryMsMax);
    this.planned.set(segment, { dueMs: this.parts.clock.monotonicMs() + pauseMs, pauseMs });
    const summary = (one?: KnownDamage) =>
      `${one?.problem} ${one?.needed.map(({ offset }) => offset)} ${one?.jobs.length}`;
    if (summary(damage) !== summary(before)) this.options?.onUnrepaired?.(damage);
  }

  /** Repairs a segment as far as possible, and keeps `damage` up to date, even if it throws. */
  private async repair(damage: KnownDamage, options: RepairOptions): Promise<void> {
    const { engine, archive, clock, readIndex } = this.parts;
    const { segment } = damage;
    const { ranges, hasDamagedMetadata } = await archive.check(segment);
    damage.ranges = ranges;
    if (!ranges.every((range) => this.isKnown(range)))
      Object.assign(damage, { lost: [], isLost: false, foundMs: clock.monotonicMs() });
    if (ranges.length === 0 && !hasDamagedMetadata) return;

    const { patches: offered, responded, problem } = await this.askPeers(ranges, options);
    // This node must catch up with the leader first. A peer may have erased a record because of entries that this node
    // has not applied yet, and only the current state says which jobs were deleted and which nodes exist.
    if ((await readIndex(readIndexMsMax)) === undefined) throw new Error("this node has no contact with a leader");
    if (this.isDropped(segment)) return;
    const patches = offered.filter(
      ({ record }) => !record || record.isValue || !engine.isWrittenOff(record.bytes, record.place),
    );
    const left = damageLeft(ranges, patches);
    // Ranges that were already lost stay lost, even if a node that reported having no copy is unreachable now.
    const isLost = left.every((range) => this.isLost(range)) || this.parts.peers().every((node) => responded.has(node));
    damage.lost = isLost ? left : [];
    damage.isLost = damage.lost.length > 0 && patches.length === 0;
    if (damage.lost.length > 0 && (await this.hasAllInUse(damage, patches))) {
      const restored = await this.withoutGarbage(segment, patches, true);
      await this.rewrite(segment, [...restored, ...mergeRanges(left)].sort(byOffset));
      return this.countRepaired(damage, [], patches);
    }

    const givenUp = left.filter(hasBytes);
    const mustKeep = givenUp.length > 0 && (!isLost || (await this.needsLostBytes(damage, options, patches)));
    if (!mustKeep && (patches.length > 0 || givenUp.length > 0 || ranges.length === 0)) {
      await this.rewrite(segment, await this.withoutGarbage(segment, patches, left.length === 0), givenUp);
      const markers = left.map((range) => ({ ...range, isBlank: true }));
      this.countRepaired(damage, markers, patches);
      Object.assign(damage, { lost: isLost ? markers : [], isLost });
    }
    if (!isLost) throw problem ?? new Error("a node has just joined the cluster");
    if (mustKeep && patches.length > 0)
      throw new Error("their file is kept as it is until you delete its lost jobs, or they can be read again");
    if (ranges.length === 0) {
      this.repaired++;
      options.onRepaired?.(segment, []);
    }
  }

  /** Reports whether a job or its pending callback may need bytes that are lost, but still in the file. */
  private async needsLostBytes(damage: KnownDamage, options: RepairOptions, patches: ArchivePatch[]): Promise<boolean> {
    await this.identifyJobs(damage, options, patches);
    return damage.needed.some(hasBytes) || this.parts.engine.pinnedSegments.has(damage.segment);
  }

  /**
   * Sets `damage.ranges` to the ranges that are `left`, and counts and reports the others as repaired. A lost range
   * that only became a gap is not counted, because its job was deleted or has expired.
   */
  private countRepaired(
    damage: KnownDamage,
    left: readonly DamagedRange[],
    patches: readonly ArchivePatch[] = [],
  ): void {
    const restored = new Set(patches.map(({ offset, record }) => record && rangeAt(damage.ranges, offset)));
    const repaired = damage.ranges.filter(
      (range) => rangeAt(left, range.offset) === undefined && (restored.has(range) || !this.isLost(range)),
    );
    damage.ranges = left;
    this.repaired += repaired.length;
    if (repaired.length > 0) this.options?.onRepaired?.(damage.segment, repaired);
  }

  /** Asks one peer after another for the ranges that the earlier peers could not supply. */
  private async askPeers(ranges: readonly DamagedRange[], { fetch }: RepairOptions) {
    const patches: ArchivePatch[] = [];
    const responded = new Set<number>();
    let problem: unknown;
    for (const node of this.parts.peers().sort((a, b) => Number(this.silent.has(a)) - Number(this.silent.has(b)))) {
      try {
        for (const range of mergeRanges(damageLeft(ranges, patches))) {
          this.assertRunning();
          for (const patch of patchesFrom(range, await fetch(node, range))) patches.push(patch);
          this.silent.delete(node);
        }
        responded.add(node);
      } catch (cause) {
        problem = cause;
        this.silent.add(node);
      }
      patches.sort(byOffset);
    }
    return { patches, responded, problem };
  }

  /** Replaces the fetched records that no job needs with gaps, so that a repair never brings back erased data. */
  private async withoutGarbage(segment: number, patches: ArchivePatch[], isComplete: boolean): Promise<ArchivePatch[]> {
    const { engine, archive } = this.parts;
    const records = patches.flatMap(({ record }) => record ?? []);
    const jobs = jobsAmong(records);
    const garbage = new Set<ArchivedRecord | undefined>();
    for (let from = 0; from < records.length; from += batchRecords) {
      const batch = records.slice(from, from + batchRecords);
      const inUse = await findInUse(engine, archive, batch, { jobs, completes: isComplete ? segment : undefined });
      // A pending callback needs its job's record, even if the job has since been retried or has expired.
      const isPinned = engine.pinnedSegments.has(segment);
      for (const [i, record] of batch.entries())
        if (inUse[i] === false && (!isPinned || engine.wasDeleted(record.seq))) garbage.add(record);
      await new Promise<void>((resolve) => this.parts.clock.soon(resolve));
    }
    return patches.map(({ offset, end, record }) => (garbage.has(record) ? { offset, end } : { offset, end, record }));
  }

  /** Reports whether a segment's intact and fetched records include every byte in use, so that only garbage is lost. */
  private async hasAllInUse(damage: KnownDamage, patches: readonly ArchivePatch[]): Promise<boolean> {
    const { segment, ranges } = damage;
    const { engine, archive } = this.parts;
    const end = segment === engine.archiveEnd.segment ? engine.archiveEnd.offset : restOfSegment;
    // Garbage never becomes live again, so a change of state during the loop can only make the result false.
    let missingBytes = engine.usageOfSegment(segment)?.bytesMax ?? 0;
    const fetched = ranges.flatMap((range) => applyPatches(range, patches)).filter((item) => "place" in item);
    const restored = { jobs: jobsAmong(fetched), completes: undefined };
    const count = async (records: ArchivedRecord[]): Promise<void> => {
      for (const [i, isInUse] of (await findInUse(engine, archive, records, restored)).entries())
        if (isInUse) missingBytes -= records[i].bytes.length + archiveRecordOverheadBytes;
    };
    await count(fetched);
    for await (const items of archive.readRange({ segment, offset: 0, end })) {
      const records = items.filter((item) => "place" in item);
      // A weak sector can be readable now and fail again during the rewrite, which would then erase its records.
      if (records.some(({ place }) => rangeAt(ranges, place.offset))) {
        Object.assign(damage, { lost: [], isLost: false });
        throw new Error("the disk can read some records only at times");
      }
      await count(records);
    }
    // The bytes in use do not include a record that only a pending callback needs.
    return missingBytes === 0 && !engine.pinnedSegments.has(segment);
  }

  private async rewrite(segment: number, patches: readonly ArchivePatch[], givenUp?: DamagedRange[]): Promise<void> {
    this.assertRunning();
    this.rewriting = this.parts.archive.repair(segment, patches, givenUp);
    await this.rewriting;
    this.parts.onRewritten();
  }

  private assertRunning(): void {
    if (this.options === undefined) throw new Error("the node is stopping");
  }

  /** Fills in which ranges of the damage are still needed, and by which jobs. */
  private async identifyJobs(damage: KnownDamage, options: RepairOptions, patches: ArchivePatch[] = []): Promise<void> {
    const { segment, ranges, lost } = damage;
    const before = this.known.get(segment);
    const cancel = this.parts.clock.after(unpublishedMsMax, () => {
      if (before?.lost.length && before.foundMs === damage.foundMs) return;
      // Until the hidden jobs are known, reporting a loss would make requests for them fail with NOT_FOUND.
      const loss = ranges.some(hidesJobs) && { lost: [], isLost: false };
      this.known.set(segment, { ...damage, jobs: before?.jobs ?? [], ...loss });
    });
    try {
      damage.needed = lost.length > 0 ? lost : ranges;
      if (lost.length > 0) {
        // The key includes the number of repairs, because any repair may restore a record that refers to a lost value.
        const key = JSON.stringify([this.repaired, mergeRanges(ranges), mergeRanges(lost)]);
        const reusable = damage.content ?? (before?.content?.hasAllValues ? before.content : undefined);
        damage.content =
          reusable?.key === key ? reusable : { key, ...(await findLostValues(this.parts, damage, patches)) };
        if (ranges.some(hidesJobs)) damage.content.hiddenJobs ??= await options.locateJobs?.(ranges.filter(hidesJobs));
      }
      Object.assign(damage, await findAffected(this.parts, { ...damage, ranges: damage.needed }));
    } finally {
      cancel();
    }
  }
}

/** Reports whether the file still has a damaged range's bytes, which may become readable again. */
const hasBytes = ({ isBlank }: DamagedRange): boolean => !isBlank;

const byOffset = (a: ArchivePatch, b: ArchivePatch): number => a.offset - b.offset;

const jobsAmong = (records: readonly ArchivedRecord[]) =>
  new Map(records.filter(({ isValue }) => !isValue).map((job) => [job.seq, job]));

function damageLeft(ranges: readonly DamagedRange[], patches: readonly ArchivePatch[]): DamagedRange[] {
  return ranges.flatMap((range) => damageAmong(applyPatches(range, patches)));
}
