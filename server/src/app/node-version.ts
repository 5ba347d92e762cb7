// Checks at startup that the Node.js version is supported, and that it has a security fix that the server needs.

/**
 * For each major version of Node.js, the first release that fixes CVE-2026-21717. Without the fix, crafted JSON can
 * block the main thread for minutes. All later major versions include the fix.
 */
const firstSafe = ["24.14.1", "25.8.2"];

/** Turns a version into a number that sorts in the order of the releases. */
const rankOf = (version: string): number =>
  version.split(".").reduce((rank, part) => rank * 1000 + Number.parseInt(part, 10), 0);
/** Returns the major version number of a Node.js version, such as 24 for "24.14.1". */
const lineOf = (version: string): number => Number.parseInt(version, 10);

/**
 * Throws a clear error if this Node.js version is too old for the server. Without this check, the SQLite addon would
 * crash the process with no error message.
 */
export function assertSupportedNode(version: string): void {
  if (lineOf(version) < lineOf(firstSafe[0]))
    throw new Error(`The Corvo server needs Node ${lineOf(firstSafe[0])} or newer, but this is Node ${version}.`);
}

/**
 * If this Node.js version lacks a security fix that the server needs, returns the version to upgrade to. Otherwise,
 * returns undefined.
 */
export function saferNode(version: string): string | undefined {
  const next = firstSafe.find((safe) => lineOf(safe) >= lineOf(version));
  return next !== undefined && rankOf(version) < rankOf(next) ? next : undefined;
}
