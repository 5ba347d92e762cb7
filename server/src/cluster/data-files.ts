// Distinguishes the server's own files from anything else in its data directory.

const dataFilePattern =
  /^(identity|hard-state|log|log-level|snapshots|view|shards\.json|source\.json|shard-\d+|cluster\.json)(\.(copy|tmp|damaged))*$/;

/**
 * Reports whether a file or directory with this name holds the server's own data. The server may move or delete only
 * such files, because the data directory can also contain backups, certificates or `lost+found`.
 */
export function isDataFile(name: string): boolean {
  return dataFilePattern.test(name);
}
