// Decides which archive records a job still needs. Compactions erase all other records, and repairs do not restore
// them.

import type { Engine } from "@corvo/engine";
import type { ArchivedRecord, RepairableArchive } from "@corvo/storage";
import type { FinishedJob } from "./repairing-reader.js";

/** The records that a repair is about to add to a segment. */
interface Restored {
  jobs: ReadonlyMap<number, FinishedJob>;
  /** The number of the segment under repair, if the repair leaves no damage in it. */
  completes: number | undefined;
}

/**
 * Reports for each record whether a job still needs it. The result for a value is undefined if damage hides the record
 * of its job. The node must have caught up with the leader (see `watchCatchingUp`).
 */
export async function findInUse(
  engine: Engine,
  archive: RepairableArchive,
  records: readonly ArchivedRecord[],
  restored?: Restored,
): Promise<(boolean | undefined)[]> {
  const owners = new Set(
    records.filter(({ isValue, seq }) => isValue && !engine.isUnfinished(seq)).map(({ seq }) => seq),
  );
  const unfinished = records.map(({ isValue, seq, place }) => isValue && engine.isValueOfLiveJob(seq, place));
  const found = new Map<number, FinishedJob>();
  const damaged = new Set<number>();
  const unindexedBefore = archive.unindexedSegments();
  await archive.findEach(
    [...owners],
    ({ seq, place, bytes }) => void found.set(seq, { place, bytes: new Uint8Array(bytes) }),
    (seq) => damaged.add(seq),
  );
  for (const seq of owners) {
    const job = restored?.jobs.get(seq);
    if (job === undefined || engine.hasNewerRecord(seq, job.place)) continue;
    found.set(seq, job);
    damaged.delete(seq);
  }
  const unindexed = [...unindexedBefore, ...archive.unindexedSegments()].filter(
    (number) => number !== restored?.completes,
  );
  const writtenOff = unindexed.length > 0 ? engine.writtenOffJobs() : undefined;
  return records.map(({ isValue, seq, place, bytes }, i) => {
    if (!isValue) return engine.isRecordInUse(bytes, place);
    if (unfinished[i]) return true;
    // A job's record is written after its values, so only damage in the same or a later segment can hide it.
    const mayBeHidden = owners.has(seq) && !found.has(seq) && unindexed.some((number) => number >= place.segment);
    if (damaged.has(seq) || (mayBeHidden && (!engine.wasDeleted(seq) || writtenOff?.has(seq)))) return undefined;
    return engine.isValueInUse(seq, place, found.get(seq));
  });
}
