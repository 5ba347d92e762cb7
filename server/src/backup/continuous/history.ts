// The objects that make up one shard's history within a timeline. Their names say enough to plan a restore from a listing.
//
//   TIMELINE/shard-N/bases/INDEX-TIME-PARTS-DAMAGED-ID   The manifest of a base, which is written after its parts.
//   TIMELINE/shard-N/parts/ID-NUMBER                     A piece of a base, which has the format of a backup file.
//   TIMELINE/shard-N/log/LAST-FIRST-TIME-RANDOM          Consecutive committed log entries.
//   status/TIMELINE-shard-N                              How far the history reaches. It is rewritten regularly.
//
// A log object's name starts with its last index, so a listing can begin at the first object that contains a given entry.
// Its random end keeps two servers from overwriting each other's entries. A digest would let outsiders test guesses of the content.

import { hash, randomBytes } from "node:crypto";
import { corvoVersion } from "@corvo/protocol/formats";
import type { TermSpan } from "@corvo/raft";
import type { LoggedEntry } from "@corvo/storage";
import type { Bucket } from "./bucket.js";

/** Says that the shard had applied the log up to `index` at `timeMs`, in Unix milliseconds. */
export interface Moment {
  index: number;
  timeMs: number;
}

/** A full backup of one shard, from which a restore replays the log. */
export interface Base extends Moment {
  /** The ID consists of the time at which the upload began, a dot, and random digits. */
  id: string;
  parts: number;
  /** The number of archive ranges that were damaged on the server's disk, and that the base therefore lacks. */
  damaged: number;
}

/**
 * An object with consecutive log entries. `index` and `timeMs` describe its last entry, and `timeMs` is 0 if no entry
 * has a time.
 */
export interface LogObject extends Moment {
  path: string;
  first: number;
  bytes: number;
}

export interface LogContent {
  entries: LoggedEntry[];
  /** The version of Corvo that uploaded the entries. `putLog` sets it. */
  writtenBy?: string;
  /** The digest of the entry that precedes these entries, if it was known. */
  previous?: string;
  /** Identifies the log up to the last entry, even to a node that has deleted these entries. */
  span?: TermSpan;
  /** The engine's hash after the last entry, if it was known. */
  stateHash?: { low: number; high: number };
}

/**
 * Says how far a shard's history reaches. `index` and `timeMs` are the latest moment that can be restored, and `index`
 * is 0 before the first base.
 */
export interface Status extends Moment {
  writtenMs: number;
  /** Identifies the uploaded log, as in `LogContent`, whose objects retention may have deleted. */
  span?: TermSpan;
  /** Whether a single server has shut down after uploading everything. */
  isStopped: boolean;
  /** The newest base, and the size of the log since then. */
  base?: Base;
  logBytes: number;
}

/** A span of time, including both ends, in which every moment can be restored. */
export interface Period {
  fromMs: number;
  toMs: number;
}

export const sortable = (index: number): string => String(index).padStart(16, "0");

export const digestOf = ({ term, type, data }: LoggedEntry): string => `${term}-${type}-${hash("sha256", data)}`;

/** A log object has a line of JSON, and then for each entry its term (8 bytes), type (4), length (4) and data. */
export const entryHeadBytes = 16;

/** Names, lists and writes the objects of one shard within one timeline. */
export class ShardHistory {
  readonly folder: string;
  readonly statusPath: string;

  constructor(
    readonly bucket: Bucket,
    timelineName: string,
    shard: number,
  ) {
    this.folder = `${timelineName}/shard-${shard}`;
    this.statusPath = `status/${timelineName}-shard-${shard}`;
  }

  status(): Promise<Status> {
    return this.bucket.getJson(this.statusPath);
  }

  manifestPath({ index, timeMs, parts, damaged, id }: Base): string {
    return `${this.folder}/bases/${sortable(index)}-${timeMs}-${parts}-${damaged}-${id}`;
  }

  partPath(id: string, part: number): string {
    return `${this.folder}/parts/${id}-${part}`;
  }

