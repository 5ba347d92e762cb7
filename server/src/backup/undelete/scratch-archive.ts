// A temporary store for finished jobs, used while a backup is replayed to recover deleted jobs. Unlike the server's own
// archive of finished jobs, it can list its records synchronously. That is needed to copy a deleted queue's jobs while
// the log entry that deletes them is being applied.

import type { ArchivePlace } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { decodeUtf8 } from "@corvo/protocol";
import { type ArchivedRecord, archiveSegmentBytesMax } from "@corvo/storage";
import type { Database, Statement } from "better-sqlite3";

type Row = Pick<ArchivedRecord, "seq" | "bytes"> & { key: number };

const keyOf = ({ segment, offset }: ArchivePlace): number => segment * archiveSegmentBytesMax + offset;

function recordOf({ key, seq, bytes }: Row): ArchivedRecord {
  const place = { segment: Math.floor(key / archiveSegmentBytesMax), offset: key % archiveSegmentBytesMax };
  return { seq, bytes, place, isValue: false };
}

/**
 * Stores finished jobs and their large fields, such as payloads, in a temporary SQLite table. Each row is keyed by its
 * position in the server's archive of finished jobs.
 */
export class ScratchArchive {
  private readonly job = new ArchivedJobReader();
  private readonly insert: Statement;
  private readonly select: Statement<[number], Row>;

  /**
   * Creates an empty `archive` table, replacing any previous table. A row holds either a finished job or a large field
   * that is stored separately, such as a payload. `queue` is null in rows of the second kind. The index is created only
   * when it is first needed.
   */
  constructor(private readonly db: Database) {
    db.exec("DROP TABLE IF EXISTS archive; CREATE TABLE archive(key INTEGER PRIMARY KEY, seq, queue, bytes)");
    this.insert = db.prepare("INSERT INTO archive VALUES(?, ?, ?, ?)");
    this.select = db.prepare("SELECT bytes FROM archive WHERE key = ?");
  }

  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue = false): void {
    const job = isValue ? undefined : this.job.read(bytes);
    this.insert.run(keyOf(place), seq, job ? decodeUtf8(bytes.subarray(job.queueStart, job.queueEnd)) : null, bytes);
  }

  drop(segments: readonly number[]): void {
    const remove = this.db.prepare("DELETE FROM archive WHERE key >= ? AND key < ?");
    for (const segment of segments)
      remove.run(keyOf({ segment, offset: 0 }), keyOf({ segment: segment + 1, offset: 0 }));
  }

  readValue(place: ArchivePlace): Uint8Array | undefined {
    return this.select.get(keyOf(place))?.bytes;
  }

  /**
   * Yields the archived records of one queue, given by its full name with the namespace. A separate query runs for each
   * record, so that the caller can write to the database between records.
   */
  *recordsOf(queue: string): Iterable<ArchivedRecord> {
    this.db.exec("CREATE INDEX IF NOT EXISTS archive_queue ON archive(queue)");
    const next = this.db.prepare<unknown[], Row>("SELECT * FROM archive WHERE queue = ? AND key > ? ORDER BY key");
    for (let row = next.get(queue, 0); row !== undefined; row = next.get(queue, row.key)) yield recordOf(row);
  }
}
