// Distinguishes the server's own files from anything else in its data directory.
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

const dataFilePattern =
  /^(identity|hard-state|log|log-level|snapshots|view|shards\.json|shard-\d+|cluster\.json)(\.(copy|tmp|damaged))*$/;

/**
 * Reports whether a file or directory with this name holds the server's own data. The server may move or delete only
 * such files, because the data directory can also contain backups, certificates or `lost+found`.
 */
export function isDataFile(name: string): boolean {
  return dataFilePattern.test(name);
}

/**
 * Reports whether a directory contains a node's data. Other files do not count, and neither does what an interrupted
 * first start leaves behind: empty folders, temporary files and the number of shards.
 */
export function hasData(directory: string): boolean {
  return existsSync(directory) && readdirSync(directory).some((name) => isDataFile(name) && counts(directory, name));
}

function counts(directory: string, name: string): boolean {
  const path = join(directory, name);
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
    return readdirSync(path).some((one) => counts(path, one));
  return !/^shards\.json|\.tmp$/.test(name);
}
