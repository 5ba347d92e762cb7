const blockBytes = 8 * 1024;
const sharedBytesMax = 1024;

let block = new ArrayBuffer(blockBytes);
let used = 0;

/**
 * A copy of bytes that is dropped soon, such as a response. Small copies share a block of memory, because a buffer of
 * their own costs more than a job in the engine. Each keeps its block alive, so do not store them.
 */
export function shortCopy(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const { length } = bytes;
  if (length > sharedBytesMax) return new Uint8Array(bytes);
  if (used + length > blockBytes) {
    block = new ArrayBuffer(blockBytes);
    used = 0;
  }
  const copy = new Uint8Array(block, used, length);
  copy.set(bytes);
  used += length;
  return copy;
}
