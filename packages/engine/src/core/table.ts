// Tables for features. A row has a key, an optional protobuf value, named columns and a timer. Every change is hashed,
// included in snapshots and detected by dry runs, so a feature only has to read and assign fields.
//
// Use columns for what changes often, such as counters, and the value for the rest. A `Row` is a handle: it is valid
// until the row is removed, and other rows refer to it by its `serial`.

import type { DescField, DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { State } from "./state.js";
import { decode, encode, encodeUtf8, noBytes, numericKey, textOf } from "./tables/bytes.js";
import type { EntityTable } from "./tables/entities.js";
import { ensure } from "./tables/invariant.js";
import type { Pages } from "./tables/pages.js";
import type { Tenant } from "./tenant.js";

export interface TableSpec<R = AnyRow> {
  /** Identifies the table in snapshots. Choose an unused number from 1 to 63, and never change it. */
  readonly kind: number;
  /**
   * Rows of a namespace count towards its memory and live in its shard. So do rows of a job, which `owned-records.ts`
   * manages. Rows of the server live in shard 0.
   */
  readonly owner: "server" | "namespace" | "job";
  /**
   * Decides whether a tenant may access a row of its own namespace. The lookups in `resolve.ts` apply this rule. By default,
   * an API key with a queue scope can access no row, and all other keys can access every row.
   */
  allows?(s: State, tenant: Tenant, row: R): boolean;
  /** For the rows of a job: the fields of the row's message that may hold a reference to a value. See `values.ts`. */
  readonly valueFields?: readonly DescField[];
  /**
   * Lists the rows of a job, for a table that has its own keys and columns. Its feature must then add the rows of a retried
   * job in the hook `revived`, keep the job in its namespace, and share no values with the rest of the job.
   */
  rowsOfJob?(s: State, row: number): AnyRow[];
  /** Exempts the rows from their namespace's memory. The feature must limit their number itself. */
  readonly unmetered?: boolean;
  /** The rows are events that wait for a webhook. If they fill the memory, `MEMORY_FULL` says so. */
  readonly holdsWebhookEvents?: boolean;
  /** The rows are only configuration, so an engine that has nothing else still counts as unused. */
  readonly administrative?: boolean;
  /** Timers measure a duration, so they are shifted when the system clock is set. By default they are points in time. */
  readonly relativeTimers?: boolean;
  /** Timers are in serving time. Use this if they make the engine forget something. */
  readonly servingTimers?: boolean;
  /** Overrides which shard keeps a row of the whole server when a restore splits the state. Return undefined to keep it in all shards. */
  shard?(row: R, shardOfNamespace: (name: string) => number | undefined): number | undefined;
}

export class Row<D extends DescMessage = DescMessage> {
  constructor(
    protected readonly entities: EntityTable,
    private readonly schema: D,
    /** The position in the entity table, which is reused after the row is removed. */
    readonly at: number,
  ) {}

  /** A number that identifies the row forever. Newer rows have higher serials. */
  get serial(): number {
    return this.entities.serial(this.at);
  }

  /** The number of the namespace that owns the row, or `wholeServer`. */
  get namespace(): number {
    return this.entities.namespace(this.at);
  }

  get key(): string {
    return textOf(this.entities.keyOf(this.at));
  }

  /** The time at which the row's timer fires, or 0 if it is not set. */
  get dueMs(): number {
    return this.entities.dueMs(this.at);
  }
  set dueMs(ms: number) {
    this.entities.setDue(this.at, ms);
  }

  /** Decodes the value. */
  load(): MessageShape<D> {
    return decode(this.schema, this.bytes);
  }

  save(value: MessageInitShape<D>): void {
    this.bytes = encode(this.schema, value);
  }

  /** A copy of the encoded value. */
  get bytes(): Uint8Array {
    return this.entities.textOf(this.at);
  }
  set bytes(bytes: Uint8Array) {
    this.entities.setText(this.at, bytes, 0, bytes.length);
  }

  /** The encoded value in place. It is valid until the next change. */
  get encoded(): Uint8Array {
    const { entities, at } = this;
    return entities.textMemory(at).subarray(entities.textStart(at), entities.textEnd(at));
  }

  get byteLength(): number {
    return this.entities.textEnd(this.at) - this.entities.textStart(this.at);
  }

  /** The memory that the row takes, in bytes. */
  get memoryBytes(): number {
    return this.entities.bytesOf(this.at);
  }

  /** Reads the value in place, for code that runs once for every job. The result is valid until the next change. */
  read<R>(reader: { read(buf: Uint8Array, start: number, end: number): R }): R {
    const { entities, at } = this;
    return reader.read(entities.textMemory(at), entities.textStart(at), entities.textEnd(at));
  }

  remove(): void {
    this.entities.remove(this.at);
  }
}

// biome-ignore lint/suspicious/noExplicitAny: the schema of a row is used for both reading and writing
export type AnyRow = Row<any>;
export type AnyTable = Table<AnyRow>;
export type RowIn<T> = T extends Table<infer R> ? R : never;
export type Key = string | Uint8Array;

export function keyBytesOf(key: Key): Uint8Array {
  return typeof key === "string" ? encodeUtf8(key) : key;
}

/** Rows of the server use the namespace `noNamespace`. To look up a name that a caller sent, see `resolve.ts`. */
export class Table<R extends AnyRow> {
  readonly kind: number;

  constructor(
    readonly spec: TableSpec<R>,
    private readonly schema: DescMessage | undefined,
    private readonly wrap: (entities: EntityTable, at: number) => R,
  ) {
    this.kind = spec.kind;
  }

  /** Adds a row whose columns are 0. Keys need not be unique. */
  add(s: State, namespace: number, key: Key, value: Parameters<R["save"]>[0] | Uint8Array = noBytes): R {
    const k = keyBytesOf(key);
    const bytes = value instanceof Uint8Array ? value : encode(this.schema!, value);
    return this.wrap(s.entities, s.entities.add(this.kind, namespace, k, 0, k.length, bytes, 0, bytes.length));
  }

  /** Returns the oldest row with this key. */
  find(s: State, namespace: number, key: Key): R | undefined {
    if (this.count(s) === 0) return undefined;
    const k = keyBytesOf(key);
    return this.rowAt(s, s.entities.find(this.kind, namespace, k, 0, k.length));
  }

  findOrAdd(s: State, namespace: number, key: Key): R {
    return this.find(s, namespace, key) ?? this.add(s, namespace, key);
  }

  /** Returns all rows with this key, oldest first. */
  findAll(s: State, namespace: number, key: Key): R[] {
    const k = keyBytesOf(key);
    return s.entities.all(this.kind, namespace, k, 0, k.length).map((at) => this.wrap(s.entities, at));
  }

  /** Returns the rows that an unfinished job owns, oldest first. See `owned-records.ts`. */
  ownedBy(s: State, row: number): R[] {
    const listed = this.spec.rowsOfJob?.(s, row) as R[] | undefined;
    return listed ?? this.findAll(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
  }

  bySerial(s: State, serial: number): R | undefined {
    return this.rowAt(s, s.entities.bySerial(this.kind, serial));
  }

  /** Yields the rows from oldest to newest, starting at `from`. The loop may remove the current row. */
  *rows(s: State, from?: R): Generator<R, undefined> {
    for (let at = from?.at ?? s.entities.first(this.kind); at !== -1;) {
      const row = this.wrap(s.entities, at);
      at = s.entities.following(at);
      yield row;
    }
  }

  *newestFirst(s: State, from?: R): Generator<R, undefined> {
    for (let at = from?.at ?? s.entities.last(this.kind); at !== -1; at = s.entities.preceding(at))
      yield this.wrap(s.entities, at);
  }

  count(s: State): number {
    return s.entities.count(this.kind);
  }

  /** Returns how many rows a namespace has, and how many all namespaces except `default` have in total. */
  share(s: State, namespace: number): { own: number; ofOthers: number } {
    return s.entities.counts.share(this.kind, namespace);
  }

  rowAt(s: State, at: number): R | undefined {
    return at === -1 ? undefined : this.wrap(s.entities, at);
  }
}

type Columns<Numbers extends string, Flags extends string> = Record<Numbers, number> & Record<Flags, boolean>;

/**
 * Declares a table with up to eight `numbers` (doubles), four `integers` (32 bits) and eight `flags`. Snapshots store
 * columns by position, so add new ones at the end. List the table in the feature's `tables`.
 */
export function defineTable<
  N extends string = never,
  I extends string = never,
  F extends string = never,
  D extends DescMessage = DescMessage,
>(
  spec: { value?: D; numbers?: readonly N[]; integers?: readonly I[]; flags?: readonly F[] } & TableSpec<
    NoInfer<Row<D> & Columns<N | I, F>>
  >,
): Table<Row<D> & Columns<N | I, F>> {
  const { numbers = [], integers = [], flags = [], value } = spec;
  ensure(numbers.length <= 8 && integers.length <= 4 && flags.length <= 8, `table ${spec.kind} has too many columns`);
  class TableRow extends Row<D> {}
  const column = <T>(
    name: string,
    get: (e: EntityTable, at: number) => T,
    set: (e: EntityTable, at: number, to: T) => void,
  ): void => {
    ensure(!(name in TableRow.prototype), `table ${spec.kind} cannot have a column named ${name}`);
    Object.defineProperty(TableRow.prototype, name, {
      get() {
        return get(this.entities, this.at);
      },
      set(to: T) {
        set(this.entities, this.at, to);
      },
    });
  };
  for (const [i, name] of numbers.entries())
    column(
      name,
      (e, at) => e.num(at, i),
      (e, at, to) => e.setNum(at, i, to),
    );
  for (const [i, name] of integers.entries())
    column(
      name,
      (e, at) => e.int4(at, i),
      (e, at, to) => e.setInt4(at, i, to),
    );
  for (const [i, name] of flags.entries())
    column(
      name,
      (e, at) => (e.flag(at) & (1 << i)) !== 0,
      (e, at, to) => e.setFlag(at, to ? e.flag(at) | (1 << i) : e.flag(at) & ~(1 << i)),
    );
  return new Table(spec, value, (entities, at) => new TableRow(entities, value!, at) as Row<D> & Columns<N | I, F>);
}

/**
 * A table with its own row layout, for a feature that needs a small row for every job. The engine includes its pages in
 * snapshots and dry runs. The table itself must hash its changes and charge its memory to namespaces.
 *
 * It can store one text for each row in the arena, as `TextKind.feature` with the owner `pagedTextOwner(slot, row)`.
 */
export interface PagedTable extends Pages {
  /** Rebuilds indexes after the pages and texts of a snapshot were loaded. */
  restored(rows: number): void;
  isFree(row: number): boolean;
  freeRows(): number;
  textAddress(row: number): number;
  setTextAddress(row: number, address: number): void;
  /** Returns the content of a row, for comparing two states. It must not contain row numbers or addresses. */
  content(row: number): number[];
  namespace(row: number): number;
  /** Returns the memory that the row is charged with. */
  bytesOf(row: number): number;
}

export const pagedTablesMax = 8;

export function pagedTextOwner(slot: number, row: number): number {
  return row * pagedTablesMax + slot;
}

export interface PagedTableSlot<T extends PagedTable = PagedTable> {
  create(s: State, slot: number): T;
  /** Returns the table of this engine. */
  of(s: State): T;
}

/** Declares a `PagedTable`. List it in the feature's `pagedTables`. */
export function definePagedTable<T extends PagedTable>(make: (s: State, slot: number) => T): PagedTableSlot<T> {
  const table: PagedTableSlot<T> = {
    create: make,
    of: (s) => s.pagedTables[s.registry.pagedTables.indexOf(table)] as T,
  };
  return table;
}
