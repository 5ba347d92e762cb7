// Restores one shard from a base and the log after it. If an object is missing or damaged, it tries the other bases.
import { appendFile, mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { BackupContent } from "@corvo/replica";
import { BackupDamaged, type BackupFile, lockFile, nodeDisk } from "@corvo/storage";
import { isoTime } from "../../util/times.js";
import { ObjectDamaged } from "./errors.js";
import { type Base, endOfLog, type LogObject, type ShardHistory, type Status } from "./history.js";
import { download, missingLog, Replay } from "./replay.js";

export interface ShardRestoreOptions<Result> {
  history: ShardHistory;
  /** The shard's data directory, which is emptied before each attempt. */
  directory: string;
  /** The moment to restore in Unix milliseconds, or Infinity for the latest one. */
  atMs: number;
  /** The highest log index at which the replay may start. By default, it starts as late as it can. */
  baseIndexMax?: number;
  /** Writes the data directory. */
  write(base: BackupFile, replay: BackupContent["replay"]): Promise<Result>;
  /** Receives the share of the download that has been processed, from 0 to 1. */
  onProgress(share: number): void;
  onWarning(warning: string): void;
}

const baseFile = "base.tmp";

/** Runs the restore of one shard, and records the damage that it meets and the time that it reaches. */
export class ShardRestore<Result> {
  /** The damaged objects that were met, whether or not the restore could avoid them. */
  readonly damage: ObjectDamaged[] = [];
  /** The time of the restored state. After a failure, it is the latest time that can be restored, or 0 if none is known. */
  timeMs = 0;

  constructor(private readonly options: ShardRestoreOptions<Result>) {}

  async run(): Promise<Result> {
    const { history, atMs, baseIndexMax = Infinity } = this.options;
    // The status is read first, so that it promises nothing that a running server uploads after the listings.
    const status = await history.status().catch((cause) => this.note(cause));
    const bases = await history.bases();
    // A base that only the status knows has lost its manifest, and trying it reports that.
    if (status?.base && status.base.timeMs > (bases.at(-1)?.timeMs ?? 0)) bases.push(status.base);
    const earlier = bases.filter(({ timeMs }) => timeMs <= atMs).reverse();
    const usable = earlier.filter(({ index }) => index <= baseIndexMax);
    const needed = Math.max(earlier[0]?.index ?? 0, status && status.timeMs <= atMs ? status.index : 0);
    let failure: ObjectDamaged | undefined;
    let brokenIndex = 0;
    // Bases with the least damage are tried first. The log still has the records that the server's disk damaged later,
    // so an older base can give a more complete result.
    for (const base of usable.toSorted((a, b) => a.damaged - b.damaged)) {
      if (base.index < brokenIndex) continue;
      const log = await history.log(base.index + 1);
      const gap = this.gapAfter(base, log, needed, status);
      if (gap !== undefined) {
        brokenIndex = endOfLog(base, log).index + 1;
        if (base === usable[0]) failure = gap;
        continue;
      }
      const { objects, indexMin } = this.objectsUntilTarget(base, log);
      const replay = new Replay(history, base, objects, atMs, indexMin);
      try {
        const restored = await this.restoreFrom(base, objects, replay);
        this.damage.push(...replay.damage);
        this.timeMs = Math.min(atMs, Math.max(endOfLog(base, log).timeMs, status?.timeMs ?? 0));
        return restored;
      } catch (cause) {
        this.note(
          cause instanceof BackupDamaged
            ? new ObjectDamaged(history.manifestPath(base), `is invalid. ${cause.message}`)
            : cause,
        );
        if (base === usable[0]) failure = this.damage.at(-1);
        const last = replay.hasStarted ? replay.reached.findLast(({ timeMs }) => timeMs > 0) : undefined;
        if (last === undefined) continue;
        this.timeMs = Math.max(this.timeMs, last.timeMs);
        // Older bases are skipped, because their replay would need the same damaged object.
        brokenIndex = last.index + 1;
      }
    }
    throw failure ?? this.damage.at(-1) ?? new ObjectDamaged(`${history.folder}/bases/*`, "is missing");
  }

  private note(cause: unknown): undefined {
    if (!(cause instanceof ObjectDamaged)) throw cause;
    this.damage.push(cause);
  }

  /** Returns the error if the log after a base breaks off before the target. `needed` is an index that it must reach. */
  private gapAfter(base: Base, log: readonly LogObject[], needed: number, status?: Status): ObjectDamaged | undefined {
    const { history, atMs } = this.options;
    const end = endOfLog(base, log);
    if (end.index === status?.index) end.timeMs = Math.max(end.timeMs, status.timeMs);
    const next = log.find(({ index }) => index > end.index);
    const last = next ? next.first - 1 : Math.max(needed, status?.index ?? 0);
    if (end.index >= needed && (end.timeMs >= atMs || last <= end.index)) return undefined;
    this.timeMs = Math.max(this.timeMs, end.timeMs);
    return missingLog(history, end.index + 1, last);
  }

  private objectsUntilTarget(base: Base, log: readonly LogObject[]): { objects: LogObject[]; indexMin: number } {
    const { atMs, onWarning } = this.options;
    const end = endOfLog(base, log);
    const moments = [base, ...log].filter(({ index }) => index <= end.index);
    // An object that ends exactly at the target can be followed by more entries of that millisecond.
    const enough = moments.find(({ timeMs }) => timeMs >= atMs) ?? end;
    const last = moments.find(({ timeMs }) => timeMs > atMs) ?? end;
    if (log.some(({ first, timeMs }) => first > last.index && timeMs > 0 && timeMs < atMs))
      onWarning(
        `the server's clock was set back, so ${isoTime(atMs)} occurred twice; the first occurrence was restored`,
      );
    return { objects: log.filter(({ first }) => first <= last.index), indexMin: enough.index };
  }

  private async restoreFrom(base: Base, objects: readonly LogObject[], replay: Replay): Promise<Result> {
    const { history, directory, write, onProgress } = this.options;
    await history.bucket.get(history.manifestPath(base));
    const listed = await history.bucket.list(`${history.folder}/parts`, { after: base.id, before: `${base.id}.` });
    const sizes = new Map(listed.map(({ name, bytes }) => [`${history.folder}/parts/${name}`, bytes]));
    const parts = history.partPaths(base).map((path) => ({ path, bytes: sizes.get(path) ?? 0 }));
    const total = [...parts, ...objects].reduce((sum, { bytes }) => sum + bytes, 0);
    let done = 0;
    const advance = (bytes: number): void => onProgress((done += bytes) / total);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    for (const name of await readdir(directory))
      if (name !== lockFile) await rm(join(directory, name), { recursive: true });
    // A base is read several times, so it is saved to disk first.
    for await (const [part, content] of download(history, parts)) {
      if (content instanceof ObjectDamaged) throw content;
      await appendFile(join(directory, baseFile), content, { mode: 0o600 });
      advance(part.bytes);
    }
    const file = await nodeDisk(directory).open(baseFile, "read");
    try {
      return await write(file, (engine, flush) => replay.run(engine, (bytes) => flush().then(() => advance(bytes))));
    } finally {
      await file.close();
      await rm(join(directory, baseFile));
    }
  }
}
