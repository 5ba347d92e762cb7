// Finds out which jobs are affected by the damage in an archive segment, so that an operator can recover or delete
// them.
//
// A record's header names its job, but a bad sector destroys headers too. The owner of a value without a header is
// found by searching for the job that refers to the value. A finished job without a header is found in its segment's
// index or, if that index is damaged as well, in the search index.

import type { Engine } from "@corvo/engine";
import {
  type ArchivePlace,
  type DamagedRange,
  type RepairableArchive,
  rangeAt,
  restOfSegment,
  unknownSeq,
} from "@corvo/storage";
import { findInUse } from "./records-in-use.js";

/** The position of a job's record, or of one of its values, together with the job's sequence number. */
export interface OwnedPlace {
  seq: number;
  place: ArchivePlace;
}

/**
 * The values and jobs that were stored in a segment's lost ranges. Finding them is expensive, so the result is kept for
 * as long as the damage does not change.
 */
export interface LostContent {
  values: readonly OwnedPlace[];
  /** The finished jobs that are missing from the segment's own index, or undefined if they could not be identified. */
  hiddenJobs?: readonly OwnedPlace[];
}

interface Parts {
  engine: Engine;
  archive: RepairableArchive;
}

interface Damage {
  segment: number;
  ranges: readonly DamagedRange[];
  content?: LostContent;
}

/** Reports whether a range can contain finished jobs that its segment's index does not list. */
export const hidesJobs = ({ seq, isValue }: DamagedRange): boolean => seq === unknownSeq && !isValue;

/** Lists the values in the damaged ranges, by reading the records of all jobs that can refer to them. */
export async function findDamagedValues({ engine, archive }: Parts, damage: Damage): Promise<OwnedPlace[]> {
  // Unfinished jobs are checked first, because one that finishes during the loop below would otherwise be missed.
  const values = damagedLiveValues(engine, damage);
  for (const segment of engine.segmentsReferringTo(damage.segment)) {
    const end = segment === engine.archiveEnd.segment ? engine.archiveEnd.offset : restOfSegment;
    for await (const items of archive.readRange({ segment, offset: 0, end }))
      for (const item of items)
        if ("place" in item && !item.isValue)
          for (const place of engine.valuesOfRecord(item.bytes))
            if (covers(damage, place)) values.push({ seq: item.seq, place });
  }
  return values;
}

/** Returns the damaged ranges that a job may still need, and the sequence numbers of those jobs, where known. */
export async function findAffected({ engine, archive }: Parts, damage: Damage) {
  const { ranges, content } = damage;
  const named = ranges.filter(({ seq }) => seq !== unknownSeq).map((place) => ({ seq: place.seq, place }));
  const records = [...named.filter(({ place }) => !place.isValue), ...(content?.hiddenJobs ?? [])];
  const values = [
    ...named.filter(({ place }) => place.isValue),
    ...(content?.values ?? damagedLiveValues(engine, damage)),
  ];
  const bytes = new Uint8Array(0);
  const inUse = await findInUse(
    engine,
    archive,
    values.map((value) => ({ ...value, isValue: true, bytes })),
  );
  const writtenOff = engine.writtenOffJobs();
  const affected = [
    ...records.filter(({ seq, place }) => engine.mayOwnArchived(seq, place)),
    ...values.filter(({ seq }, i) => inUse[i] !== false && !engine.wasDeleted(seq) && !writtenOff.has(seq)),
  ];
  const owned = new Set(affected.map(({ place }) => rangeAt(ranges, place.offset)));
  const isUnknown = ({ seq, isValue }: DamagedRange) =>
    seq === unknownSeq && (isValue ? content : content?.hiddenJobs) === undefined;
  return {
    needed: ranges.filter((range) => owned.has(range) || isUnknown(range)),
    jobs: [...new Set(affected.map(({ seq }) => seq))],
  };
}

function damagedLiveValues(engine: Engine, damage: Damage): OwnedPlace[] {
  const values: OwnedPlace[] = [];
  for (const { seq, reference: place } of engine.liveValues()) if (covers(damage, place)) values.push({ seq, place });
  return values;
}

function covers({ segment, ranges }: Damage, place: ArchivePlace): boolean {
  return place.segment === segment && rangeAt(ranges, place.offset) !== undefined;
}
