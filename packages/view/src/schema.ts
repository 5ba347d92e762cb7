// The tables, indexes and settings of the search index's SQLite database.

import type BetterSqlite3 from "better-sqlite3";

export type Db = BetterSqlite3.Database;

/** Incremented with each change of the tables. A file of another version is rebuilt. */
export const schemaVersion = 12;

/**
 * The table `jobs` has one row per job in any state. `seq` is also the order of creation, and times are Unix
 * milliseconds. There are few indexes, because each costs about a microsecond per job, and one with a condition costs
 * nearly half of that even for a job without such a value. Values that few jobs have and that never change are found
 * through `tags` (see `pairsOfJob`).
 */
const tables = `
CREATE TABLE facts(name TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE TABLE queues(serial INTEGER PRIMARY KEY, name TEXT NOT NULL,
  s1 INTEGER, s2 INTEGER, s3 INTEGER, s4 INTEGER, s5 INTEGER, s6 INTEGER, s7 INTEGER, s8 INTEGER);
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
  worker TEXT,
  unique_key TEXT,
  parent TEXT,
  chain TEXT,
  chain_step INTEGER,
  batch TEXT,
  agent TEXT,
  flow TEXT,
  tags TEXT,
  cause TEXT,
  errors TEXT,
  hold TEXT,
  cost REAL,
  payload TEXT NOT NULL
);
CREATE TABLE blocks(low INTEGER PRIMARY KEY, high INTEGER NOT NULL, jobs INTEGER NOT NULL, gone INTEGER NOT NULL, chars INTEGER NOT NULL);
CREATE TABLE pieces(low INTEGER PRIMARY KEY, text BLOB NOT NULL);
CREATE TABLE grams(low INTEGER PRIMARY KEY, bits BLOB NOT NULL);
CREATE TABLE tags(pair TEXT NOT NULL, seq INTEGER NOT NULL, PRIMARY KEY(pair, seq)) WITHOUT ROWID;
CREATE VIRTUAL TABLE words USING fts5(payload, tags, content='', contentless_delete=1, detail=none);
`;

/** States that have an index over all queues: held, retrying, dead, cancelled, scheduled. */
export const indexedStates: ReadonlySet<number> = new Set([3, 5, 6, 7, 8]);

/**
 * Returns the condition of the index of states, with one bit per state. For `state IN (…)` SQLite would build a tree of
 * the five numbers for every row that it writes, which is a third of a job's cost. A search must use exactly the same
 * text for SQLite to use the index.
 */
export const indexedStateCondition = (column: string): string =>
  `(${[...indexedStates].reduce((bits, state) => bits | (1 << state), 0)} >> ${column}) & 1`;

const indexes = `
CREATE INDEX jobs_queue ON jobs(queue, state);
CREATE INDEX jobs_state ON jobs(state) WHERE ${indexedStateCondition("state")};
CREATE INDEX jobs_worker ON jobs(worker) WHERE worker IS NOT NULL;
CREATE INDEX jobs_cause ON jobs(cause) WHERE cause IS NOT NULL;
`;

/** Configures a connection without syncs. That is safe because the file is only reused after a clean stop. */
export function settings(db: Db): void {
  db.pragma("journal_mode = WAL");
  db.pragma("synchronous = OFF");
  // This is 16 MiB. A larger cache is not faster, because jobs are written in the order of their rows.
  db.pragma("cache_size = -16384");
  db.pragma("temp_store = MEMORY");
  db.pragma("wal_autocheckpoint = 16000"); // At 64 MiB, index pages are written to the file once for many changes.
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
