// Caches the rows of a live topic, such as the list of queues, and finds the changes that each subscriber has not seen
// yet. Such a cache is called a board.

import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { WatchResponseSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { type Access, accessOf, type Call, restExtensions } from "@corvo/transport";
import { LongRead, type ReadTurns } from "../../rpc/read-turns.js";

/**
 * A partial `WatchResponse`. Several encoded parts can be concatenated into one response, because protobuf merges
 * concatenated messages.
 */
export type Part = MessageInitShape<typeof WatchResponseSchema>;

export function encodePart(part: Part): Uint8Array {
  return toBinary(WatchResponseSchema, create(WatchResponseSchema, part));
}

type Rows<Row> = Iterable<readonly [key: string, row: Row]>;

/**
 * Describes how to read and encode the rows of a topic, which is a data set that dashboards can subscribe to, such as
 * the list of queues.
 */
export interface Topic<Row extends object> {
  /**
   * The RPC method whose permission also protects this topic. A dashboard receives the topic's rows only if its user
   * may call that method.
   */
  readonly method: Parameters<typeof accessOf>[0];
  /**
   * The minimum time between two refreshes of the cached rows, in milliseconds. If it is undefined, the rows can be
   * refreshed after every new Raft log entry.
   */
  readonly everyMs?: number;
  /**
   * Returns the topic's current rows, each with its key. An implementation that takes long must call `read.end()`
   * regularly to let other requests run.
   */
  rows(call: Call, read: LongRead): Rows<Row> | Promise<Rows<Row>>;
  /** Builds the update that tells a subscriber about a new or changed row. */
  changed(row: Row, call: Call): Part;
  /** Builds the update that tells a subscriber that the rows with these keys were removed. */
  gone(keys: string[]): Part;
}

/** A cached row, together with its encoded message. */
interface CachedRow {
  row: object;
  bytes: Uint8Array;
  /** The value of `Board.version` when this row last changed. */
  version: number;
  /**
   * The number of the last cache refresh that found this row. A row that the latest refresh did not find is removed
   * from the cache.
   */
  round: number;
}

/**
 * The dashboard's cached data is refreshed after this many milliseconds, even if nothing was written to the Raft log.
 * Each kind of data (`LiveTopic`) can override this interval with `everyMs`.
 */
const quietMs = 1_000;
/**
 * The cache remembers the keys of removed rows so that it can tell subscribers about the removals. When it holds more
 * than this many keys, it forgets them all, and any subscriber that has missed a removal is sent all rows again.
 */
const goneMax = 10_000;

/**
 * A versioned cache of a topic's rows. Each change is encoded once for all subscribers, and each subscriber receives
 * the changes since the version that it last saw.
 */
export class Board {
  readonly access: Access;
  /** The version of the cached rows. It increases with each refresh that adds, changes or removes a row. */
  version = 1;
  private readonly rows = new Map<string, CachedRow>();
  /** Maps the key of each removed row to the version in which it was removed. */
  private gone = new Map<string, number>();
  /**
   * The cache remembers only the rows that were removed after this version. A subscriber at an older version cannot be
   * sent just the changes, and must get all rows again.
   */
  private forgotten = 0;
  private round = 0;
  private refreshedMs = Number.NEGATIVE_INFINITY;
  private refreshedIndex = -1;
  /** The cached rows include all changes up to this Raft log index. It is -1 until the first refresh has finished. */
  index = -1;
  /**
   * Caches the last result of `since()`, because most subscribers are at the same version and need the same changes.
   */
  private last = { from: -1, to: -1, parts: [] as Uint8Array[] };

  private refreshing: Promise<number> | undefined;

  constructor(
    private readonly topic: Topic<object>,
    private readonly turns: ReadTurns,
  ) {
    this.access = accessOf(topic.method, restExtensions);
  }

  /**
   * Reads the rows again if they may have changed, pausing regularly to let other requests run. `index` is the Raft log
   * index that this node has applied. Returns the time spent reading, in milliseconds.
   */
  async refresh(call: Call, index: number): Promise<number> {
    while (this.refreshing !== undefined) await this.refreshing;
    const nowMs = this.turns.clock.monotonicMs();
    const sinceMs = nowMs - this.refreshedMs;
    const { everyMs } = this.topic;
    // Skip the refresh if the cached rows are still fresh. The rows expire after some time even if the Raft log is
    // unchanged, because throughput rates and waiting workers are not recorded in the log.
    if (sinceMs < (everyMs ?? quietMs) && (everyMs !== undefined || index <= this.refreshedIndex)) return 0;
    this.refreshedMs = nowMs;
    this.refreshedIndex = index;
    this.refreshing = this.readRows(call, index).finally(() => {
      this.refreshing = undefined;
    });
    return await this.refreshing;
  }

  private async readRows(call: Call, index: number): Promise<number> {
    await this.turns.next(call);
    const read = new LongRead(this.turns, call);
    this.round++;
    const next = this.version + 1;
    let seen = 0;
    let isChanged = false;
    for (const [key, row] of await this.topic.rows(call, read)) {
      seen++;
      if (this.put(key, row, call, next)) isChanged = true;
      await read.end();
    }
    if (seen < this.rows.size) this.removeMissingRows(next);
    // The version increases only after all rows have been updated. A subscriber that read the cache in the middle of
    // the refresh therefore keeps the old version number, and receives all of these changes next time.
    else if (isChanged) this.version = next;
    this.index = index;
    return read.ranMs;
  }

  /** Stores a row, and returns true if it is new or has changed. */
  private put(key: string, row: object, call: Call, version: number): boolean {
    const known = this.rows.get(key);
    if (known !== undefined) known.round = this.round;
    if (known !== undefined && same(known.row, row)) return false;
    const bytes = encodePart(this.topic.changed(row, call));
    if (known !== undefined && Buffer.compare(known.bytes, bytes) === 0) {
      known.row = row;
      return false;
    }
    this.gone.delete(key);
    this.rows.set(key, { row, bytes, version, round: this.round });
    return true;
  }

  private removeMissingRows(version: number): void {
    for (const [key, { round }] of this.rows) {
      if (round === this.round) continue;
      this.rows.delete(key);
      this.gone.set(key, version);
    }
    this.version = version;
    if (this.gone.size <= goneMax) return;
    this.gone = new Map();
    this.forgotten = version;
  }

  /**
   * Reports whether the cache can still list all changes since `version`. If it cannot, a subscriber at that version
   * must be sent all rows again.
   */
  remembers(version: number): boolean {
    return version >= this.forgotten;
  }

  /**
   * Returns the encoded updates for all rows that were added, changed or removed after `version`. If `version` is 0, it
   * returns all current rows.
   */
  since(version: number): readonly Uint8Array[] {
    if (version === this.version) return [];
    const { last } = this;
    if (last.from === version && last.to === this.version) return last.parts;
    const parts = [...this.rows.values()].filter((one) => one.version > version).map(({ bytes }) => bytes);
    const gone = version === 0 ? [] : [...this.gone].filter(([, at]) => at > version).map(([key]) => key);
    if (gone.length > 0) parts.push(encodePart(this.topic.gone(gone)));
    this.last = { from: version, to: this.version, parts };
    return parts;
  }
}

/** Reports whether two values are deeply equal. */
export function same(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  const keys = Object.keys(a);
  if (keys.length !== Object.keys(b).length) return false;
  for (const key of keys) if (!same(a[key as keyof typeof a], b[key as keyof typeof b])) return false;
  return true;
}
