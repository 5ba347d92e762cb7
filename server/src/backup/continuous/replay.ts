// Applies a shard's uploaded Raft log to an engine that was loaded from a base backup, and checks that the log has no
// gaps or conflicting entries.

import { type Engine, InvariantBroken } from "@corvo/engine";
import { EntryReader } from "@corvo/protocol";
import { attributeVersion } from "@corvo/protocol/formats";
import type { LoggedEntry } from "@corvo/storage";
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
   * The points in the log that the replay has reached, starting with the base backup. If the replay fails, the last of
   * these points can still be restored.
   */
  reached: Moment[];
  hasStarted = false;
  /**
   * The errors for the damaged objects that the replay skipped. A damaged object is harmless if other objects contain
   * the same log entries.
   */
  readonly damage: ObjectDamaged[] = [];
  /**
   * The digests of log entries, keyed by log index. A digest is kept while a later object may contain the same entry or
   * directly follow it, so that conflicting objects are detected.
   */
  private readonly known = new Map<number, { digest: string; path: string }>();
  private readonly reader = new EntryReader();

  constructor(
    private readonly history: ShardHistory,
    base: Moment,
    /** The log objects to apply, sorted by their first log index. No entry may be missing between them. */
    private readonly objects: readonly LogObject[],
    /** The target time in Unix milliseconds. The replay stops before the first log entry that is later than this. */
    private readonly atMs: number,
    /**
     * The log index that the replay must reach. The state at that index is already correct for the time `atMs`, so a
     * damaged object after that index does not fail the restore.
     */
    private readonly indexMin: number,
  ) {
    this.reached = [base];
  }

  /**
   * Applies the objects to the engine, and awaits `afterObject` after each one. Throws `ObjectDamaged` or
   * `OtherVersion`.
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
      for (const entry of content.entries)
        if (entry.index > engine.appliedIndex && !this.apply(engine, entry, object, content)) return;
      if (object.index === engine.appliedIndex) {
        const { low, high } = content.stateHash ?? engine.stateHash;
        if (low !== engine.stateHash.low || high !== engine.stateHash.high)
          throw new ObjectDamaged(object.path, "leads to a different state than the server had");
        this.reached.push(object);
      }
      await afterObject(object.bytes);
    }
    if (engine.appliedIndex < this.indexMin) throw this.damage.at(-1);
  }

  private isTooLate({ data }: LoggedEntry): boolean {
    return this.atMs !== Infinity && this.reader.read(data).logTimeMs > this.atMs;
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
      throw new ObjectDamaged(path, `cannot be replayed: ${cause.message}`);
    }
  }

  /**
   * Checks a log object against the objects that were already replayed, and throws `ObjectDamaged` if they conflict. It
   * compares the entries that both objects contain, and the recorded digest of the entry before this object's first.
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
      );
    };
    if (previous !== undefined) check(first - 1, previous);
    for (const entry of entries)
      if (entry.index >= nextFirst - 1 || this.known.has(entry.index)) check(entry.index, digestOf(entry));
    for (const index of this.known.keys()) if (index < nextFirst - 1) this.known.delete(index);
  }
}
