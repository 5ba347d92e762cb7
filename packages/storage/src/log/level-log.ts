// Implements `LogStore` with LevelDB, for `--raft-store level`.

import type { ClassicLevel } from "classic-level";
import { errorCode } from "../disk/disk.js";
import type { DiskPressure, SpaceReserve } from "../disk/space.js";
import { isLevelDiskFull } from "./foreign-errors.js";
import { type Append, GroupCommit } from "./group-commit.js";
import { describeLoss, HardStateFile, hardStatePath, logEndOf, readSlots, whyUnusable } from "./hard-state.js";
import {
  decodeEntry,
  decodeMeta,
  emptyMeta,
  encodeEntry,
  entryHeadBytes,
  entryKey,
  indexOf,
  levelSeed,
  type Meta,
  markOf,
  metaKey,
  metaPut,
  type Operation,
} from "./level-records.js";
import {
  type HardState,
  LogCounters,
  LogDamaged,
  LogEndLost,
  type LogFound,
  type LoggedEntry,
  type LogStore,
} from "./log-store.js";
import { logSegmentBytesDefault, type SegmentLogOptions } from "./segment-log.js";

/** The options are those of the segment log, but `segmentBytes` only sets how much free space counts as a reserve. */
export interface LevelLogOptions extends SegmentLogOptions {
  /** The absolute path of LevelDB's directory. */
  levelPath?: string;
}

type Database = ClassicLevel<Buffer, Buffer>;

const name = "log-level";
const readBytes = 512 * 1024;
/** The free space is checked again after this many appended bytes. */
const spaceCheckBytes = 8 * 1024 * 1024;

/**
 * The log in LevelDB: one synced batch per group commit. LevelDB's own checksums are not sufficient (single flipped
 * bits silently lost or altered values), so every value has one, and all values are read at start. LevelDB silently drops a
 * damaged end of its own log together with the meta record. Only the sync mark in `hard-state` reveals that.
 */
export class LevelLog implements LogStore, SpaceReserve {
  readonly counters = new LogCounters();
  readonly #commits: GroupCommit;
  readonly #durable: boolean;
  readonly #seed: number;
  #meta: Meta;
  #accepted: number;
  /** The sizes of the entries from `firstIndex` on. */
  #lengths: number[];
  #bytes: number;
  #pressure: DiskPressure = "none";
  #uncheckedBytes = 0;
  /** The last index at each call of `roll` whose entries have not been erased yet, in ascending order. */
  #rolledAfter: number[] = [];

  constructor(
    private readonly options: LevelLogOptions,
    private readonly database: Database,
    private readonly hardStateFile: HardStateFile,
    readonly found: LogFound,
    meta: Meta,
    lengths: number[],
  ) {
    this.#durable = options.durable ?? true;
    this.#seed = levelSeed(options.identity);
    this.#meta = meta;
    this.#accepted = meta.lastIndex;
    this.#lengths = lengths;
    this.#bytes = lengths.reduce((sum, length) => sum + length, 0);
    this.#commits = new GroupCommit((appends) => this.#commit(appends), options.onFailure);
    hardStateFile.onFailure = (error) => this.#commits.fail(error);
    void this.refill();
  }

  get firstIndex(): number {
    return this.#meta.firstIndex;
  }

  get lastIndex(): number {
    return this.#accepted;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get pressure(): DiskPressure {
    return this.#pressure;
  }

  /** See `SegmentLog.roomBytes`. */
  get roomBytes(): number {
    return this.#pressure === "exhausted" ? 0 : Number.POSITIVE_INFINITY;
  }

  /** LevelDB has no reserve, so the free space on the disk is used instead. */
  async refill(): Promise<void> {
    // If the free space is unknown, the disk does not count as full.
    const freeBytes = await this.options.disk.freeBytes().catch(() => Number.POSITIVE_INFINITY);
    const reserveBytes = 2 * (this.options.segmentBytes ?? logSegmentBytesDefault);
    this.#pressure = freeBytes >= reserveBytes ? "none" : freeBytes >= reserveBytes / 16 ? "reserve" : "exhausted";
  }

