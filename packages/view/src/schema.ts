// The tables, indexes and settings of the search index's SQLite database.

import type BetterSqlite3 from "better-sqlite3";

export type Db = BetterSqlite3.Database;

/** Incremented with each change of the tables. A file of another version is rebuilt. */
export const schemaVersion = 22;

/**
 * The table `jobs` has one row per job in any state. `seq` is also the order of creation, and times are Unix
 * milliseconds. There are few indexes, because each costs about a microsecond per job, and one with a condition costs
 * nearly half of that even for a job without such a value. Values that few jobs have and that never change are found
 * through `tags` (see `pairsOfJob`). No table has payloads: `segment`, `position` and `reference` say where they are
 * (see `PayloadLocation`). `words` and `unindexed` belong to `TextIndex`, and `blocks` to `BlockWriter`.
 * `skipped` has the damaged ranges of the archive whose jobs are missing from the index.
 */
const tables = `
CREATE TABLE facts(name TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE TABLE queues(serial INTEGER PRIMARY KEY, name TEXT NOT NULL, has_text_index INTEGER NOT NULL,
  s1 INTEGER, s2 INTEGER, s3 INTEGER, s4 INTEGER, s5 INTEGER, s6 INTEGER, s7 INTEGER, s8 INTEGER,
  s9 INTEGER, s10 INTEGER, s11 INTEGER);
CREATE TABLE jobs(
  seq INTEGER PRIMARY KEY,
  queue INTEGER NOT NULL,
  state INTEGER NOT NULL,
  priority INTEGER NOT NULL,
  attempt INTEGER NOT NULL,
  max_retries INTEGER NOT NULL,
  created INTEGER NOT NULL,
  scheduled INTEGER,
  started INTEGER,
  completed INTEGER,
  failed INTEGER,
  expires INTEGER,
  epoch INTEGER,
  segment INTEGER,
  position INTEGER,
  reference BLOB,
  worker TEXT,
  unique_key TEXT,
  idempotency_key TEXT,
  parent TEXT,
  chain TEXT,
  chain_step INTEGER,
  batch TEXT,
  agent TEXT,
  flow TEXT,
  tags TEXT,
  options BLOB,
  cause TEXT,
  error_kind INTEGER,
  error_step TEXT,
  error_type TEXT,
  errors TEXT,
  hold BLOB,
  hold_kind TEXT,
  awaited TEXT,
  undos INTEGER,
  undone INTEGER,
  cost REAL
);
CREATE TABLE tags(pair TEXT NOT NULL, seq INTEGER NOT NULL, PRIMARY KEY(pair, seq)) WITHOUT ROWID;
CREATE TABLE blocks(first INTEGER, state INTEGER, priorities INTEGER, has_errors INTEGER,
  priority_min INTEGER, priority_max INTEGER, attempt_min INTEGER, attempt_max INTEGER, started_min INTEGER, started_max INTEGER,
  completed_min INTEGER, completed_max INTEGER, expires_min INTEGER, expires_max INTEGER, PRIMARY KEY(first, state)) WITHOUT ROWID;
CREATE VIRTUAL TABLE words USING fts5(terms, content='', contentless_delete=1, detail=none, tokenize=ascii);
CREATE TABLE skipped(segment INTEGER, "offset" INTEGER, "end" INTEGER);
CREATE TABLE unindexed(seq INTEGER PRIMARY KEY, is_unreadable INTEGER NOT NULL);
`;

/**
 * Returns the condition of the index of states, which has all jobs except the completed ones. A search must use exactly
 * the same text for SQLite to use the index.
 */
export const indexedStateCondition = (column: string): string => `${column} <> 4`;

const indexes = `
CREATE INDEX jobs_queue ON jobs(queue, state);
CREATE INDEX jobs_state ON jobs(state) WHERE ${indexedStateCondition("state")};
CREATE INDEX jobs_record ON jobs(queue, state, segment, position) WHERE segment IS NOT NULL;
CREATE INDEX jobs_worker ON jobs(worker) WHERE worker IS NOT NULL;
CREATE INDEX jobs_cause ON jobs(cause) WHERE cause IS NOT NULL;
`;

/** Configures the writing connection. */
export function settings(db: Db): void {
  db.pragma("auto_vacuum = INCREMENTAL");
  db.pragma("journal_mode = WAL");
  // Only checkpoints are synced. A power cut can lose the last transactions, but leaves the file consistent.
  db.pragma("synchronous = NORMAL");
  db.pragma("fullfsync = ON"); // On macOS, an ordinary fsync lets the drive reorder the writes of a checkpoint.
  db.pragma("secure_delete = ON");
  // This is 8 MiB. A larger cache is not faster, because jobs are written in the order of their rows.
  db.pragma("cache_size = -8192");
  db.pragma("temp_store = MEMORY");
  db.pragma("wal_autocheckpoint = 4096"); // At 16 MiB, index pages are written to the file once for many changes.
  db.pragma(`journal_size_limit = ${32 * 1024 * 1024}`);
}

export function makeTables(db: Db): void {
  db.exec(tables);
  db.prepare("INSERT INTO facts VALUES('schema', ?)").run(schemaVersion);
}

/** Creates the indexes. A new view gets them after it is filled, which is twice as fast. */
export function makeIndexes(db: Db): void {
  db.exec(indexes);
}

export function fact(db: Db, name: string): number {
  return (db.prepare("SELECT value FROM facts WHERE name = ?").pluck().get(name) as number | undefined) ?? 0;
}

export function setFact(db: Db, name: string, value: number): void {
  db.prepare("INSERT INTO facts VALUES(?, ?) ON CONFLICT(name) DO UPDATE SET value = excluded.value").run(name, value);
}
