// The base class of all tables: fixed-size rows in typed arrays, with copy-on-write snapshots.

import { InvariantBroken } from "./invariant.js";

export const pageShift = 10;
/** The number of rows in a page. Pages are small, so copying one during a snapshot causes no noticeable pause. */
export const pageRows = 1 << pageShift;
export const inPage = pageRows - 1;

/**
 * Stores rows of `strideBytes` bytes in pages that never move, so a table grows without copying. Each page can be
 * viewed as doubles, 32-bit integers or bytes, and subclasses define the columns.
 *
 * Call `touch(row)` before you change a row. While a snapshot is being written, that copies the page before its first
 * change. Only columns that a restore recomputes, such as positions in heaps, may be written without it.
 */
export class Pages {
  readonly f64: Float64Array<ArrayBuffer>[] = [];
  readonly i32: Int32Array<ArrayBuffer>[] = [];
  readonly u8: Uint8Array<ArrayBuffer>[] = [];
  /** All rows below this number have been used at least once. */
  rows = 0;
  /** The number of rows that are in use. */
  used = 0;
  private free = -1;
  private cutting: Pick<PagesCut, "keep"> | undefined;

  constructor(
    /** The size of a row, which must be a multiple of 8. */
    readonly strideBytes: number,
    /** The integer field that links free rows. */
    private readonly linkField: number,
  ) {}

  /** The memory of the rows in use. Pages are never released, so counting them would keep an emptied server full. */
  get bytes(): number {
    return this.used * this.strideBytes;
  }

  get pages(): number {
    return this.u8.length;
  }

  int(row: number, field: number): number {
    return this.i32[row >>> pageShift][(row & inPage) * (this.strideBytes >>> 2) + field];
  }

  setInt(row: number, field: number, value: number): void {
    this.i32[row >>> pageShift][(row & inPage) * (this.strideBytes >>> 2) + field] = value;
  }

  num(row: number, field: number): number {
    return this.f64[row >>> pageShift][(row & inPage) * (this.strideBytes >>> 3) + field];
  }

  setNum(row: number, field: number, value: number): void {
    this.f64[row >>> pageShift][(row & inPage) * (this.strideBytes >>> 3) + field] = value;
  }

  byte(row: number, at: number): number {
    return this.u8[row >>> pageShift][(row & inPage) * this.strideBytes + at];
  }

  setByte(row: number, at: number, value: number): void {
    this.u8[row >>> pageShift][(row & inPage) * this.strideBytes + at] = value;
  }

  /** Call this before you change a row. */
  touch(row: number): void {
    if (this.cutting !== undefined) this.cutting.keep(row >>> pageShift);
  }

  /** Returns a row to fill. It still has its old content, so set every field. */
  protected allocate(): number {
    const row = this.free;
    if (row !== -1) {
      this.touch(row);
      this.free = this.int(row, this.linkField);
      this.used++;
      return row;
    }
    const next = this.rows;
    this.touch(next);
    if (next >>> pageShift === this.pages) this.addPage(new ArrayBuffer(this.strideBytes * pageRows));
    this.rows++;
    this.used++;
    return next;
  }

  /** Adds a row to the free list. The subclass must already have marked the row as free. */
  protected release(row: number): void {
    this.used--;
    this.setInt(row, this.linkField, this.free);
    this.free = row;
  }

  private addPage(buffer: ArrayBuffer): void {
    this.f64.push(new Float64Array(buffer));
    this.i32.push(new Int32Array(buffer));
    this.u8.push(new Uint8Array(buffer));
  }

  /** Reports whether a copy of a page has no used rows, so that a snapshot may replace it with zeros. */
  isUnused(_page: Uint8Array): boolean {
    return false;
  }

  /** Starts a snapshot of the current rows. The table may keep changing while the snapshot is read. */
  cut(): PagesCut {
    if (this.cutting !== undefined) throw new InvariantBroken("two cuts of one table at the same time");
    const cut = new PagesCut(this, () => {
      this.cutting = undefined;
    });
    this.cutting = cut;
    return cut;
  }

  /** Makes every change call `guard`, which throws, until the returned function is called. Dry runs use this. */
  guard(guard: () => never): () => void {
    const { cutting } = this;
    this.cutting = { keep: guard };
    return () => {
      this.cutting = cutting;
    };
  }

  /** Adds the next page of a snapshot. */
  restorePage(bytes: Uint8Array): void {
    const pageBytes = this.strideBytes * pageRows;
    if (bytes.length !== pageBytes) throw new InvariantBroken(`a page of ${bytes.length} bytes, not ${pageBytes}`);
    this.addPage(new Uint8Array(bytes).buffer); // This copies the bytes even if they are a Buffer.
  }

  /** Rebuilds the free list after the last page was restored. */
  protected finishRestore(rows: number, isFree: (row: number) => boolean): void {
    if (rows > this.pages * pageRows || rows <= (this.pages - 1) * pageRows)
      throw new InvariantBroken(`${rows} rows in ${this.pages} pages`);
    this.rows = rows;
    this.used = rows;
    this.free = -1;
    for (let row = rows - 1; row >= 0; row--) if (isFree(row)) this.release(row);
  }

  /** Returns the length of the free list, and checks that each row in it is free. */
  protected countFree(isFree: (row: number) => boolean): number {
    let count = 0;
    for (let row = this.free; row !== -1; row = this.int(row, this.linkField)) {
      if (!isFree(row) || count > this.rows)
        throw new InvariantBroken(`row ${row} is on the free list but in use, or the list is circular`);
      count++;
    }
    return count;
  }
}

/** A snapshot of one table. Returns its pages in order, each once. */
export class PagesCut {
  readonly rows: number;
  readonly pages: number;
  private readonly copies: (Uint8Array | undefined)[] = [];
  private next = 0;

  constructor(
    private readonly table: Pages,
    private readonly ended: () => void,
  ) {
    this.rows = table.rows;
    this.pages = table.pages;
  }

  /** Saves a copy of a page that is about to change, unless the page has already been read. */
  keep(page: number): void {
    if (page < this.next || page >= this.pages || this.copies[page] !== undefined) return;
    this.copies[page] = this.table.u8[page].slice();
  }

  /** Returns how many of the next pages have used rows, up to the first that has none, and at most `max`. */
  countUsed(max: number): number {
    let page = this.next;
    while (page < this.next + max && !this.table.isUnused(this.copies[page] ?? this.table.u8[page])) page++;
    return page - this.next;
  }

  /** Returns the next page, which is valid until the table changes. */
  take(): Uint8Array | undefined {
    if (this.next >= this.pages) return undefined;
    const page = this.next++;
    const kept = this.copies[page];
    this.copies[page] = undefined;
    return kept ?? this.table.u8[page];
  }

  end(): void {
    this.ended();
  }
}
