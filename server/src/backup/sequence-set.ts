// A compact set of job sequence numbers, with which an export remembers the jobs that it has written.

/**
 * The number of bits that are used in each word of the bitmap. V8 stores integers of this size without allocating
 * memory.
 */
const wordBits = 30;

/**
 * A set of job sequence numbers, stored as a sparse bitmap with 30 consecutive numbers per map entry. A plain `Set`
 * would need a heap entry for each number, and throws when it has more than 16,777,216 entries.
 */
export class SequenceSet {
  private readonly words = new Map<number, number>();

  has(seq: number): boolean {
    return ((this.words.get(Math.floor(seq / wordBits)) ?? 0) & (1 << (seq % wordBits))) !== 0;
  }

  /** Adds a number. Returns false if it was already in the set. */
  add(seq: number): boolean {
    const at = Math.floor(seq / wordBits);
    const bit = 1 << (seq % wordBits);
    const word = this.words.get(at) ?? 0;
    this.words.set(at, word | bit);
    return (word & bit) === 0;
  }
}
