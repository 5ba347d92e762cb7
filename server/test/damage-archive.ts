// Damages one record in the archive of a data directory.
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";

/** Returns the archive file that contains a text and the text's position, or undefined if it is in no file yet. */
export function findInArchive(dataDir: string, text: string): { path: string; at: number } | undefined {
  const directory = join(dataDir, "snapshots/archive");
  return readdirSync(directory)
    .filter((name) => name.endsWith(".seg"))
    .map((name) => ({ path: join(directory, name), at: readFileSync(join(directory, name)).indexOf(text) }))
    .find(({ at }) => at !== -1);
}

/** Overwrites one byte of a text in the archive. The server may be running. */
export function damageArchive(dataDir: string, text: string): void {
  overwrite(dataDir, text, "?", 1);
}

/** The environment in which a server process notices `breakSector`. */
export const withBadSectors = { NODE_OPTIONS: `--import ${new URL("bad-sectors.mjs", import.meta.url)}` };

/** Makes the 4 KiB in which a text starts unreadable. */
export function breakSector(dataDir: string, text: string): void {
  overwrite(dataDir, text, "<bad sector>", 4096);
}

function overwrite(dataDir: string, text: string, replacement: string, alignment: number): void {
  const found = findInArchive(dataDir, text);
  if (found === undefined) throw new Error("The text is not in the archive's files.");
  const file = openSync(found.path, "r+");
  writeSync(file, replacement, found.at - (found.at % alignment));
  closeSync(file);
}
