// Finds, packs and unpacks the recorded data of each release. README.md describes the files.

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { unzipSync, zipSync } from "fflate";
import { temporaryDirectory } from "../../server/test/harness.js";

export const folderOf = (release: string): string => join(import.meta.dirname, release);

/** The versions that have a recording, oldest first. */
export const releases = (): string[] =>
  readdirSync(import.meta.dirname)
    .filter((name) => /^\d+\.\d+\.\d+$/.test(name))
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));

/** The servers that are recorded, with the flags that their data directories need. */
export const layouts: Record<string, Record<string, string>> = {
  "one-shard": {},
  "two-shards-level": { "raft-shards": "2", "raft-store": "level" },
};

export const adminPassword = "recorded-admin-password";
export const backupKey = "ab".repeat(32);

/** Returns every file below a folder by its path. The path of a folder ends with a slash, and has no bytes. */
export function readTree(root: string): Record<string, Uint8Array> {
  const entries = (readdirSync(root, { recursive: true }) as string[]).sort().map((path) => {
    const isFolder = statSync(join(root, path)).isDirectory();
    return isFolder ? [`${path}/`, new Uint8Array()] : [path, readFileSync(join(root, path))];
  });
  return Object.fromEntries(entries);
}

/** Git would lose empty folders and ignore LevelDB's `.log` files, and most of a log segment is zeros. */
export function pack(root: string, zipFile: string): void {
  writeFileSync(zipFile, zipSync(readTree(root), { level: 9 }));
}

/** Unpacks a recording into a temporary folder, and returns the paths of its parts. */
export function unpack(zipFile: string) {
  const root = temporaryDirectory();
  for (const [path, bytes] of Object.entries(unzipSync(readFileSync(zipFile)))) {
    mkdirSync(join(root, path.endsWith("/") ? path : dirname(path)), { recursive: true });
    if (!path.endsWith("/")) writeFileSync(join(root, path), bytes);
  }
  return partsOf(root);
}

export const partsOf = (root: string) => ({
  root,
  data: join(root, "data"),
  backup: join(root, "corvo.backup"),
  bucket: `file://${join(root, "bucket")}`,
  export: join(root, "export.json"),
});
