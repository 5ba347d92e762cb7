// Reads the archive for requests, backups and copies to other nodes. When a read meets damage, it waits for one attempt
// to repair it and then reads again, so callers see only the damage that could not be repaired.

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
/** How long a backup or a copy to another node waits for a repair. A copy fails after 30 seconds without progress. */
const copyWaitMs = 20_000;

/** A finished job in the archive. */
export interface FinishedJob {
  place: ArchivePlace;
  /** The job's record, encoded as a `corvo.internal.v1.ArchivedJob`. */
  bytes: Uint8Array;
}

/** Thrown if the record of a finished job cannot be read. */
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

/** Wraps the archive's read methods, so that they try to repair damage before they report it. */
export class RepairingReader implements ArchiveExport {
  constructor(
    private readonly engine: Engine,
    private readonly archive: RepairableArchive,
    private readonly repair: ArchiveRepair,
  ) {}

  readonly warm: RepairableArchive["warm"] = (values) => this.archive.warm(values);
  readonly hold: RepairableArchive["hold"] = () => this.archive.hold();
  readonly isLost: ArchiveRepair["isLost"] = (place) => this.repair.isLost(place);
  readonly staysLost: ArchiveRepair["staysLost"] = (place) => this.repair.staysLost(place);

  /**
   * Finds a finished job. Throws `JobDamaged` if its record is unreadable, or if unrepaired damage could be hiding it.
   */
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

  /**
   * Passes the records of these finished jobs to `visit`. Each job that stays unreadable is passed to `onDamaged`.
   * Without that callback, the first such job is thrown as `JobDamaged`.
   */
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

  /**
   * Visits the jobs that can be read. Returns the jobs that may exist but could not be read, each with the position of
   * its damaged record if that is known.
   */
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

  /** Returns the segments whose index is damaged and may still be repaired. Any job could be hidden in them. */
  private hidingSegments(): number[] {
    const { engine, archive, repair } = this;
    return archive.unindexedSegments().filter((number) => {
      const damage = repair.damage.get(number);
      return engine.usageOfSegment(number) !== undefined && !damage?.isLost && !damage?.content?.hiddenJobs;
    });
  }

  /** Yields the archive's records up to `end`. In each damaged segment, it waits once for a repair and reads again. */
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
