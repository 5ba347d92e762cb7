// Restores from snapshot files that an operator has copied into an otherwise empty data directory.
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { positionFloorAt } from "@corvo/engine";
import { copiedContent } from "@corvo/replica";
import { BackupDamaged, copiedSnapshots, lockFile, nodeDisk, SnapshotDamaged } from "@corvo/storage";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import { fillStaging, lostAndFound, previousData, staging } from "./restore.js";
import { restoreShards } from "./restore-parts.js";

/**
 * Runs at startup. If the data directory contains only snapshots that an operator has copied there, this restores the
 * newest intact snapshot as a new cluster. The new data is built in the staging folder and then swapped in, so a crash
 * leaves either the copied snapshots or the complete new data.
 */
export async function restoreCopiedSnapshots(
  options: Pick<ServerOptions, "clock" | "dataDir" | "logBackend" | "shards">,
  log: Pick<Log, "info" | "warn">,
): Promise<void> {
  const root = resolve(options.dataDir);
  if (!(await holdsSnapshotsOnly(root))) return;
  const disk = nodeDisk(root);
  const names = await copiedSnapshots(disk);
  if (options.shards > 1 && names.length > 0)
    throw new Error(
      "Cannot restore several shards from copied snapshots, because they were taken at different moments. Restore a file created by `corvo backup create` instead.",
    );
  for (const name of names) {
    try {
      const content = await copiedContent(disk, name);
      const asked = { logBackend: options.logBackend, positionFloor: positionFloorAt(options.clock.nowMs()) };
      const fill = (target: string) =>
        restoreShards(target, 1, asked, (_, write) =>
          write({ ...content, onWarning: (warning) => log.warn(warning) }),
        ).finally(() => content.close());
      const { liveJobs, finishedJobs, queues } = await fillStaging(root, fill, { markers: ["keep", "ready"] });
      log.info("restored from a copied snapshot", {
        snapshot: name,
        live_jobs: liveJobs,
        finished_jobs: finishedJobs,
        queues,
        previous_data: join(root, previousData),
      });
      if (content.withoutFinished)
        log.warn(
          "the restored data has no finished jobs, because snapshots/archive was not copied or their retention period had expired",
        );
      return;
    } catch (cause) {
      if (!(cause instanceof SnapshotDamaged || cause instanceof BackupDamaged)) throw cause;
      log.warn("a copied snapshot is damaged; trying an older one", { error: cause.message });
    }
  }
}

async function holdsSnapshotsOnly(root: string): Promise<boolean> {
  if (!existsSync(join(root, "snapshots"))) return false;
  return (await readdir(root)).every((name) =>
    ["snapshots", "artifacts", lockFile, staging, previousData, lostAndFound].includes(name),
  );
}
