// Finds out which jobs are affected by the damage in an archive segment, so that an operator can recover or delete
// them.
//
// A record's header names its job, but a bad sector destroys headers too. The owner of a value without a header is
// found by searching for the job that refers to the value. A finished job without a header is found in its segment's
// index or, if that index is damaged as well, in the search index.

import type { Engine } from "@corvo/engine";
import {
  type ArchivedRecord,
  type ArchivePatch,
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
  /** Whether `values` is complete. It is not if the record of a job that may own one of them was unreadable too. */
  hasAllValues: boolean;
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

/**
 * Lists the values in the lost ranges, by reading the records of all jobs that can refer to them. `patches` has the
 * records that other nodes have supplied for the segment's other damaged ranges.
 */
export async function findLostValues(
  { engine, archive }: Parts,
  damage: Damage & { lost: readonly DamagedRange[] },
  patches: readonly ArchivePatch[],
): Promise<LostContent> {
  const lost = { ...damage, ranges: damage.lost };
  // Unfinished jobs are checked first, because one that finishes during the loop below would otherwise be missed.
  const values = damagedLiveValues(engine, lost);
  let hasAllValues = true;
  const addValuesOf = ({ seq, isValue, bytes }: ArchivedRecord): void => {
    for (const place of isValue ? [] : engine.valuesOfRecord(bytes))
      if (covers(lost, place)) values.push({ seq, place });
  };
  const mayHaveOwner = (range: DamagedRange): boolean =>
    !range.isValue && (range.seq === unknownSeq ? !range.isBlank : engine.mayOwnArchived(range.seq, range));
  for (const { record } of patches) if (record !== undefined) addValuesOf(record);
  for (const segment of engine.segmentsReferringTo(damage.segment)) {
    const end = segment === engine.archiveEnd.segment ? engine.archiveEnd.offset : restOfSegment;
    for await (const items of archive.readRange({ segment, offset: 0, end }))
      for (const item of items)
        if ("place" in item) addValuesOf(item);
        else if (item.lost && !covers(damage, item.lost) && mayHaveOwner(item.lost)) hasAllValues = false;
  }
  return { values, hasAllValues };
}

/** Returns the damaged ranges that a job may still need, and the sequence numbers of those jobs, where known. */
export async function findAffected({ engine, archive }: Parts, damage: Damage) {
  const { ranges, content } = damage;
  const named = ranges.filter(({ seq }) => seq !== unknownSeq).map((place) => ({ seq: place.seq, place }));
  const hidden = content?.hiddenJobs?.filter(({ place }) => covers(damage, place)) ?? [];
  const records = [...named.filter(({ place }) => !place.isValue), ...hidden];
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
  // A range can have values after its first record. If their owners are in doubt, its bytes must stay.
  const isUnknown = (range: DamagedRange) =>
    (range.seq === unknownSeq && (range.isValue ? content : content?.hiddenJobs) === undefined) ||
    (content?.hasAllValues === false && !range.isBlank);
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
