// Inserts and updates job rows with as few SQLite calls as possible, because it runs for every job.

import type BetterSqlite3 from "better-sqlite3";
import type { Db } from "./schema.js";

const columns = [
  "seq",
  "queue",
  "state",
  "priority",
  "attempt",
  "max_retries",
  "created",
  "scheduled",
  "started",
  "completed",
  "failed",
  "expires",
  "epoch",
  "segment",
  "position",
  "reference",
  "worker",
  "unique_key",
  "idempotency_key",
  "parent",
  "chain",
  "chain_step",
  "batch",
  "agent",
  "flow",
  "tags",
  "options",
  "cause",
  "error_kind",
  "error_step",
  "error_type",
  "errors",
  "hold",
  "hold_kind",
  "awaited",
  "undos",
  "undone",
  "cost",
] as const;
/** Most jobs leave all other columns empty. Their rows use a shorter statement, which saves a third of the time. */
const plainColumns: (typeof columns)[number][] = [
  "seq",
  "queue",
  "state",
  "priority",
  "attempt",
  "max_retries",
  "created",
  "started",
  "completed",
  "epoch",
  "segment",
  "position",
  "reference",
];
/** The number of rows in one statement. */
const rowsAtOnce = 15;
/** Columns that never change. */
const fixed = new Set(["seq", "created", "unique_key", "idempotency_key", "parent"]);

/** Writes rows of the table `jobs`. */
export class JobWriter {
  private readonly upsert: BetterSqlite3.Statement;
  private readonly upsertPlain: BetterSqlite3.Statement;
  private readonly upsertMany: BetterSqlite3.Statement;
  /** Values of plain rows that wait for others, because one statement for many rows is a quarter faster. */
  private waiting: unknown[] = [];

  constructor(db: Db) {
    this.upsert = db.prepare(upsertOf(columns));
    this.upsertPlain = db.prepare(upsertOf(plainColumns));
    this.upsertMany = db.prepare(upsertOf(plainColumns, rowsAtOnce));
  }

  /** Writes a row that has only the `plainColumns`, possibly later, together with others. */
  addPlain(values: readonly unknown[]): void {
    for (const value of values) this.waiting.push(value);
    if (this.waiting.length === rowsAtOnce * plainColumns.length) this.flush();
  }

  /** Writes a row with all columns. */
  put(values: readonly unknown[]): void {
    this.flush();
    this.upsert.run(...values);
  }

  /** Writes the waiting rows in the order of arrival, because a job can occur twice. */
  flush(): void {
    const { waiting } = this;
    if (waiting.length === 0) return;
    this.waiting = [];
    const width = plainColumns.length;
    if (waiting.length === rowsAtOnce * width) this.upsertMany.run(waiting);
    else for (let at = 0; at < waiting.length; at += width) this.upsertPlain.run(waiting.slice(at, at + width));
  }

  /** Drops the waiting rows after an error. */
  discard(): void {
    this.waiting = [];
  }
}

function upsertOf(names: readonly string[], rows = 1): string {
  const places = `(${names.map(() => "?").join(", ")})`;
  const changes = columns.filter((name) => !fixed.has(name)).map((name) => `${name} = excluded.${name}`);
  return `INSERT INTO jobs(${names.join(", ")}) VALUES${Array(rows).fill(places).join(", ")} ON CONFLICT(seq) DO UPDATE SET ${changes.join(", ")}`;
}
