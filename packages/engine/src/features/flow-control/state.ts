// The state of flow control in one engine: its tables, and the indexes and counters that are derived from them.

import type { PutLimitRequest } from "@corvo/gen/corvo/v1/limit_pb.js";
import { readQueuePattern } from "@corvo/protocol";
import { perEngine } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import type { RowIn } from "../../core/table.js";
import { TextCache } from "../../core/tables/bytes.js";
import { type Queue, schedulerFlag } from "../../core/tables/queues.js";
import { TimerHeap } from "../../core/tables/timer-heap.js";
import { LinkedLists, none } from "./columns.js";
import {
  type Breaker,
  GroupTable,
  KeyTable,
  type keyTimerTable,
  type limitTable,
  NodeTable,
  pagedTables,
  TicketTable,
  UseTable,
} from "./tables.js";
import { Tree, usesMax } from "./tree.js";

/** What each key of a limit may use. A `concurrency` or `rate` of 0 means unlimited. */
export interface Capacity {
  readonly concurrency: number;
  readonly rate: number;
  /** `periodMs` and `burst` are 0 if there is no rate limit. */
  readonly periodMs: number;
  readonly burst: number;
}

/** Fills in the defaults: a period of one second, and a burst of what the rate allows in 100 ms. */
export function capacityWithDefaults(concurrency: number, rate: number, periodMs: number, burst: number): Capacity {
  if (rate === 0) return { concurrency, rate, periodMs: 0, burst: 0 };
  const period = periodMs || 1000;
  return { concurrency, rate, periodMs: period, burst: burst || Math.min(Math.ceil((rate * 100) / period), unitsMax) };
}

/** The highest cost, concurrency, rate and burst. */
export const unitsMax = 1_000_000_000;

/** A row of `limitTable` in decoded form, with the totals of its keys. */
export class Limit {
  readonly serial: number;
  readonly namespace: number;
  readonly name: string;
  /** The latest `PutLimit`, with the names of its queues as the limit's namespace sees them. */
  settings!: PutLimitRequest;
  queues!: ReadonlySet<string>;
  private patterns!: ((queue: string) => boolean)[];
  capacity!: Capacity;
  /** The options of the circuit breaker, if the limit has one. */
  breakerOptions: { failures: number; giveUpMs: number } | undefined;
  version = 0;

  /** The number of unfinished jobs that use the limit. `pending` counts those that are pending. */
  jobs = 0;
  pending = 0;
  unitsUsed = 0;
  /** The number of unfinished jobs by the name of their queue. Jobs keep using the limit when their queue is removed from `queues`. */
  readonly jobsByQueue = new Map<string, number>();
  /** The number of keys in each `LimitKeyState`. */
  readonly keysByState = new Int32Array(6);
  /** The rows of `breakerTable` by the row of their key, oldest first. */
  readonly breakers = new Map<number, Breaker>();
  /** The row of the empty key while the limit `hasSharedKey`, and otherwise `none`. See `shared-keys.ts`. */
  sharedKey = none;
  /** The queues that the limit binds, each with the number of its running jobs that use the shared key without naming it. */
  readonly boundQueues = new Map<Queue, number>();

  constructor(
    private readonly s: State,
    readonly row: RowIn<typeof limitTable>,
  ) {
    this.serial = row.serial;
    this.namespace = row.namespace;
    this.name = row.key;
    this.reload();
  }

  /** Reports whether the jobs of a queue can use the limit. */
  covers(queue: string): boolean {
    return this.queues.has(queue) || this.patterns.some((matches) => matches(queue));
  }

  get hasPatterns(): boolean {
    return this.patterns.length > 0 && !this.row.isDeleted;
  }

  /** At engine level 1, a limit's list of queues only allowed their jobs to name it. */
  private get hasBindingList(): boolean {
    return this.queues.size > 0 && !this.row.isDeleted && this.s.level >= 2;
  }

  get hasSharedKey(): boolean {
    return this.hasPatterns || this.hasBindingList;
  }

  matches({ namespace, ownName }: Queue): boolean {
    return namespace === this.namespace && this.hasPatterns && this.patterns.some((matches) => matches(ownName));
  }

  lists({ namespace, ownName }: Queue): boolean {
    return namespace === this.namespace && this.hasBindingList && this.queues.has(ownName);
  }

  /** Reports whether the limit applies to jobs of a queue that do not name it. */
  binds(queue: Queue): boolean {
    return this.lists(queue) || this.matches(queue);
  }

  countJob({ ownName }: Queue, added: 1 | -1): void {
    this.jobs += added;
    const count = (this.jobsByQueue.get(ownName) ?? 0) + added;
    if (count === 0) this.jobsByQueue.delete(ownName);
    else this.jobsByQueue.set(ownName, count);
  }

  breakerOf(key: number): Breaker | undefined {
    return this.breakers.size === 0 ? undefined : this.breakers.get(key);
  }

