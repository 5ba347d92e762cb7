// Lets a test fill a server's memory. A large payload cannot do that, because it stays on disk.

/** Returns fields for a REST enqueue that take this many bytes of memory, up to 256 KiB. */
export const inMemory = (bytes: number) => ({ chain_config: { filler: "x".repeat(bytes) } });
