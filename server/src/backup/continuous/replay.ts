// Replays a shard's uploaded Raft log on top of a full backup, and checks that the log has no gaps or conflicting
// entries.

import { type Engine, InvariantBroken } from "@corvo/engine";
import { EntryReader } from "@corvo/protocol";
import { attributeVersion } from "@corvo/protocol/formats";
import type { LoggedEntry } from "@corvo/storage";
import { serverBuild } from "../../util/version.js";
import { ObjectDamaged } from "./errors.js";
import {
  decodeLog,
  digestOf,
  hasCommands,
  type LogContent,
  type LogObject,
  type Moment,
  type ShardHistory,
  sortable,
} from "./history.js";

const downloadsMax = 16;
const downloadBytesMax = 48 * 1024 * 1024;

/**
 * Downloads the objects, and yields each in order with its content or with an `ObjectDamaged` error. Later objects are
 * prefetched in the background.
 */
export async function* download<T extends { path: string; bytes: number }>(
  { bucket }: ShardHistory,
  objects: readonly T[],
): AsyncGenerator<[T, Buffer | ObjectDamaged]> {
  const running: Promise<() => Promise<Buffer>>[] = [];
  let [next, bytes] = [0, 0];
  for (const object of objects) {
    for (; next < objects.length && running.length < downloadsMax && bytes < downloadBytesMax; next++) {
      bytes += objects[next].bytes;
      running.push(bucket.prefetch(objects[next].path));
      // This prevents an unhandled rejection. The error is handled later, when the download is awaited.
      running.at(-1)!.catch(() => {});
    }
    bytes -= object.bytes;
    const content = running.shift()!.then((open) => open());
    yield [object, await content.catch((cause) => (cause instanceof ObjectDamaged ? cause : Promise.reject(cause)))];
  }
}

export function missingLog({ folder }: ShardHistory, first: number, last: number): ObjectDamaged {
  return new ObjectDamaged(
    `${folder}/log/${sortable(last)}-*`,
    `is missing, so the log lacks entries ${first} to ${last}`,
  );
}

/** Replays the log objects that follow a base backup, up to a target time. */
export class Replay {
  /**
   * The points in the Raft log that have been replayed so far, starting with the full backup that the replay began
   * from. If the replay fails, the last of these points can still be restored.
   */
  reached: Moment[];
  hasStarted = false;
  /**
   * The errors for the damaged objects that the replay skipped. A damaged object is harmless if other objects contain
   * the same log entries.
   */
  readonly damage: ObjectDamaged[] = [];
  /**
   * The digests of replayed log entries, keyed by log index. They are used to detect backup files that contradict each
   * other. A digest is kept only as long as a later file may need to be compared with it.
   */
  private readonly known = new Map<number, { digest: string; path: string }>();
  /** The build that uploaded some of the replayed entries, if that is not this build. */
  private otherBuild: string | undefined;
  private readonly reader = new EntryReader();

  constructor(
    private readonly history: ShardHistory,
    base: Moment,
    /**
     * The uploaded pieces of the Raft log to apply, sorted by their first log index. There must be no gaps between
     * them.
     */
    private readonly objects: readonly LogObject[],
    /** The target time in Unix milliseconds. The replay stops before the first log entry that is later than this. */
    private readonly atMs: number,
    /**
     * The log index that the replay must reach to restore the state at the target time. Damage to backup objects after
     * that index does not fail the restore.
     */
    private readonly indexMin: number,
    /** The entries up to this log index come before the target, whatever time they show. */
    private readonly beforeIndex: number,
  ) {
    this.reached = [base];
  }

  /**
   * Applies the uploaded pieces of the Raft log to the state machine, and awaits `afterObject` after each piece. Throws
   * `ObjectDamaged` or `OtherVersion`.
   */
  async run(engine: Engine, afterObject: (bytes: number) => Promise<void>): Promise<void> {
    this.hasStarted = true;
    let count = 0;
    for await (const [object, bytes] of download(this.history, this.objects)) {
      const nextFirst = this.objects[++count]?.first ?? Infinity;
      if (object.first > engine.appliedIndex + 1) break;
      if (bytes instanceof ObjectDamaged) {
        this.damage.push(bytes);
        continue;
      }
      const content = decodeLog(object, bytes);
      const firstTimed = content.entries.find(hasCommands);
      if (object.first > this.indexMin && firstTimed && this.isTooLate(firstTimed)) return;
      this.compare(object, content, nextFirst);
      if (content.build !== serverBuild()) this.otherBuild = content.build;
      for (const entry of content.entries)
        if (entry.index > engine.appliedIndex && !this.apply(engine, entry, object, content)) return;
      if (object.index === engine.appliedIndex) {
        const { low, high } = content.stateHash ?? engine.stateHash;
        if (low !== engine.stateHash.low || high !== engine.stateHash.high)
          throw this.diverged(object.path, "leads to a different state than the server had");
        this.reached.push(object);
      }
      await afterObject(object.bytes);
    }
    if (engine.appliedIndex < this.indexMin) throw this.damage.at(-1);
  }

  /** Returns the error for intact entries that do not have the effect which they had on the server. */
  private diverged(path: string, what: string): ObjectDamaged {
    if (this.otherBuild === undefined) return new ObjectDamaged(path, what);
    return new ObjectDamaged(
      path,
      `is intact, but Corvo ${this.otherBuild} wrote this part of the backup, and in Corvo ${serverBuild()} it ${what}`,
      `use Corvo ${this.otherBuild} to restore this moment`,
    );
  }

  private isTooLate({ index, data }: LoggedEntry): boolean {
    return this.atMs !== Infinity && index > this.beforeIndex && this.reader.read(data).logTimeMs > this.atMs;
  }

  /** Applies an entry. Returns false without applying it if the entry is later than the target time. */
  private apply(engine: Engine, entry: LoggedEntry, { path }: LogObject, { writtenBy }: LogContent): boolean {
    try {
      if (!hasCommands(entry)) engine.skip(entry.index, entry.term);
      else if (this.isTooLate(entry)) return false;
      else engine.apply(entry.data, entry.index, entry.term);
      return true;
    } catch (cause) {
      if (!(cause instanceof InvariantBroken)) throw attributeVersion(cause, "the backup", writtenBy);
      throw this.diverged(path, `cannot be replayed: ${cause.message}`);
    }
  }

  /**
   * Throws `ObjectDamaged` if a log file from the backup contradicts the files that were already replayed. Entries that
   * appear in several files must be identical. Each file also records the digest of the entry just before it, and that
   * digest must match too.
   */
  private compare({ path, first }: LogObject, { entries, previous }: LogContent, nextFirst: number): void {
    const check = (index: number, digest: string): void => {
      const other = this.known.get(index) ?? { digest, path };
      this.known.set(index, other);
      if (other.digest === digest) return;
      this.reached = this.reached.filter((moment) => moment.index < index);
      throw new ObjectDamaged(
        path,
        `and ${other.path} disagree about log entry ${index}, so two servers have run on copies of one data directory`,
        "stop one of them and restore a time after the other's next base",
      );
    };
    if (previous !== undefined) check(first - 1, previous);
    for (const entry of entries)
      if (entry.index >= nextFirst - 1 || this.known.has(entry.index)) check(entry.index, digestOf(entry));
    for (const index of this.known.keys()) if (index < nextFirst - 1) this.known.delete(index);
  }
}
