// Saves the time of the cluster's last backup in a file on each node, so that the alert for overdue backups still works
// after a restart.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { NodeReports } from "../cluster/node-reports.js";
import { replaceFile } from "../util/files.js";
import type { Log } from "../util/log.js";

/** This file contains the time of the last backup in Unix milliseconds. */
const fileName = "last-backup";

/**
 * Loads the time of the last backup from its file into `reports`, and saves the time whenever it changes. If saving
 * fails, a warning is logged and the backup still succeeds.
 */
export async function keepLastBackupTime(
  reports: NodeReports,
  dataDir: string,
  nowMs: number,
  log: Log,
): Promise<void> {
  const savedMs = Number(await readFile(join(dataDir, fileName), "utf8").catch(() => ""));
  if (Number.isSafeInteger(savedMs) && savedMs > reports.backupMs && savedMs <= nowMs) reports.backupMs = savedMs;
  let saving = Promise.resolve();
  reports.onBackup = () => {
    saving = saving
      .then(() => replaceFile(dataDir, fileName, `${reports.backupMs}\n`))
      .catch((error: Error) => log.warn("cannot record the time of the last backup", { error: error.message }));
    return saving;
  };
  if (reports.backupMs > savedMs) await reports.onBackup();
}
