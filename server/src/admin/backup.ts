import { randomUUID } from "node:crypto";
import { failpoint } from "@corvo/protocol";
import { Snapshotter, writeBackup } from "@corvo/replica";
import { endOfParts } from "@corvo/storage";
import { refused } from "@corvo/transport";
import type { Group, Shard } from "../group.js";
import { nodeRandom } from "../startup/node-platform.js";
import { serverVersion } from "../version.js";
import { type Caller, callerFacts, hasChosenTenant } from "./caller.js";

/** Maximum size of one part of a backup. */
const pieceBytesMax = 1024 * 1024;

/** Streams the archive of all data. Without an error, it always contains its end record. */
export async function* backupArchive(context: Group, caller: Caller): AsyncGenerator<Uint8Array> {
  if (hasChosenTenant(caller))
    throw refused(
      "INVALID_VALUE",
      "an archive contains all namespaces; leave out X-Corvo-Namespace, or export the jobs of one as JSON",
    );
  const { log, shards } = context;
  const leave = context.admin.backup.enter();
  log.info("backup started", callerFacts(caller));
  const startMs = performance.now();
  const backupId = randomUUID();
  const parts = shards.map((one, shard) => {
    const place = shards.length === 1 ? undefined : { shard, shards: shards.length, backupId };
    return writeBackup(sourceOf(one), { nowMs: Date.now(), serverVersion, place });
  });
  const sizes: number[] = [];
  try {
    const begun = await cutTogether(context, parts);
    for (const [i, part] of parts.entries()) {
      sizes.push(0);
      for (let next = begun[i]; !next.done; next = await part.next()) {
        const { value } = next;
        sizes[i] += value.length;
        for (let at = 0; at < value.length; at += pieceBytesMax) {
          failpoint("backup-piece");
          yield value.subarray(at, at + pieceBytesMax);
        }
      }
    }
    if (sizes.length > 1) yield endOfParts(sizes);
    context.reports.backupMs = Date.now();
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    log.info("backup made", { bytes, duration_ms: Math.round(performance.now() - startMs) });
  } catch (cause) {
    if ((cause as Error).name !== "BackupImpossible") throw cause;
    throw refused("DISK_FULL", (cause as Error).message);
  } finally {
    await Promise.all(parts.map((part) => part.return(undefined)));
    leave();
  }
}

function sourceOf({ replica, snapshotter, stores }: Shard): Parameters<typeof writeBackup>[0] {
  const { snapshots, archive, identity } = stores;
  return { engine: replica.engine, snapshotter, snapshots, archive, clusterId: identity.clusterId, random: nodeRandom };
}

/**
 * Takes the snapshots of all shards at one moment. No notes are delivered meanwhile: otherwise one could be in the snapshot of neither
 * shard, or of the target alone.
 */
async function cutTogether(
  { holdNotes, shards }: Group,
  parts: readonly AsyncGenerator<Uint8Array>[],
): Promise<IteratorResult<Uint8Array>[]> {
  const release = await holdNotes();
  try {
    const snapshotters = shards.map(({ snapshotter }) => snapshotter);
    return await Snapshotter.whenAllSettled(snapshotters, () => Promise.all(parts.map((part) => part.next())));
  } finally {
    release();
  }
}
