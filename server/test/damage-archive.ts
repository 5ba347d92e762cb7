// Damages one record in the archive of a data directory.
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { errorCode } from "@corvo/storage";

/** Returns the archive file that contains a text and the text's position, or undefined if it is in no file yet. */
export function findInArchive(dataDir: string, text: string): { path: string; at: number } | undefined {
  return findInSegments(join(dataDir, "snapshots/archive"), text);
}

/** Reports whether the log still contains a text, so that a replay or another node could get it from there. */
export const isInLog = (dataDir: string, text: string): boolean =>
  findInSegments(join(dataDir, "log"), text) !== undefined;

function findInSegments(directory: string, text: string): { path: string; at: number } | undefined {
  return readdirSync(directory)
    .filter((name) => name.endsWith(".seg"))
    .map((name) => ({ path: join(directory, name), at: positionIn(join(directory, name), text) }))
    .find(({ at }) => at !== -1);
}

function positionIn(path: string, text: string): number {
  try {
    return readFileSync(path).indexOf(text);
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return -1; // A running server can delete a segment at any time.
    throw cause;
  }
}

/** Overwrites one byte of a text in the archive. The server may be running. */
export function damageArchive(dataDir: string, text: string): void {
  const { path, at } = locate(dataDir, text);
  overwrite(path, at, "?");
}

/** Overwrites everything from the start of one text to the start of a later one, including the headers between them. */
export function damageBetween(dataDir: string, first: string, last: string): void {
  const { path, at } = locate(dataDir, first);
  overwrite(path, at, "?".repeat(locate(dataDir, last).at - at));
}

/** The text at the start of a block that cannot be read. */
export const badSectorMark = "<bad sector>";

/** The environment in which a server process notices `breakSector`. */
export const withBadSectors = { NODE_OPTIONS: `--import ${new URL("bad-sectors.mjs", import.meta.url)}` };

/** Makes the 4 KiB in which a text starts unreadable. */
export function breakSector(dataDir: string, text: string): void {
  const { path, at } = locate(dataDir, text);
  breakSectorAt(path, at);
}

export function breakSectorAt(path: string, at: number): void {
  overwrite(path, at - (at % 4096), badSectorMark);
}

function locate(dataDir: string, text: string): { path: string; at: number } {
  const found = findInArchive(dataDir, text);
  if (found === undefined) throw new Error("The text is not in the archive's files.");
  return found;
}

function overwrite(path: string, at: number, text: string): void {
  const file = openSync(path, "r+");
  writeSync(file, text, at);
  closeSync(file);
}
