// Checks at startup that the Node.js version is supported.

/** Earlier releases have faults in HTTP and TLS with which a client can take the server's memory or time. */
const oldest = { major: 26, minor: 15 };

/** Throws a clear error if this Node.js version is too old for the server. */
export function assertSupportedNode(version: string): void {
  const [major, minor] = version.split(".").map(Number);
  if (major < oldest.major || (major === oldest.major && minor < oldest.minor))
    throw new Error(
      `The Corvo server needs Node ${oldest.major}.${oldest.minor} or newer, but this is Node ${version}.`,
    );
}
