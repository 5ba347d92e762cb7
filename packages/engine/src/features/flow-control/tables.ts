// The tables of flow control. A job with limits or a group has a ticket, and one use for each of its limits. Keys and
// groups have a row only while something refers to them. Nodes form the tree that `tree.ts` describes.

import { LimitKeyState, PutLimitRequestSchema } from "@corvo/gen/corvo/v1/limit_pb.js";
import type { State } from "../../core/state.js";
import { definePagedTable, defineTable, type RowIn } from "../../core/table.js";
import type { Arena } from "../../core/tables/arena.js";
import { noBytes, textOf } from "../../core/tables/bytes.js";
import { HashIndex, hashBytes, sameBytes } from "../../core/tables/hash-index.js";
import { priorities } from "../../core/tables/queues.js";
import { Columns, DerivedLinks, LinkedLists, none, Rows } from "./columns.js";

/**
 * The limits, by name. `version` counts the changes of a limit's capacity, and the timer applies a change to the limit's
 * keys in steps. The row of a deleted limit stays until its keys have been removed.
 */
export const limitTable = defineTable({
  kind: 32,
  owner: "namespace",
  value: PutLimitRequestSchema,
  numbers: ["starts"],
  integers: ["version"],
  flags: ["isDeleted"],
  relativeTimers: true,
});

/** A single row, which numbers the keys. Its timer is the earliest timer of any key. */
export const keyTimerTable = defineTable({
  kind: 33,
  owner: "server",
  administrative: true,
  numbers: ["lastKeySerial"],
  shard: () => undefined,
});

/** One row for each deleted queue that still has groups. Its timer removes their weights in steps. */
export const deletedQueueTable = defineTable({
  kind: 34,
  owner: "namespace",
  numbers: ["queueSerial"],
  relativeTimers: true,
});

/**
 * One row for each key whose circuit breaker is counting failures or has had an outage lately. See `breaker.ts`. The row's
 * key is the key's name, its value is the latest error as text, and its timer forgets a key of which there is no more news.
 *
 * - `limit` is the serial of the key's limit.
 * - `trippedFence` is the newest fencing token from before the key tripped, so all later leases are probes. It is 0 before a trip.
 * - `probeMs` is when the next probe can start.
 * - `recoveryUnits` is the concurrency of a recovering key, and otherwise 0.
 * - `doubt` is how many more jobs must succeed until the jobs that have failed are taken to be bad.
 * - `forgivenFence` is the newest fencing token from before the latest outage ended. Failures up to it are forgiven.
 * - `fenceMax`, `lowestFenceAside` and `asideUntilMs` choose the job for the next probe. See `probes.ts`.
 */
export const breakerTable = defineTable({
  kind: 96,
  owner: "namespace",
  servingTimers: true,
  numbers: [
    "limit",
    "trippedMs",
    "trippedFence",
    "probeMs",
    "forgivenFence",
    "fenceMax",
    "lowestFenceAside",
    "asideUntilMs",
  ],
  integers: ["failures", "probes", "recoveryUnits", "doubt"],
  flags: ["isTripped"],
});
export type Breaker = RowIn<typeof breakerTable>;

const rowsOf = (strideBytes: number) => definePagedTable((s, slot) => new Rows(s, slot, strideBytes));
export const pagedTables = {
  keys: rowsOf(144),
  groups: rowsOf(64),
  nodes: rowsOf(80),
  tickets: rowsOf(48),
  uses: rowsOf(40),
};

/** The columns that keys and groups have in common. Each row has a name, which is unique for its owner. */
export class NamedTable extends Columns {
  /** The serial of a key's limit, or of a group's queue. */
  readonly owner = this.number();
  /** The number of unfinished jobs. `pending` counts those that are pending, even if they are parked. */
  readonly jobs = this.integer();
  readonly pending = this.integer();
  /** The ends of the list of the row's nodes in the tree. */
  readonly firstNode = this.link();
  readonly lastNode = this.link();
  private readonly firstOfOwner = new DerivedLinks();
  private readonly lastOfOwner = new DerivedLinks();
  readonly byOwner = new LinkedLists(this.firstOfOwner, this.lastOfOwner, this.link(), this.link());
  /** The row's hash in the index, which depends on the node's seed. */
  private readonly nameHash = this.link();
  private index = new HashIndex();
  private readonly arena: Arena;
  private readonly seed: number;

