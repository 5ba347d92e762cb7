import { openStorage, type Storage } from "../src/data-directory.js";
import { SimulatedDisk } from "../src/disk/simulated-disk.js";
import { seededRandom } from "./exercise.js";
import { PlaceKeeper, sampleJob } from "./exercise-archive-store.js";
import { sampleEntries } from "./exercise-log-store.js";
import { putSnapshot, sampleChunks } from "./exercise-snapshot-store.js";

export const random = { fill: (bytes: Uint8Array) => bytes.fill(7) };

export function open(disk: SimulatedDisk): Promise<Storage> {
  return openStorage({ disk, random, segmentBytes: 16_384, archiveReserveBytes: 0 });
}

/** Creates a node with some data: three log segments, two snapshots, and archive segments with values and gaps. */
export async function sampleNode(clean = true): Promise<{ disk: SimulatedDisk; keeper: PlaceKeeper }> {
  const disk = new SimulatedDisk({ random: seededRandom(1) });
  const storage = await open(disk);
  await storage.space.refill();
  for (let index = 1; index <= 30; index++) {
    await storage.log.append({
      entries: sampleEntries(index, index, 1, 1000),
      hardState: { term: 1, vote: 1, commit: index },
    });
  }
  const keeper = new PlaceKeeper(2500);
  await storage.archive.rewindTo({ segment: 1, offset: 0 });
  for (let seq = 1; seq <= 50; seq++) keeper.append(storage.archive, seq, sampleJob(seq));
  keeper.appendJobs(storage.archive, 51, 56, 1100);
  await keeper.drop(storage.archive, [2]);
  await keeper.compact(storage.archive, keeper.end.segment - 1, ({ isValue }) => isValue);
  await storage.archive.sync();
  for (const index of [10, 20]) await putSnapshot(storage.snapshots, index, 1, sampleChunks(3, 500, index));
  if (clean) await storage.close();
  disk.crash({ keep: "all" });
  return { disk, keeper };
}

export const older = "snapshots/0000000000000010-0000000001.snap";
export const newer = "snapshots/0000000000000020-0000000001.snap";
