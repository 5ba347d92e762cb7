/**
 * The first releases of each line in which JSON with chosen strings cannot hold the thread for minutes (CVE-2026-21717). The
 * lines between them never got the fix, and later ones began with it.
 */
const firstSafe = ["20.20.2", "22.22.2", "24.14.1", "25.8.2"];

const rankOf = (version: string): number =>
  version.split(".").reduce((rank, part) => rank * 1000 + Number.parseInt(part, 10), 0);
const lineOf = (version: string): number => Number.parseInt(version, 10);

/** The next release of Node that has the security fixes which the server needs. Undefined: this one has them. */
export function saferNode(version: string): string | undefined {
  const next = firstSafe.find((safe) => lineOf(safe) >= lineOf(version));
  return next !== undefined && rankOf(version) < rankOf(next) ? next : undefined;
}