  /** Call this after the row has changed. */
  reload(): void {
    const { concurrency, rate, periodMs, burst, queues } = (this.settings = this.row.load());
    this.queues = new Set(queues);
    this.patterns = this.settings.patterns.map(readQueuePattern);
    this.capacity = capacityWithDefaults(concurrency, rate, Number(periodMs), burst);
    const { breaker, breakerFailures, breakerGiveUpMs } = this.settings;
    const breakerOptions = { failures: breakerFailures || 5, giveUpMs: Number(breakerGiveUpMs) || 86_400_000 };
    this.breakerOptions = breaker ? breakerOptions : undefined;
    this.version = this.row.version;
  }
}

export class FlowState {
  readonly keys: KeyTable;
  readonly groups: GroupTable;
  readonly nodes: NodeTable;
  readonly tickets: TicketTable;
  readonly uses: UseTable;
  readonly tree: Tree;
  /** For each key, the uses of its active jobs in the order in which they started. */
  readonly holders: LinkedLists;

  // The remaining fields are not in snapshots. `restore.ts` rebuilds them.

  /** All limits by serial, including deleted limits that still have keys. */
  readonly limits = new Map<number, Limit>();
  /** For each namespace, its limits by name. */
  readonly limitsByName = new Map<number, Map<string, Limit>>();
  /** The latest result of `limitOf`. */
  lastLimit: Limit | undefined;
  readonly names = new TextCache();
  /** For each namespace, how many of its keys and groups have a setting. */
  readonly settings = new Map<number, number>();
  /** The keys that have a timer. The timer of `timerRow` follows the earliest one. */
  timers: TimerHeap;
  timerRow: RowIn<typeof keyTimerTable> | undefined;
  /** For each job with a ticket, the ticket's row. It is stored in chunks, so that growing copies nothing. */
  private readonly ticketChunks: Int32Array[] = [];

  constructor(readonly s: State) {
    const keys = (this.keys = new KeyTable(s, pagedTables.keys.of(s)));
    this.groups = new GroupTable(s, pagedTables.groups.of(s));
    this.nodes = new NodeTable(pagedTables.nodes.of(s));
    this.tickets = new TicketTable(pagedTables.tickets.of(s));
    const uses = (this.uses = new UseTable(pagedTables.uses.of(s)));
    this.tree = new Tree(s, this);
    this.holders = new LinkedLists(keys.firstHolder, keys.lastHolder, uses.prevHolder, uses.nextHolder);
    this.timers = new TimerHeap(keys.rows, keys.timerPosition.field);
    this.tickets.rows.bytesOfIndexes = () => this.ticketChunks.length * 4096 * 4 + this.timers.bytes;
  }

  /** Returns the ticket of a job that has `schedulerFlag`. */
  ticketOf(job: number): number {
    return this.ticketChunks[job >>> 12][job & 4095];
  }
  setTicketOf(job: number, ticket: number): void {
    while (this.ticketChunks.length <= job >>> 12) this.ticketChunks.push(new Int32Array(4096));
    this.ticketChunks[job >>> 12][job & 4095] = ticket;
  }

  /** Returns the uses of a ticket, in the order of the job's request. */
  usesOf(ticket: number): number[] {
    const all: number[] = [];
    for (
      let use = this.tickets.firstUse.get(ticket);
      use !== none && all.length < usesMax;
      use = this.uses.next.get(use)
    )
      all.push(use);
    return all;
  }

  /** Reports whether a job has its own key and cost for this limit. */
  namesLimit(job: number, limit: Limit): boolean {
    const { s, keys, tickets, uses } = this;
    if (!s.jobs.hasFlag(job, schedulerFlag)) return false;
    for (let use = tickets.firstUse.get(this.ticketOf(job)); use !== none; use = uses.next.get(use))
      if (keys.owner.get(uses.key.get(use)) === limit.serial) return true;
    return false;
  }

  /** Reports whether a job names one of the limits that list its queue. */
  namesListingLimit(job: number, queue: Queue): boolean {
    const { s, tickets, uses } = this;
    if (!s.jobs.hasFlag(job, schedulerFlag)) return false;
    for (let use = tickets.firstUse.get(this.ticketOf(job)); use !== none; use = uses.next.get(use))
      if (this.limitOf(uses.key.get(use)).lists(queue)) return true;
    return false;
  }

  findLimit(namespace: number, name: string): Limit | undefined {
    return this.limitsByName.get(namespace)?.get(name);
  }

  limitOf(key: number): Limit {
    const serial = this.keys.owner.get(key);
    if (this.lastLimit?.serial !== serial) this.lastLimit = this.limits.get(serial);
    return this.lastLimit!;
  }

  indexLimit(row: RowIn<typeof limitTable>): Limit {
    const limit = new Limit(this.s, row);
    this.limits.set(limit.serial, limit);
    if (row.isDeleted) return limit;
    const byName = this.limitsByName.get(limit.namespace) ?? new Map<string, Limit>();
    this.limitsByName.set(limit.namespace, byName.set(limit.name, limit));
    return limit;
  }

  countSettings(namespace: number, by: number): void {
    if (by !== 0) this.settings.set(namespace, (this.settings.get(namespace) ?? 0) + by);
  }
}

export const flowOf = perEngine((s) => new FlowState(s));