  constructor(s: State, rows: Rows) {
    super(rows);
    rows.bytesOfIndexes = () => this.index.bytes;
    this.arena = s.arena;
    this.seed = s.options.hashSeed ?? 0;
  }

  find(owner: number, name: Uint8Array, start = 0, end = name.length): number {
    const { arena, index } = this;
    for (let row = index.first(this.hash(owner, name, start, end)); row !== none; row = index.next()) {
      if (this.owner.get(row) !== owner) continue;
      const address = this.rows.textAddress(row);
      if (address === 0 ? start === end : sameText(arena, address, name, start, end)) return row;
    }
    return none;
  }

  add(namespace: number, owner: number, name: Uint8Array, start = 0, end = name.length): number {
    const row = this.rows.add(namespace, name, start, end);
    this.owner.set(row, owner);
    this.byOwner.append(owner, row);
    this.addToIndex(row, this.hash(owner, name, start, end));
    return row;
  }

  remove(row: number): void {
    this.byOwner.remove(this.owner.get(row), row);
    this.index.remove(this.nameHash.get(row) | 0, row);
    this.rows.remove(row);
  }

  /** Moves a row to the end of its owner's list. */
  moveToEnd(row: number): void {
    this.byOwner.remove(this.owner.get(row), row);
    this.byOwner.append(this.owner.get(row), row);
  }

  name(row: number): string {
    const address = this.rows.textAddress(row);
    return address === 0 ? "" : textOf(this.arena.view(address));
  }

  /** Rebuilds the index and the ends of the owners' lists. */
  reindex(): void {
    this.index = new HashIndex();
    this.firstOfOwner.links.clear();
    this.lastOfOwner.links.clear();
    for (const row of this.rows.all()) {
      this.addToIndex(row, this.hashOfRow(row));
      if (this.byOwner.prev.get(row) === none) this.firstOfOwner.set(this.owner.get(row), row);
      if (this.byOwner.next.get(row) === none) this.lastOfOwner.set(this.owner.get(row), row);
    }
  }

  private addToIndex(row: number, hash: number): void {
    this.nameHash.set(row, hash);
    this.index.add(hash, row);
  }

  private hashOfRow(row: number): number {
    const { arena } = this;
    const address = this.rows.textAddress(row);
    if (address === 0) return this.hash(this.owner.get(row), noBytes, 0, 0);
    const start = arena.start(address);
    return this.hash(this.owner.get(row), arena.memory(address), start, start + arena.length(address));
  }

  private hash(owner: number, name: Uint8Array, start: number, end: number): number {
    return hashBytes(this.seed ^ Math.imul(owner, 0x9e3779b1), name, start, end) | 0;
  }
}

function sameText(arena: Arena, address: number, text: Uint8Array, start: number, end: number): boolean {
  const at = arena.start(address);
  return sameBytes(arena.memory(address), at, at + arena.length(address), text, start, end);
}

/** The keys of all limits. A key exists while it has unfinished jobs, a debt, a pause, a breaker or its own capacity, or is a shared key. */
export class KeyTable extends NamedTable {
  /** Orders the keys whose timers are due at the same time. */
  readonly serial = this.number();
  /** A value of `LimitKeyState`. Jobs can start only while the key is open, as a tripped key is when its probe is due. */
  readonly state = this.integer();
  /** The `version` of the limit when `state` was computed. */
  readonly version = this.integer();
  /** The sum of the costs of the key's active jobs, whose uses form a list from `firstHolder` to `lastHolder`. */
  readonly unitsUsed = this.number();
  readonly firstHolder = this.link();
  readonly lastHolder = this.link();
  /** The use of a pending job that did not fit. The key stays closed until that job fits or is no longer pending. */
  readonly savingFor = this.link();

  /**
   * What the token bucket lacked to be full at `debtAtMs`, in units times `debtPeriodMs`. In this measure, the debt
   * shrinks by `debtRate` each millisecond, so the arithmetic needs no fractions.
   */
  readonly debt = this.number();
  readonly debtAtMs = this.number();
  readonly debtRate = this.integer();
  readonly debtPeriodMs = this.integer();

