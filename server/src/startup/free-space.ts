import { statfs } from "node:fs/promises";

/** Bytes that this process can still write to the disk of a directory. */
export async function freeBytesOf(directory: string): Promise<number> {
  const { bfree, bavail, bsize } = await statfs(directory);
  return bsize * (process.getuid?.() === 0 ? bfree : bavail); // root may use the reserved blocks
}
