// Decides which records of the archive a job still needs. Compactions erase the others, and repairs do not bring them back.

import type { Engine } from "@corvo/engine";
import type { ArchivedRecord, RepairableArchive } from "@corvo/storage";
import type { FinishedJob } from "./repairing-reader.js";

/** The records that a repair is about to add to a segment. */
interface Restored {
  jobs: ReadonlyMap<number, FinishedJob>;
  /** The segment's number, if it has no damage left afterwards. */
  completes: number | undefined;
}

/**
 * Returns for each record whether it is in use. That is undefined for a value if damage hides the record of its owner.
 * The node must have caught up (see `watchCatchingUp`).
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
    // A job's record always comes after its values.
    const mayBeHidden = owners.has(seq) && !found.has(seq) && unindexed.some((number) => number >= place.segment);
    if (damaged.has(seq) || (mayBeHidden && (!engine.wasDeleted(seq) || writtenOff?.has(seq)))) return undefined;
    return engine.isValueInUse(seq, place, found.get(seq));
  });
}
