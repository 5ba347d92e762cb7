// A sorted list of numbers that stays cheap to change when it has millions of them.

/** A block is split when it gets longer than this. */
const blockLengthMax = 512;

/** Keeps numbers in ascending order, in blocks that are never empty. A number can occur several times. */
export class SortedNumbers {
  size = 0;
  private readonly blocks: number[][] = [];

  add(value: number): void {
    if (this.size++ === 0) return void this.blocks.push([value]);
    const at = this.blockOf(value);
    const block = this.blocks[at];
    const place = firstWhere(block.length, (i) => block[i] > value);
    block.splice(place, 0, value);
    if (block.length > blockLengthMax) this.blocks.splice(at + 1, 0, block.splice(blockLengthMax / 2));
  }

  /** Removes one occurrence of a number, which must be in the list. */
  remove(value: number): void {
    const at = this.blockOf(value);
    const block = this.blocks[at];
    block.splice(this.placeIn(at, value), 1);
    if (block.length === 0) this.blocks.splice(at, 1);
    this.size--;
  }

  /** Returns the number at a position below `size`, where 0 is the smallest. */
  at(position: number): number {
    let at = 0;
    let left = position;
    while (left >= this.blocks[at].length) left -= this.blocks[at++].length;
    return this.blocks[at][left];
  }

  /** Returns how many numbers are smaller than `value`. */
  countBelow(value: number): number {
    if (this.size === 0) return 0;
    const at = this.blockOf(value);
    let count = this.placeIn(at, value);
    for (let before = 0; before < at; before++) count += this.blocks[before].length;
    return count;
  }

  /** Returns the largest number that is smaller than `value`, if there is one. */
  highestBelow(value: number): number | undefined {
    if (this.size === 0) return undefined;
    const at = this.blockOf(value);
    const place = this.placeIn(at, value);
    if (place > 0) return this.blocks[at][place - 1];
    return at === 0 ? undefined : this.blocks[at - 1].at(-1);
  }

  private placeIn(at: number, value: number): number {
    const block = this.blocks[at];
    return firstWhere(block.length, (i) => block[i] >= value);
  }

  private blockOf(value: number): number {
    return firstWhere(this.blocks.length - 1, (i) => this.blocks[i].at(-1)! >= value);
  }
}

/** Returns the first index from which on the test holds, or `length` if there is none. */
function firstWhere(length: number, test: (index: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (test(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
