// Reads small files, and writes them so that a crash leaves either the old content or the new content.

import { chmod, mkdtemp, open, readFile, rename, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Returns undefined only if the file is missing, so that nobody replaces a file because one read has failed. */
export async function readIfExists(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "utf8");
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw cause;
  }
}

export async function replaceFile(root: string, name: string, text: string): Promise<void> {
  const path = join(root, name);
  const made = await open(`${path}.tmp`, "w", 0o600);
  try {
    await made.writeFile(text);
    await made.sync();
  } finally {
    await made.close();
  }
  // The temporary file may have existed with other permissions.
  await chmod(`${path}.tmp`, 0o600);
  await rename(`${path}.tmp`, path);
  await syncDirectory(root);
}

export async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Calls `use` with a new temporary directory, and deletes that afterwards. */
export async function withScratch<T>(purpose: string, use: (directory: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), `corvo-${purpose}-`));
  return use(directory).finally(() => rm(directory, { recursive: true, force: true }));
}