  partPaths({ id, parts }: Base): string[] {
    return Array.from({ length: parts }, (_, part) => this.partPath(id, part));
  }

  /** Lists the bases that have a manifest, oldest first. */
  async bases(): Promise<Base[]> {
    return (await this.bucket.list(`${this.folder}/bases`)).flatMap(({ name }) => {
      const match = /^(\d{16})-(\d+)-(\d{1,7})-(\d+)-(\d+\.\w+)$/.exec(name);
      if (match === null) return [];
      const [index, timeMs, parts, damaged] = match.slice(1).map(Number);
      return { index, timeMs, parts, damaged, id: match[5] };
    });
  }

  /** Lists the log objects that end at or after `from`, ordered by their first entries. They can overlap. */
  async log(from = 0): Promise<LogObject[]> {
    const listed = await this.bucket.list(`${this.folder}/log`, { after: sortable(from) });
    const objects = listed.flatMap(({ name, bytes }) => {
      if (!/^\d{16}-\d+-\d+-\w+$/.test(name)) return [];
      const [index, first, timeMs] = name.split("-").map(Number);
      return { path: `${this.folder}/log/${name}`, first, index, timeMs, bytes };
    });
    return objects.sort((a, b) => a.first - b.first);
  }

  async putLog({ entries, ...header }: LogContent, timeMs: number): Promise<void> {
    const line = `${JSON.stringify({ writtenBy: corvoVersion, ...header })}\n`;
    const bytes = Buffer.allocUnsafeSlow(
      entries.reduce((sum, { data }) => sum + entryHeadBytes + data.length, line.length),
    );
    let at = bytes.write(line);
    for (const { term, type, data } of entries) {
      at = bytes.writeDoubleLE(term, at);
      at = bytes.writeUInt32LE(type, at);
      at = bytes.writeUInt32LE(data.length, at);
      bytes.set(data, at);
      at += data.length;
    }
    const name = `${sortable(entries.at(-1)!.index)}-${entries[0].index}-${timeMs}-${randomBytes(8).toString("hex")}`;
    await this.bucket.putLarge(`${this.folder}/log/${name}`, bytes);
  }

  /** Returns the periods that can be restored, oldest first. It trusts the names, and downloads nothing. */
  async periods(status: Status | undefined): Promise<Period[]> {
    const [bases, log] = [await this.bases(), await this.log()];
    const periods: Period[] = [];
    let reached = -1;
    for (const base of bases) {
      if (base.index <= reached) continue;
      const end = endOfLog(base, log);
      reached = end.index;
      const known = [...bases, ...(status ? [status] : [])].filter(({ index }) => index <= end.index);
      periods.push({ fromMs: base.timeMs, toMs: known.reduce((ms, { timeMs }) => Math.max(ms, timeMs), end.timeMs) });
    }
    return periods;
  }
}

/** Follows the log from a moment up to its first gap. */
export function endOfLog({ index, timeMs }: Moment, log: readonly LogObject[]): Moment {
  const end = { index, timeMs };
  for (const object of log) {
    if (object.first > end.index + 1) break;
    if (object.index <= end.index) continue;
    end.index = object.index;
    end.timeMs = Math.max(end.timeMs, object.timeMs);
  }
  return end;
}

/**
 * Reports whether an entry has commands, and thus a time. Membership changes and a new leader's empty entry have
 * neither.
 */
export const hasCommands = ({ type, data }: LoggedEntry): boolean => type === 0 && data.length > 0;

export function decodeLog({ first }: LogObject, bytes: Buffer): LogContent {
  const start = bytes.indexOf("\n") + 1;
  const entries: LoggedEntry[] = [];
  for (let at = start; at < bytes.length; ) {
    const end = at + entryHeadBytes + bytes.readUInt32LE(at + 12);
    const data = bytes.subarray(at + entryHeadBytes, end);
    entries.push({
      index: first + entries.length,
      term: bytes.readDoubleLE(at),
      type: bytes.readUInt32LE(at + 8),
      data,
    });
    at = end;
  }
  return { ...JSON.parse(bytes.toString("utf8", 0, start)), entries };
}
