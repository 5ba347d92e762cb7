import type { MessagePort } from "node:worker_threads";
import type { ArchivePlace, Reads, UsageGrouping, UsageWalk } from "@corvo/engine";
import type { Command, Levels } from "@corvo/replica";
import type { ArchivedRecord } from "@corvo/storage";
import type { Log } from "../../log.js";
import type { ServerOptions } from "../../startup/options.js";
import type { LocalShard } from "../local-shard.js";
import type { Belonging } from "../opener.js";
import { type QueueRule, queueFilter } from "../queue-filter.js";
import type { Backup } from "../shard.js";
import type { Thrown } from "./errors.js";
import type { Port } from "./port.js";
import { WatchedQueues } from "./watched-queues.js";

/** What the thread of a shard starts with. */
export interface ThreadData {
  shard: number;
  /** Its own. */
  options: Omit<ServerOptions, "levels" | "virtualClock" | "clock">;
  /** Tests have others than those of the program. The main thread checks which one a command needs. */
  levels: Omit<Levels, "neededBy">;
  hasVirtualClock: boolean;
  core: WebAssembly.Module;
  signals: SharedArrayBuffer;
  /** For the results of calls. */
  results: MessagePort;
}

/** What the thread of a shard tells by itself. */
export interface Notices {
  log(level: keyof Log, message: string, facts: Record<string, unknown> | undefined): void;
  fatal(thrown: Thrown, message: string | undefined): void;
  /** So many fetches of this queue should try again. */
  ready(queue: string, fetches: number): void;
  /** See `Shard.wakeBulk`. The answer is `bulkChecked`. */
  checkBulk(number: number, command: Command): void;
}

/** What the main thread can call in that of a shard. Parameters and results are copied, so they must be plain data. */
export type Host = Life & ReturnType<typeof methodsOf>;

export interface Life {
  open(belonging: Belonging): Promise<void>;
  start(): Promise<void>;
  /** The first shard has this engine level. */
  follow(level: number): void;
  close(): Promise<void>;
}

/** Undefined: the server itself. */
export type Caller = Parameters<Reads["reads"]>[0] | undefined;
type Owner = "replica" | "archive" | "view" | "inGroup" | "snapshotter";

/** Some items of a list. `rest`: the number under which the others are kept. Undefined: there are none. */
export interface Some<T> {
  items: T[];
  rest: number | undefined;
}

/** A list can have 100,000 items, and its reader pauses between them. */
const itemsMax = 256;
/** Size of the archive records or pieces of a backup in one result. */
const bytesMax = 1024 * 1024;

