// Uploads a full backup of one shard, split into several objects. The shard cannot reclaim disk space during the
// upload, so the attempt is abandoned if one of those objects keeps failing to upload for a minute.
import { randomBytes } from "node:crypto";
import { openBackup } from "@corvo/storage";
import type { Shard } from "../../shards/shard.js";
import { serverVersion } from "../../util/version.js";
import { UploadLost } from "./errors.js";
import type { Base, ShardHistory } from "./history.js";

export async function uploadBase(
  shard: Shard,
  history: ShardHistory,
  objectBytes: number,
  nowMs: () => number,
): Promise<{ base: Base; omitsRepairable: boolean }> {
  const { bucket } = history;
  const startMs = nowMs();
  const id = `${startMs}.${randomBytes(4).toString("hex")}`;
  const base: Base = { id, index: 0, timeMs: 0, servingMs: 0, parts: 0, damaged: 0 };
  const backup = shard.beginBackup({ nowMs: startMs, serverVersion }, () => base.damaged++);
  let isComplete = false;
  try {
    let piece = await backup.next();
    // The backup is stamped with the time at which its snapshot began, because it does not include log entries that
    // were applied while the snapshot was being written.
    base.timeMs = Math.max(startMs, shard.snapshotter.cutLogTimeMs);
    base.servingMs = shard.replica.servingMs;
    while (piece !== undefined) {
      const buffer = Buffer.allocUnsafeSlow(objectBytes);
      let length = 0;
      while (piece !== undefined && length < objectBytes) {
        const taken: Uint8Array = piece.subarray(0, objectBytes - length);
        buffer.set(taken, length);
        length += taken.length;
        piece = taken.length < piece.length ? piece.subarray(taken.length) : await backup.next();
      }
      const part = buffer.subarray(0, length);
      if (base.parts === 0) base.index = await indexOf(part);
      await bucket.putLarge(history.partPath(base.id, base.parts++), part, { isPatient: true });
    }
    // A restore relies on every base that has a manifest.
    if (!(await history.holdsParts(base))) throw new UploadLost("a part of the base");
    await bucket.put(history.manifestPath(base), Buffer.from(JSON.stringify({ serverVersion })), { isPatient: true });
    if (!(await history.holds(base))) throw new UploadLost("the base");
    isComplete = true;
  } finally {
    await backup.close();
    // Delete the parts of a failed upload. If that fails too, the periodic cleanup of the bucket removes them after a
    // day.
    if (!isComplete) await discard(history, base).catch(() => {});
  }
  return { base, omitsRepairable: backup.omitsRepairable() };
}

/**
 * Deletes the files of a full backup whose upload has failed. That includes its manifest file, which may exist even
 * though the request to write it failed.
 */
async function discard(history: ShardHistory, base: Base): Promise<void> {
  await history.bucket.delete([history.manifestPath(base)]);
  await history.bucket.delete(history.partPaths(base));
}

async function indexOf(firstPart: Uint8Array): Promise<number> {
  const read = async (at: number, length: number) => firstPart.subarray(at, at + length);
  return (await openBackup({ path: "base", size: async () => firstPart.length, read })).index;
}
