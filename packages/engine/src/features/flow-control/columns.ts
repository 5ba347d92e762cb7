// Compact tables with named columns, for data that exists once for every job or key. Rows refer to each other by row
// number. Snapshots store these numbers, but new rows get different numbers on different nodes, so no decision may depend
// on them.
//
// The accessors spell out the page size of 1,024 rows, because V8 inlines them more readily without imported constants.

import type { State } from "../../core/state.js";
import { type PagedTable, pagedTextOwner } from "../../core/table.js";
import { TextKind } from "../../core/tables/arena.js";
import { ensure } from "../../core/tables/invariant.js";
import { Pages } from "../../core/tables/pages.js";

/** The value of a link that leads nowhere, and of an optional integer that is not set. */
export const none = -1;

/** Every row starts with its namespace's number plus 1, which is 0 in a free row. */
const namespaceField = 0;
/** The second integer is the address of the row's text. In a free row, it links to the next free row. */
const textField = 1;
/** The memory that is charged for a row's entry in an index. */
const indexBytes = 16;

/** The rows of a table. It takes care of snapshots and memory accounting, while its user hashes the changes. */
export class Rows extends Pages implements PagedTable {
  /** The columns that have the same value on all nodes. */
  readonly valueColumns: Column[] = [];
  /** Returns the memory of the indexes that belong to the table, for the server's statistics. */
  bytesOfIndexes = (): number => 0;

  constructor(
    private readonly s: State,
    private readonly slot: number,
    strideBytes: number,
  ) {
    super(strideBytes, textField);
  }

  override get bytes(): number {
    return super.bytes + this.bytesOfIndexes();
  }

  /** Adds a row whose numbers are 0 and whose links are `none`. The range of `text` may be empty. */
  add(namespace: number, text?: Uint8Array, start = 0, end = 0): number {
    const row = this.allocate();
    const page = this.i32[row >>> 10];
    const at = (row & 1023) * (this.strideBytes >>> 2);
    for (let i = at + (this.strideBytes >>> 2) - 1; i > at; i--) page[i] = 0;
    page[at + namespaceField] = namespace + 1;
    const { arena, memory } = this.s;
    const address = end > start ? arena.put(TextKind.feature, pagedTextOwner(this.slot, row), text!, start, end) : 0;
    page[at + textField] = address;
    memory.add(namespace, this.strideBytes + indexBytes + arena.size(address));
    return row;
  }

  remove(row: number): void {
    this.touch(row);
    const page = this.i32[row >>> 10];
    const at = (row & 1023) * (this.strideBytes >>> 2);
    const { arena, memory } = this.s;
    const address = page[at + textField] >>> 0;
    memory.add(page[at + namespaceField] - 1, -(this.strideBytes + indexBytes + arena.size(address)));
    if (address !== 0) arena.free(address);
    page[at + namespaceField] = 0;
    this.release(row);
  }

  /** Yields the rows that are in use, in an order that differs between nodes. */
  *all(): Generator<number> {
    for (let row = 0; row < this.rows; row++) if (!this.isFree(row)) yield row;
  }

  has(row: number): boolean {
    return row >= 0 && row < this.rows && !this.isFree(row);
  }
  isFree(row: number): boolean {
    return this.namespace(row) === -1;
  }
  freeRows(): number {
    return this.countFree((row) => this.isFree(row));
  }
  namespace(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * (this.strideBytes >>> 2) + namespaceField] - 1;
  }
  textAddress(row: number): number {
    const page = this.i32[row >>> 10];
    const at = (row & 1023) * (this.strideBytes >>> 2);
    return page[at + namespaceField] === 0 ? 0 : page[at + textField] >>> 0;
  }
  setTextAddress(row: number, address: number): void {
    this.touch(row);
    this.setInt(row, textField, address | 0);
  }
  bytesOf(row: number): number {
    return this.strideBytes + indexBytes + this.s.arena.size(this.textAddress(row));
  }
  content(row: number): number[] {
    return [this.slot, this.namespace(row), ...this.valueColumns.map((column) => column.get(row))];
  }

  restored(rows: number): void {
    this.finishRestore(rows, (row) => this.isFree(row));
    for (const row of this.all()) {
      const address = this.textAddress(row);
      ensure(this.namespace(row) >= 0 && this.namespace(row) <= 0xffff, `row ${row} has an invalid namespace`);
      if (address !== 0) this.s.arena.restoreLive(TextKind.feature, pagedTextOwner(this.slot, row), address);
      this.s.memory.add(this.namespace(row), this.bytesOf(row));
    }
  }
}

