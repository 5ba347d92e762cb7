// Checks at startup that the Node.js version is supported.

/** Throws a clear error if this Node.js version is too old for the server, which would otherwise crash at some later point. */
export function assertSupportedNode(version: string): void {
  if (Number.parseInt(version, 10) < 26)
    throw new Error(`The Corvo server needs Node 26 or newer, but this is Node ${version}.`);
}
