// Distinguishes the server's own files from anything else in its data directory.

const dataFilePattern =
  /^(identity|hard-state|log|log-level|snapshots|view|shards\.json|source\.json|shard-\d+|cluster\.json)(\.(copy|tmp|damaged))*$/;

/**
 * Reports whether the server stores data under this name. Only such files may be moved or deleted, because the
 * directory can also contain backups, certificates or `lost+found`.
 */
export function isDataFile(name: string): boolean {
  return dataFilePattern.test(name);
}
