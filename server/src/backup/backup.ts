// Streams a backup of all shards as a single file.
import { randomUUID } from "node:crypto";
import { failpoint, repeat } from "@corvo/protocol";
import { Snapshotter } from "@corvo/replica";
import { endOfParts } from "@corvo/storage";
import { rejected } from "@corvo/transport";
import { staleCopyHeader } from "../forwarding/forward.js";
import { type Caller, callerFacts, hasChosenTenant } from "../rpc/admin-caller.js";
import type { Backup, Shard } from "../shards/shard.js";
import { serverVersion } from "../util/version.js";
import type { BackupDeps } from "./deps.js";

/** The backup is streamed in pieces of at most this size. */
const pieceBytesMax = 1024 * 1024;

/** While a backup is running, a warning is logged each time this many milliseconds have passed. */
const slowMs = 10 * 60_000;

/**
 * Streams a backup of all data. If the stream ends without an error, the archive is complete and has its end record.
 */
export async function* backupArchive(context: BackupDeps, caller: Caller): AsyncGenerator<Uint8Array> {
  if (hasChosenTenant(caller))
    throw rejected(
      "INVALID_VALUE",
      "A full backup contains all namespaces. Omit the X-Corvo-Namespace header, or export one namespace's jobs with format=json.",
    );
  const { log, shards, clock } = context;
  const leave = context.admin.backup.enter();
  log.info("backup started", callerFacts(caller));
  const startMs = clock.monotonicMs();
  const backupId = randomUUID();
  const parts: Backup[] = [];
  const sizes: number[] = [];
  const begin = (one: Shard, shard: number): Promise<Uint8Array | undefined> => {
    const place = shards.length === 1 ? undefined : { shard, shards: shards.length, backupId };
    parts.push(one.beginBackup({ nowMs: clock.nowMs(), serverVersion, place }));
    return parts[shard].next();
  };
  const stopWarning = repeat(clock, slowMs, () =>
    log.warn("a backup is still running; deleted and expired jobs stay on disk until it has finished", {
      ...callerFacts(caller),
      running_minutes: Math.round((clock.monotonicMs() - startMs) / 60_000),
    }),
  );
  try {
    const snapshotters = shards.map(({ snapshotter }) => snapshotter);
    const firstPieces = await Snapshotter.whenAllSettled(snapshotters, () => Promise.all(shards.map(begin)));
    for (const [i, part] of parts.entries()) {
      sizes.push(0);
      for (let bytes = firstPieces[i]; bytes !== undefined; bytes = await part.next()) {
        sizes[i] += bytes.length;
        for (let at = 0; at < bytes.length; at += pieceBytesMax) {
          failpoint("backup-piece");
          yield bytes.subarray(at, at + pieceBytesMax);
        }
      }
    }
    if (sizes.length > 1) yield endOfParts(sizes);
    if (parts.some((part) => part.omitsRepairable()))
      log.warn("this backup does not count as the last backup, because it lacks records that may still be repaired", {
        hint: "keep your older backups, start any nodes that are down, and take another backup",
      });
    else if (!caller.header(staleCopyHeader)) await context.reports.noteBackup(clock.nowMs());
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    log.info("backup finished", { bytes, duration_ms: Math.round(clock.monotonicMs() - startMs) });
  } catch (cause) {
    if ((cause as Error).name !== "BackupImpossible") throw cause;
    throw rejected("DISK_FULL", (cause as Error).message);
  } finally {
    stopWarning();
    await Promise.all(parts.map((part) => part.close()));
    leave();
  }
}
