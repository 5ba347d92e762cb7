// Checks at start that the Node.js release is supported, and finds out whether it lacks a security fix that the server
// needs.

/**
 * The first release of each major version that fixes CVE-2026-21717, with which crafted JSON can block the main thread
 * for minutes. Later major versions have had the fix from the start.
 */
const firstSafe = ["24.14.1", "25.8.2"];

/** Turns a version into a number that sorts in the order of the releases. */
const rankOf = (version: string): number =>
  version.split(".").reduce((rank, part) => rank * 1000 + Number.parseInt(part, 10), 0);
/** Returns the major version, which Node calls a release line. */
const lineOf = (version: string): number => Number.parseInt(version, 10);

/** Throws if this Node.js version is too old for the server, because the SQLite addon would crash without a message. */
export function assertSupportedNode(version: string): void {
  if (lineOf(version) < lineOf(firstSafe[0]))
    throw new Error(`The Corvo server needs Node ${lineOf(firstSafe[0])} or newer, but this is Node ${version}.`);
}

/**
 * Returns the next Node.js release that has the security fixes which the server needs, or undefined if this release has
 * them.
 */
export function saferNode(version: string): string | undefined {
  const next = firstSafe.find((safe) => lineOf(safe) >= lineOf(version));
  return next !== undefined && rankOf(version) < rankOf(next) ? next : undefined;
}
