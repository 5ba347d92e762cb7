const blockBytes = 8 * 1024;
const sharedBytesMax = 1024;

/**
 * Makes small copies in shared blocks of memory, because a buffer of their own costs more than a job in the engine. Each
 * copy keeps its block alive, so all copies of one instance must be dropped in about the order of their making.
 */
export class SharedBlocks {
  #block = new ArrayBuffer(0);
  #used = 0;

  copy(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
    const { length } = bytes;
    if (length > sharedBytesMax) return new Uint8Array(bytes);
    if (this.#used + length > this.#block.byteLength) {
      this.#block = new ArrayBuffer(blockBytes);
      this.#used = 0;
    }
    const copy = new Uint8Array(this.#block, this.#used, length);
    copy.set(bytes);
    this.#used += length;
    return copy;
  }
}

const blocks = new SharedBlocks();

/** A copy of bytes that is dropped soon, such as a response. */
export const shortCopy = (bytes: Uint8Array): Uint8Array<ArrayBuffer> => blocks.copy(bytes);