/** The methods for a shard that has started. `isGone` says whether the caller of the current one has left. */
export function methodsOf(shard: LocalShard, port: Pick<Port, "notice">, current: { isGone: () => boolean }) {
  const watched = new WatchedQueues(shard.replica, (queue, fetches) => port.notice("ready", queue, fetches));
  const { engine, waiters } = shard.replica;
  const readsOf = (caller: Caller): Reads => (caller === undefined ? engine : engine.reads(caller));
  const filter = (rule: QueueRule | undefined) => rule && queueFilter(rule);
  const fetchWaits = (queue: string): boolean => waiters.has(queue);
  const kept = new Kept();
  return {
    /** Reads a member of the engine, or calls it. */
    read: (caller: Caller, name: string, given: unknown[]) => use(readsOf(caller), name, given),
    /** The same for another part of the shard, or for the shard itself. */
    use: (owner: Owner | undefined, name: string, given: unknown[]) => use(owner ? shard[owner]! : shard, name, given),
    search: (name: string, given: unknown[], client: string) =>
      use(shard.view!, name, [...given, { client, isGone: current.isGone }]),
    watch: (queues: readonly string[]) => watched.watch(queues),
    unwatch: (queues: readonly string[]) => watched.forget(queues),

    explain: (caller: Caller, id: Parameters<Reads["explain"]>[0], nowMs: number) =>
      readsOf(caller).explain(id, nowMs, fetchWaits),
    errorGroups: (max: number | undefined, rule: QueueRule | undefined) => engine.errorGroups(max, filter(rule)),
    spentTodayUsd: (rule: QueueRule | undefined) => engine.spentTodayUsd(filter(rule)),
    oldest(queuesMax: number) {
      const found: Parameters<Parameters<Reads["oldest"]>[0]>[] = [];
      engine.oldest((...one) => found.push(one), queuesMax);
      return found;
    },
    resetMeasured: () => engine.measured.reset(),

    list: (caller: Caller, name: string, given: unknown[]) =>
      kept.someOf(kept.add((use(readsOf(caller), name, given) as Iterable<unknown>)[Symbol.iterator]())),
    queueActivity: (caller: Caller, nowMs: number) =>
      kept.someOf(kept.add(readsOf(caller).queueActivity(nowMs, fetchWaits)[Symbol.iterator]())),
    more: (list: number) => kept.someOf(list),

    beginUsage: (fromMs: number, by: UsageGrouping | undefined, rule: QueueRule | undefined) =>
      kept.add(engine.usageWalk(fromMs, by, filter(rule))),
    ofUsage: (walk: number, name: keyof UsageWalk, given: unknown[]) => use(kept.get(walk), name, given),

    findSome: (seqs: readonly number[]) => findSome(shard, seqs),
    beginRecords: (from: ArchivePlace, to: ArchivePlace) =>
      kept.add(shard.archive.recordsBetween(from, to)[Symbol.asyncIterator]()),
    moreRecords: (records: number) => moreRecords(kept.get(records)),
    async endRecords(records: number): Promise<void> {
      await kept.take<AsyncIterator<unknown>>(records).return?.();
    },

    wakeBulk: () =>
      shard.wakeBulk((command) => new Promise((resolve) => port.notice("checkBulk", kept.add(resolve), command))),
    bulkChecked: (number: number, command: Command) => kept.take<(checked: Command) => void>(number)(command),

    beginBackup: (made: Parameters<LocalShard["beginBackup"]>[0]) => kept.add(shard.beginBackup(made)),
    moreBackup: (backup: number) => kept.get<Backup>(backup).next(),
    endBackup: (backup: number) => kept.take<Backup>(backup).close(),

    forget: (number: number) => void kept.take(number),
  };
}

function use(owner: object, name: string, given: unknown[]): unknown {
  const member = (owner as Record<string, unknown>)[name];
  return typeof member === "function" ? member.apply(owner, given) : member;
}

/** Objects that the main thread uses in several steps, by number. */
class Kept {
  private readonly all = new Map<number, object>();
  private last = 0;

  add(one: object): number {
    this.all.set(++this.last, one);
    return this.last;
  }

  get<T extends object>(number: number): T {
    return this.all.get(number) as T;
  }

  take<T extends object>(number: number): T {
    const one = this.get<T>(number);
    this.all.delete(number);
    return one;
  }

  someOf(list: number): Some<unknown> {
    const iterator = this.get<Iterator<unknown>>(list);
    const items: unknown[] = [];
    for (let next = iterator.next(); !next.done; next = iterator.next())
      if (items.push(next.value) === itemsMax) return { items, rest: list };
    this.all.delete(list);
    return { items, rest: undefined };
  }
}

/** `isAll` false: some of the other jobs may have records, too. */
async function findSome({ archive }: LocalShard, seqs: readonly number[]) {
  const records: ArchivedRecord[] = [];
  let bytes = 0;
  await archive.findEach(seqs, (record) => {
    records.push(record);
    bytes += record.bytes.length;
    return bytes < bytesMax;
  });
  return { records, isAll: bytes < bytesMax };
}

/** Empty: there are no more. */
async function moreRecords(records: AsyncIterator<{ place: ArchivePlace; bytes: Uint8Array }>) {
  const found: { place: ArchivePlace; bytes: Uint8Array }[] = [];
  for (let bytes = 0; bytes < bytesMax && found.length < itemsMax; ) {
    const { done, value } = await records.next();
    if (done) break;
    found.push(value);
    bytes += value.bytes.length;
  }
  return found;
}
