import type { Clock, Random } from "@corvo/protocol";
import type { LogStore, SnapshotMeta } from "@corvo/storage";
import { type ConfChange, ConfChangeType, type ConfState } from "./contract.js";
import type { Network } from "./network.js";
import { coreTiming, defaultTiming } from "./timing.js";

export interface RaftNodeOptions {
  /** ID of this member: 1 to 2^53 − 1, never reused for another member. */
  id: number;
  /** core.wasm, compiled. */
  core: WebAssembly.Module;
  /** The open log of this member. The node appends, reads and drops entries. The caller closes the log after `stop`. */
  log: LogStore;
  /** The newest durable snapshot, from which the state machine was restored. Absent: none. */
  snapshot?: SnapshotMeta;
  /** Founding voters of the group, for an empty log. Otherwise ignored: the log contains the membership. */
  members: readonly number[];
  clock: Clock;
  random: Random;
  /** Absent: the member cannot have peers. */
  network?: Network;

  /**
   * Delivers committed entries in log order, each once. May call `propose`. Entries that are known to be committed at
   * the start are delivered before `open` resolves. Membership changes (type 1, 2) and empty entries are delivered too;
   * the state machine ignores them. If it throws, the node stops.
   */
  onCommitted: (entries: readonly CommittedEntry[]) => void;
  /** The role of this member changed, or the leader that it knows. `leaderId` 0: none. May call `propose`. */
  onRole?: (role: RoleName, term: number, leaderId: number) => void;
  /**
   * Called once, if the log failed, the core crashed, `onCommitted` threw, or the leader lacks entries that are committed
   * here (`Diverged`). After that, nothing is acknowledged, sent or delivered.
   */
  onFatal: (error: Error) => void;
  /** A follower needs a snapshot. Absent: such followers never catch up. */
  onSnapshotWanted?: (wanted: SnapshotWanted) => void;
  /**
   * The log now starts after this received snapshot: replace the state machine. Nothing is delivered until this
   * resolves.
   */
  onSnapshotInstalled?: (meta: SnapshotMeta) => Promise<void>;
  /** Log output of the Raft library. Levels: 1 info, 2 warning, 3 error. */
  onLog?: (level: number, text: string) => void;

  /** Length of one time unit of the core. Default: 100 ms. */
  tickMs?: number;
  /**
   * Number of ticks without a leader before a follower starts an election; a random value up to twice as many. Default:
   * 15, so an election starts after 1.5 to 3 seconds. `Watch` starts one sooner when it notices that the leader is gone.
   */
  electionTicks?: number;
  /** Number of ticks between two heartbeats. Default: 1. */
  heartbeatTicks?: number;
  /** Maximum payload bytes in one append message. A larger entry is sent alone. Default: 1 MiB. */
  messageBytesMax?: number;
  /** Maximum payload bytes in flight to one follower. Default: 64 MiB. */
  inflightBytesMax?: number;
  /**
   * Maximum payload bytes that are proposed and not committed. Above it, `propose` returns undefined. Default: 128 MiB,
   * four of the largest entries.
   */
  uncommittedBytesMax?: number;
  /**
   * Payload bytes that stay in memory for followers after they were applied. Older ones are read from the log. Default:
   * 64 MiB. Without peers: none.
   */
  payloadCacheBytesMax?: number;
  /**
   * Number of applied entries that the core keeps for slow followers, 150 B each. They are removed when there are twice
   * as many. Default: 5,000.
   */
  coreEntriesKept?: number;
  /**
   * Number of entries that the core keeps while a member gets a copy of the state, so that it can catch up afterwards.
   * Default: 400,000, which are 60 MB and 100 seconds of full load.
   */
  entriesHeldMax?: number;
}

export type ResolvedOptions = Required<
  Omit<RaftNodeOptions, "snapshot" | "network" | "onSnapshotWanted" | "onSnapshotInstalled">
> &
  RaftNodeOptions;

export interface CommittedEntry {
  index: number;
  term: number;
  /** 0: normal, 1 and 2: membership changes. */
  type: number;
  /** Empty for the first entry of a new leader and for a rejected membership change. */
  data: Uint8Array;
}

/** A preCandidate asks whether it could win an election before it raises the term. */
export type RoleName = "follower" | "candidate" | "leader" | "preCandidate";

export interface SnapshotWanted {
  to: number;
  /** The snapshot must contain at least this index, which is applied here. */
  index: number;
  /**
   * The frame to send with the data of the snapshot. The receiver passes it to `installSnapshot`. Call `reportSnapshot`
   * afterwards.
   */
  frame: (snapshot: SnapshotMeta) => Uint8Array;
}

const safeId = (id: number): boolean => Number.isSafeInteger(id) && id > 0;

export function resolveOptions(given: RaftNodeOptions): ResolvedOptions {
  const options = {
    onRole: () => {},
    onLog: () => {},
    ...coreTiming(defaultTiming),
    heartbeatTicks: 1,
    messageBytesMax: 1024 * 1024,
    inflightBytesMax: 64 * 1024 * 1024,
    uncommittedBytesMax: 128 * 1024 * 1024,
    payloadCacheBytesMax: 64 * 1024 * 1024,
    coreEntriesKept: 5000,
    entriesHeldMax: 400_000,
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  } as unknown as ResolvedOptions;
  if (!safeId(options.id)) throw new RangeError(`id must be a positive integer, got ${options.id}`);
  if (!options.members.every(safeId) || new Set(options.members).size !== options.members.length)
    throw new RangeError(`members must be distinct positive integers, got ${options.members.join(", ")}`);
  for (const name of [
    "tickMs",
    "electionTicks",
    "heartbeatTicks",
    "messageBytesMax",
    "inflightBytesMax",
    "uncommittedBytesMax",
    "coreEntriesKept",
    "entriesHeldMax",
  ] as const)
    if (!Number.isSafeInteger(options[name]) || options[name] < 1)
      throw new RangeError(`${name} must be a positive integer, got ${options[name]}`);
  if (options.electionTicks <= options.heartbeatTicks)
    throw new RangeError("electionTicks must be greater than heartbeatTicks");
  if (options.inflightBytesMax < options.messageBytesMax)
    throw new RangeError("inflightBytesMax must be at least messageBytesMax");
  return options;
}

/** True: there are no other voters or learners, so nothing has to be kept for them, and no confirmation is needed. */
export function isAlone(conf: ConfState, id: number): boolean {
  return (
    conf.voters.length === 1 &&
    conf.voters[0] === id &&
    conf.learners.length + conf.votersOutgoing.length + conf.learnersNext.length === 0
  );
}

/**
 * Throws a RangeError for an invalid member ID, and for changes that leave no voter: the core would accept them, and then
 * crash on every member that applies them.
 */
export function checkChanges(conf: ConfState, changes: readonly ConfChange[]): void {
  const voters = new Set(conf.voters);
  for (const { type, id } of changes) {
    if (!safeId(id)) throw new RangeError(`the ID of a member must be a positive integer, got ${id}`);
    if (type === ConfChangeType.AddVoter) voters.add(id);
    else voters.delete(id);
  }
  if (voters.size === 0) throw new RangeError("a group must have at least one voter");
}