  append(batch: { entries: readonly LoggedEntry[]; hardState?: HardState }): Promise<void> {
    const { entries } = batch;
    if (this.#commits.failure !== undefined) return Promise.reject(this.#commits.failure);
    if (entries.length > 0) {
      const first = entries[0].index;
      if (first > this.#accepted + 1 || first < this.firstIndex) {
        throw new Error(
          `cannot append entry ${first} to the Raft log, which holds entries ${this.firstIndex} to ${this.#accepted}`,
        );
      }
      for (let at = 1; at < entries.length; at++)
        if (entries[at].index !== first + at) throw new Error("the entries of a batch must have consecutive indexes");
      this.#accepted = first + entries.length - 1;
    }
    this.counters.appends++;
    return this.#commits.add({ entries, hardState: batch.hardState });
  }

  async *read(from: number, to: number): AsyncIterable<LoggedEntry[]> {
    if (from < this.firstIndex || to > this.#accepted)
      throw new RangeError(
        `cannot read entries ${from} to ${to} from the Raft log, which holds entries ${this.firstIndex} to ${this.#accepted}`,
      );
    // Running appends can also replace existing entries.
    if (!this.#commits.idle) await this.#commits.alone(async () => {});
    let slice: LoggedEntry[] = [];
    let bytes = 0;
    let next = from;
    for await (const [key, value] of this.database.iterator({ gte: entryKey(from), lte: entryKey(to) })) {
      const index = indexOf(key);
      const entry = decodeEntry(index, value, this.#seed);
      if (typeof entry === "string" || index !== next)
        throw new LogDamaged(name, next, typeof entry === "string" ? entry : `entry ${next} is missing`);
      next++;
      slice.push(entry);
      bytes += value.length;
      if (bytes < readBytes) continue;
      yield slice;
      slice = [];
      bytes = 0;
    }
    if (next <= to) throw new LogDamaged(name, next, `entry ${next} is missing`);
    if (slice.length > 0) yield slice;
  }

  async dropThrough(index: number): Promise<void> {
    await this.#commits.alone(async () => {
      const firstIndex = Math.min(index, this.#meta.lastIndex) + 1;
      if (firstIndex <= this.#meta.firstIndex) return;
      for (const length of this.#lengths.splice(0, firstIndex - this.#meta.firstIndex)) this.#bytes -= length;
      await this.#putMeta({ ...this.#meta, firstIndex }, []);
      await this.database.clear({ gte: entryKey(0), lt: entryKey(firstIndex) });
    });
    // LevelDB keeps deleted values in its files until it compacts them. Appends continue meanwhile.
    const rolledAfter = this.#rolledAfter.filter((last) => last <= index);
    if (rolledAfter.length === 0) return;
    this.#rolledAfter = this.#rolledAfter.slice(rolledAfter.length);
    await this.database.compactRange(entryKey(0), entryKey(this.#meta.firstIndex));
  }

  async roll(): Promise<void> {
    await this.#commits.alone(async () => {});
    if (this.#pressure !== "none") return;
    const { lastIndex } = this.#meta;
    this.#rolledAfter = [...this.#rolledAfter.filter((last) => last < lastIndex), lastIndex];
    // This moves the entries from LevelDB's memory into a table. A table that had both an entry and its deletion could
    // be left out of the next compaction.
    await this.database.compactRange(entryKey(0), entryKey(0));
  }

  resetTo(index: number, term: number): Promise<void> {
    this.#accepted = index;
    return this.#commits.alone(async () => {
      const deletes = range(index + 1, this.#meta.lastIndex).map((at) => ({ type: "del" as const, key: entryKey(at) }));
      await this.#putMeta({ ...this.#meta, firstIndex: index + 1, lastIndex: index, lastTerm: term }, deletes);
      await this.database.clear({ gte: entryKey(0), lte: entryKey(index) });
      this.#lengths = [];
      this.#bytes = 0;
    });
  }

  async close(): Promise<void> {
    try {
      await this.#commits.alone(async () => {
        await this.database.batch([metaPut({ ...this.#meta, sealed: true }, this.#seed)], { sync: true });
        await this.hardStateFile.flush();
      });
    } finally {
      this.#commits.close();
      await this.hardStateFile.close();
      await this.database.close();
    }
  }

  async #commit(appends: readonly Append[]): Promise<void> {
    const before = this.#meta.hardState ?? { term: 0, vote: 0, commit: 0 };
    const meta = { ...this.#meta };
    const operations: Operation[] = [];
    let bytes = 0;
    for (const { entries, hardState } of appends) {
      if (hardState !== undefined) meta.hardState = hardState;
      if (entries.length === 0) continue;
      for (const entry of entries) {
        const value = encodeEntry(entry, this.#seed);
        operations.push({ type: "put", key: entryKey(entry.index), value });
        bytes += value.length;
      }
      const last = entries[entries.length - 1];
      for (const index of range(last.index + 1, meta.lastIndex)) operations.push({ type: "del", key: entryKey(index) });
      const keep = entries[0].index - meta.firstIndex;
      for (const length of this.#lengths.splice(keep)) this.#bytes -= length;
      for (const entry of entries) this.#lengths.push(entryHeadBytes + entry.data.length);
      meta.lastIndex = last.index;
      meta.lastTerm = last.term;
      this.counters.entries += entries.length;
    }
    this.#bytes += bytes;
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes > spaceCheckBytes) {
      this.#uncheckedBytes = 0;
      void this.refill();
    }
    this.options.failpoint?.("log.beforeWrite");
    const began = this.options.monotonicMs?.() ?? 0;
    await this.#putMeta(meta, operations);
    if (this.#durable) this.counters.synced((this.options.monotonicMs?.() ?? 0) - began);
    this.counters.batches++;
    this.counters.bytes += bytes;
    const now = meta.hardState ?? before;
    if (this.#durable && (now.term !== before.term || now.vote !== before.vote)) {
      this.options.failpoint?.("hardState.between");
      await this.hardStateFile.saveVote(now.term, now.vote);
    }
    this.options.failpoint?.("log.afterSync");
  }

  async #putMeta(changed: Meta, operations: Operation[]): Promise<void> {
    const meta = { ...changed, writes: this.#meta.writes + 1 };
    await this.database.batch([...operations, metaPut(meta, this.#seed)], { sync: this.#durable });
    this.#meta = meta;
    if (this.#durable) this.hardStateFile.logSynced(markOf(meta));
  }
}

/** Creates an empty log. */
export async function createLevelLog(options: LevelLogOptions): Promise<void> {
  await options.disk.makeDirectory(name);
  await options.disk.syncDirectory("");
  const database = await openDatabase(options, true);
  await database.clear();
  await database.batch([metaPut(emptyMeta, levelSeed(options.identity))], { sync: true });
  await database.close();
  await HardStateFile.create(options);
}

/** Opens a log and checks every value. Throws `LogDamaged` if the entries do not match the meta record. */
export async function openLevelLog(options: LevelLogOptions): Promise<LevelLog> {
  const database = await openDatabase(options, false);
  try {
    const seed = levelSeed(options.identity);
    const { meta, lengths, problem } = await checkDatabase(database, seed);
    if (problem !== undefined) throw new LogDamaged(name, problem.index, problem.what);
    const { firstIndex, lastIndex, lastTerm, hardState, sealed } = meta;
    const end = logEndOf(hardState, markOf(meta));
    const slots = await readSlots(options.disk, options.identity);
    const why = whyUnusable(slots) ?? describeLoss(slots?.best, end);
    const lost = why === undefined ? undefined : new LogEndLost(slots?.best ? name : hardStatePath, 0, why);
    if (lost !== undefined && options.acceptLostEnd !== true) throw lost;
    if (sealed) await database.batch([metaPut({ ...meta, sealed: false }, seed)], { sync: true });
    await database.clear({ gte: entryKey(0), lt: entryKey(firstIndex) }); // An interrupted drop may have left these.
    const hardStateFile = await HardStateFile.open(options, slots, end);
    return new LevelLog(
      options,
      database,
      hardStateFile,
      { firstIndex, lastIndex, lastTerm, hardState, sealed, ...(lost && { lostEnd: lost.message }) },
      { ...meta, sealed: false },
      lengths,
    );
  } catch (error) {
    await database.close();
    throw error;
  }
}

/** Reads and checks all values, both at startup and for `corvo verify`. */
export function checkDatabase(database: Database, seed: number): ReturnType<typeof checkValues> {
  return checkValues(database, seed).catch((error: Error) => {
    throw errorCode(error) === "LEVEL_CORRUPTION" ? new LogDamaged(name, 0, error.message) : error;
  });
}

async function checkValues(
  database: Database,
  seed: number,
): Promise<{ meta: Meta; lengths: number[]; problem?: { index: number; what: string } }> {
  const bytes = await database.get(metaKey);
  const meta = bytes === undefined ? "the meta record is missing" : decodeMeta(bytes, seed);
  if (typeof meta === "string") return { meta: emptyMeta, lengths: [], problem: { index: 0, what: meta } };
  const lengths: number[] = [];
  let next = meta.firstIndex;
  let lastTerm = meta.lastTerm;
  for await (const [key, value] of database.iterator({ gte: entryKey(meta.firstIndex), lt: Buffer.from("f") })) {
    const index = indexOf(key);
    const entry = decodeEntry(index, value, seed);
    if (index !== next) return { meta, lengths, problem: { index: next, what: `entry ${next} is missing` } };
    if (typeof entry === "string") return { meta, lengths, problem: { index, what: entry } };
    if (index > meta.lastIndex)
      return { meta, lengths, problem: { index, what: `entry ${index} is after the last one, ${meta.lastIndex}` } };
    lengths.push(value.length);
    lastTerm = entry.term;
    next++;
  }
  if (next <= meta.lastIndex) return { meta, lengths, problem: { index: next, what: `entry ${next} is missing` } };
  if (lastTerm !== meta.lastTerm)
    return {
      meta,
      lengths,
      problem: { index: meta.lastIndex, what: "the term of the last entry is wrong" },
    };
  return { meta, lengths };
}

export async function openDatabase(options: { levelPath?: string }, createIfMissing: boolean): Promise<Database> {
  if (options.levelPath === undefined) throw new Error("levelPath is required for a log in LevelDB");
  const level = await import("classic-level");
  const database: Database = new level.ClassicLevel(options.levelPath, {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
    compression: false,
    // LevelDB maps every open table file into memory, and this is the lowest limit that it accepts.
    maxOpenFiles: 74,
  });
  try {
    await database.open({ createIfMissing });
  } catch (error) {
    const { cause } = error as { cause?: unknown };
    const why = `LevelDB cannot open the log: ${cause instanceof Error ? cause.message : error}`;
    // LevelDB writes when it opens. A full disk must not be mistaken for damage, or the node would give up its data.
    if (isLevelDiskFull(cause)) throw Object.assign(new Error(why), { code: "ENOSPC", syscall: "write" });
    throw new LogDamaged(name, 0, why);
  }
  return database;
}

function range(from: number, to: number): number[] {
  return Array.from({ length: Math.max(0, to - from + 1) }, (_, at) => from + at);
}
