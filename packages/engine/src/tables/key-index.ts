import { HashIndex } from "./hash-index.js";

/**
 * Finds rows by the hash of a key that many of them can share. Only the oldest row of a key is in the hash index, where
 * each further one would make all operations on the key slower. All its rows form a ring, in the order of their serials.
 */
export class KeyIndex {
  private readonly oldest = new HashIndex();
  /** Two integers for each row: the next and the previous one in its ring. */
  private links: Int32Array = new Int32Array(0);

  constructor(private readonly table: { serial(row: number): number }) {}

  get bytes(): number {
    return this.oldest.bytes + this.links.byteLength;
  }

  /** The oldest rows of the keys with this hash. See `HashIndex`. */
  first(hash: number): number {
    return this.oldest.first(hash);
  }
  next(): number {
    return this.oldest.next();
  }

  /** All rows of a key, oldest first. `oldest` -1: it has none. */
  ring(oldest: number): number[] {
    if (oldest === -1) return [];
    const rows = [oldest];
    for (let row = this.after(oldest); row !== oldest; row = this.after(row)) rows.push(row);
    return rows;
  }

  /** `oldest`: of the rows that have its key so far. -1: none. Fast if the new one is the newest or the oldest. */
  add(hash: number, row: number, oldest: number): void {
    if (2 * row >= this.links.length) this.grow(row);
    if (oldest === -1) {
      this.join(row, row);
      return this.oldest.add(hash, row);
    }
    const { table } = this;
    let before = this.before(oldest);
    if (table.serial(row) < table.serial(oldest)) {
      this.oldest.remove(hash, oldest);
      this.oldest.add(hash, row);
    } else while (table.serial(before) > table.serial(row)) before = this.before(before);
    this.join(row, this.after(before));
    this.join(before, row);
  }

  remove(hash: number, row: number): void {
    const before = this.before(row);
    const after = this.after(row);
    this.join(before, after);
    if (this.table.serial(before) < this.table.serial(row)) return;
    this.oldest.remove(hash, row);
    if (after !== row) this.oldest.add(hash, after);
  }

  private after(row: number): number {
    return this.links[2 * row];
  }
  private before(row: number): number {
    return this.links[2 * row + 1];
  }
  private join(before: number, after: number): void {
    this.links[2 * before] = after;
    this.links[2 * after + 1] = before;
  }

  private grow(row: number): void {
    const links = new Int32Array(4 * (row + 16));
    links.set(this.links);
    this.links = links;
  }
}
