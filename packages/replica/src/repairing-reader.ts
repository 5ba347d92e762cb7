// Reads the archive for requests, backups and copies. When it meets damage, it waits for one attempt to repair it and then
// reads again, so callers only ever see the damage that could not be repaired.

import { damageRefusal, type Engine } from "@corvo/engine";
import { formatJobId, type Refusal } from "@corvo/protocol";
import {
  ArchiveDamaged,
  type ArchiveExport,
  type ArchivePlace,
  type CheckedItem,
  type RepairableArchive,
  type VisitRecord,
} from "@corvo/storage";
import type { ArchiveRepair } from "./archive-repair.js";

/** How long a request waits for a repair. */
const requestWaitMs = 3000;
/** How long a backup or a copy waits. A copy fails if it makes no progress for 30 seconds. */
const copyWaitMs = 20_000;

/** A finished job in the archive. */
export interface FinishedJob {
  place: ArchivePlace;
  /** An encoded corvo.internal.v1.ArchivedJob. */
  bytes: Uint8Array;
}

/** A finished job whose record cannot be read. */
export class JobDamaged extends Error {
  override name = "JobDamaged";

  /** `lostAt` is the place of the record if no node has an intact copy. Otherwise a repair may still succeed. */
  constructor(
    readonly seq: number,
    readonly lostAt: ArchivePlace | undefined,
  ) {
    super(`the record of job number ${seq} is damaged`);
  }

  /** Returns the error for a client. Without `id`, the job's ID has zeros in place of its creation time. */
  toRefusal(id = formatJobId(0, this.seq)): Refusal {
    return damageRefusal(`The record of job ${id}`, this.lostAt !== undefined);
  }
}

export class RepairingReader implements ArchiveExport {
  constructor(
    private readonly engine: Engine,
    private readonly archive: RepairableArchive,
    private readonly repair: ArchiveRepair,
  ) {}

  readonly warm: RepairableArchive["warm"] = (values) => this.archive.warm(values);
  readonly hold: RepairableArchive["hold"] = () => this.archive.hold();
  readonly isLost: ArchiveRepair["isLost"] = (place) => this.repair.isLost(place);

  /** Like `ArchiveStore.find`. It throws `JobDamaged`, also if unrepaired damage could hide the job. */
  async find(seq: number): Promise<FinishedJob | undefined> {
    const { archive } = this;
    try {
      if (archive.unindexedSegments().length === 0) {
        const found = await archive.find(seq);
        if (archive.unindexedSegments().length === 0) return found;
      }
    } catch (cause) {
      if (!(cause instanceof ArchiveDamaged)) throw cause;
    }
    let found: FinishedJob | undefined;
    await this.findEach([seq], ({ place, bytes }) => (found = { place, bytes }));
    return found;
  }

  /** Like `ArchiveStore.findEach`. Unreadable jobs go to `onDamaged`. Without it, the first one is thrown. */
  async findEach(seqs: readonly number[], visit: VisitRecord, onDamaged?: (job: JobDamaged) => void): Promise<void> {
    const unreadable = await this.visitReadable(seqs, visit);
    if (unreadable.size === 0) return;
    const places = [...unreadable.values()].filter((place) => place !== undefined);
    await this.repair.settle([...places, ...this.hidingSegments().map((segment) => ({ segment }))], requestWaitMs);
    for (const [seq, place] of await this.visitReadable([...unreadable.keys()], visit)) {
      const job = new JobDamaged(seq, place && this.isLost(place) ? place : undefined);
      if (onDamaged === undefined) throw job;
      onDamaged(job);
    }
  }

  /** Returns the other jobs that may exist, each with the place of its damaged record if that is known. */
  private async visitReadable(seqs: readonly number[], visit: VisitRecord) {
    const { engine, archive } = this;
    const unreadable = new Map<number, ArchivePlace | undefined>();
    const located = new Set<number>();
    const wasHiding = this.hidingSegments().length > 0;
    let isStopped = false;
    await archive.findEach(
      seqs,
      (record) => {
        const { seq, place } = record;
        const mayBeHidden = wasHiding || archive.unindexedSegments().some((number) => number >= place.segment);
        if (mayBeHidden && engine.hasNewerRecord(seq, place)) return true;
        located.add(seq);
        isStopped = visit(record) === false;
        return !isStopped;
      },
      (seq, { segment, offset }) => {
        const place = { segment, offset };
        located.add(seq);
        if (engine.hasNewerRecord(seq, place) || engine.mayOwnArchived(seq, place)) unreadable.set(seq, place);
      },
    );
    let wanted: Set<number> | undefined;
    for (const { seq, place } of this.repair.hiddenJobs()) {
      if (!(wanted ??= new Set(seqs)).has(seq) || located.has(seq) || !engine.mayOwnArchived(seq, place)) continue;
      located.add(seq);
      unreadable.set(seq, place);
    }
    if (isStopped) unreadable.clear();
    else if (wasHiding || this.hidingSegments().length > 0)
      for (const seq of seqs) if (!located.has(seq)) unreadable.set(seq, undefined);
    return unreadable;
  }

  /** Returns the segments in which a repair may still bring unknown jobs back. */
  private hidingSegments(): number[] {
    const { engine, archive, repair } = this;
    return archive
      .unindexedSegments()
      .filter((number) => engine.usageOfSegment(number) !== undefined && !repair.damage.get(number)?.isLost);
  }

  async *records(end: ArchivePlace, { from }: { from?: ArchivePlace } = {}): AsyncIterable<CheckedItem> {
    let settledSegment = 0;
    reading: for (;;) {
      for await (const item of this.archive.records(end, { from })) {
        if ("skipTo" in item && item.lost !== undefined && item.lost.segment !== settledSegment) {
          from = { segment: item.lost.segment, offset: item.lost.offset };
          settledSegment = from.segment;
          await this.repair.settle([from], copyWaitMs);
          continue reading;
        }
        yield item;
      }
      return;
    }
  }
}