  /** When the pause expires. It is 0 without a pause, and Infinity for a pause that lasts until the key is resumed. */
  readonly pausedUntilMs = this.number();
  /** 1 if an operator has paused the key, which makes the pause count towards the quota of settings. */
  readonly isPausedByOperator = this.integer();
  /** When the key next changes by itself, or 0. `TimerHeap` keeps the key's position in `timerPosition`. */
  readonly timerMs = this.number();
  readonly timerPosition = this.link();

  /** The values from `SetLimitKey`. The first two are `none` if they are not set, and the other two are 0. */
  readonly ownConcurrency = this.integer(none);
  readonly ownRate = this.integer(none);
  readonly ownPeriodMs = this.integer();
  readonly ownBurst = this.integer();
}

/** The groups of all queues. A group exists while it has unfinished jobs or a weight other than 1. */
export class GroupTable extends NamedTable {
  /** Among groups with the same share of the running jobs, the group with the lowest turn goes first. */
  readonly turn = this.number();
  readonly weight = this.integer(1);
  readonly active = this.integer();
}

/** The keys in the paths of woken jobs have the kind `paidKey`. Such a node stays open while its key is rate limited. */
export const NodeKind = { root: 0, group: 1, key: 2, paidKey: 3, keylessRoot: 4 } as const;

export function isKeyNode(kind: number): boolean {
  return kind === NodeKind.key || kind === NodeKind.paidKey;
}

/**
 * A queue has four roots for each priority. That of woken jobs is `priorities` positions after that of all other jobs, and
 * both have a twin `keylessOffset` positions later, for the jobs that name no limit.
 */
export const keylessOffset = 2 * priorities;

export function isRootOfWoken(at: number): boolean {
  return at % keylessOffset >= priorities;
}

/** Reports whether a key in this `LimitKeyState` lets a job run. A job that resumes its attempt has already paid the rate. */
export function isOpenFor(state: number, isResumed: boolean): boolean {
  return state === LimitKeyState.OPEN || (isResumed && state === LimitKeyState.RATE_LIMITED);
}

export class NodeTable extends Columns {
  /** A value of `NodeKind`. */
  readonly kind = this.integer();
  /** The row of the node's key or group. For a root, it is the number of the queue. */
  readonly subject = this.link();
  readonly parent = this.link();
  readonly children = this.integer();
  /** The neighbours in the list of the nodes that have the same key or group. */
  readonly prev = this.link();
  readonly next = this.link();
  /** The ends of the list of tickets whose path ends at this node. */
  readonly firstTicket = this.link();
  readonly lastTicket = this.link();

  /** The rank of the best job at or below this node. A lower `share` wins, then a lower `turn`, then a lower `arrival`. */
  readonly share = this.integer();
  readonly turn = this.number();
  readonly arrival = this.number();

  /** The top of the heap of the children that have a job that can start. */
  readonly best = this.link();
  /** The node's position in its parent's leftist heap. `spine` is the length of its right spine, or 0 outside the heap. */
  readonly up = this.link();
  readonly left = this.link();
  readonly right = this.link();
  readonly spine = this.integer();
}

export class TicketTable extends Columns {
  /** The job's row in the job table. */
  readonly job = this.link();
  readonly group = this.link();
  readonly firstUse = this.link();
  /** The `JobState` in which the job is counted, or 0 while the job is between two lists. */
  readonly state = this.integer();
  /** The node at the end of the job's path, or `none` if the job is not in the tree. */
  readonly node = this.link();
  readonly prev = this.link();
  readonly next = this.link();
  /** Orders the pending jobs of a queue. It is negative for a job that was put at the front. */
  readonly arrival = this.number();
}

export class UseTable extends Columns {
  readonly ticket = this.link();
  readonly key = this.link();
  /** The job's next use, in the order of its request. */
  readonly next = this.link();
  readonly cost = this.integer();
  /** The units that the current attempt has taken from the token bucket, including the corrections from reports. */
  readonly charged = this.integer();
  /** The neighbours in the key's list of holders, while the job is active. */
  readonly prevHolder = this.link();
  readonly nextHolder = this.link();
}