export interface Column {
  get(row: number): number;
  set(row: number, value: number): void;
}

/** A column of 32-bit integers. It stores each value minus `initial`, so that a new row can be filled with zeros. */
export class IntegerColumn implements Column {
  private readonly pages: Int32Array[];
  private readonly stride: number;

  constructor(
    private readonly rows: Rows,
    readonly field: number,
    private readonly initial: number,
  ) {
    this.pages = rows.i32;
    this.stride = rows.strideBytes >>> 2;
  }

  get(row: number): number {
    return this.pages[row >>> 10][(row & 1023) * this.stride + this.field] + this.initial;
  }
  set(row: number, value: number): void {
    this.rows.touch(row);
    this.pages[row >>> 10][(row & 1023) * this.stride + this.field] = value - this.initial;
  }
  /** Adds to the value, and returns the result. */
  add(row: number, amount: number): number {
    this.rows.touch(row);
    return (this.pages[row >>> 10][(row & 1023) * this.stride + this.field] += amount) + this.initial;
  }
}

/** A column of doubles. */
export class NumberColumn implements Column {
  private readonly pages: Float64Array[];
  private readonly stride: number;

  constructor(
    private readonly rows: Rows,
    readonly field: number,
  ) {
    this.pages = rows.f64;
    this.stride = rows.strideBytes >>> 3;
  }

  get(row: number): number {
    return this.pages[row >>> 10][(row & 1023) * this.stride + this.field];
  }
  set(row: number, value: number): void {
    this.rows.touch(row);
    this.pages[row >>> 10][(row & 1023) * this.stride + this.field] = value;
  }
}

/**
 * The base class of a table, whose fields declare its columns. Doubles fill a row from its start, and integers from its
 * end. Snapshots store columns by position, so declare new columns last.
 */
export class Columns {
  private doubles = 1;
  private integers = 0;

  constructor(readonly rows: Rows) {}

  protected number(): NumberColumn {
    const column = new NumberColumn(this.rows, this.doubles++);
    this.checkSize();
    this.rows.valueColumns.push(column);
    return column;
  }

  protected integer(initial = 0): IntegerColumn {
    const column = this.nextInteger(initial);
    this.rows.valueColumns.push(column);
    return column;
  }

  /** Declares a column for a row number, or for another value that can differ between nodes. */
  protected link(): IntegerColumn {
    return this.nextInteger(none);
  }

  private nextInteger(initial: number): IntegerColumn {
    this.integers++;
    this.checkSize();
    return new IntegerColumn(this.rows, this.rows.strideBytes / 4 - this.integers, initial);
  }

  private checkSize(): void {
    ensure(this.doubles * 8 + this.integers * 4 <= this.rows.strideBytes, "a table's columns do not fit into its rows");
  }
}

/** Doubly linked lists of rows. `first` and `last` belong to a list's owner, and `prev` and `next` to its items. */
export class LinkedLists {
  constructor(
    readonly first: Column,
    readonly last: Column,
    readonly prev: IntegerColumn,
    readonly next: IntegerColumn,
  ) {}

  append(owner: number, item: number): void {
    this.join(owner, this.last.get(owner), item);
    this.join(owner, item, none);
  }

  prepend(owner: number, item: number): void {
    this.join(owner, item, this.first.get(owner));
    this.join(owner, none, item);
  }

  insertAfter(owner: number, before: number, item: number): void {
    this.join(owner, item, this.next.get(before));
    this.join(owner, before, item);
  }

  remove(owner: number, item: number): void {
    this.join(owner, this.prev.get(item), this.next.get(item));
  }

  /** Yields up to `max` items from the start of a list. */
  *items(owner: number, max: number): Generator<number> {
    for (let item = this.first.get(owner), left = max; item !== none && left-- > 0; item = this.next.get(item))
      yield item;
  }

  private join(owner: number, before: number, after: number): void {
    if (before === none) this.first.set(owner, after);
    else this.next.set(before, after);
    if (after === none) this.last.set(owner, before);
    else this.prev.set(after, before);
  }
}

/** A column of links that is not stored in snapshots, for owners that are not rows. */
export class DerivedLinks implements Column {
  readonly links = new Map<number, number>();

  get(owner: number): number {
    return this.links.get(owner) ?? none;
  }
  set(owner: number, row: number): void {
    if (row === none) this.links.delete(owner);
    else this.links.set(owner, row);
  }
}
