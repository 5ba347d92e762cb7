// The options and callbacks of a `RaftNode`, with their defaults and validation.

import type { Clock, Random } from "@corvo/protocol";
import type { LogStore, SnapshotMeta } from "@corvo/storage";
import { type ConfChange, ConfChangeType, type ConfState } from "./contract.js";
import type { Network } from "./network.js";
import { coreTiming, defaultTiming } from "./timing.js";

export interface RaftNodeOptions {
  /** This node's ID, from 1 to 2^53 − 1. It is never reused for another node. */
  id: number;
  /** The compiled core.wasm. */
  core: WebAssembly.Module;
  /** This node's open log. The node appends, reads and drops entries, and the caller closes the log after `stop`. */
  log: LogStore;
  /** The newest durable snapshot, if the state machine was restored from one. */
  snapshot?: SnapshotMeta;
  /**
   * The voters that bootstrap the group if the log is empty. Otherwise the log contains the membership, and this is
   * ignored.
   */
  nodes: readonly number[];
  clock: Clock;
  random: Random;
  /** Without a network, the node cannot have peers. */
  network?: Network;

  /**
   * Delivers committed entries in log order, each once. May call `propose`. Entries that are known to be committed at
   * the start are delivered before `open` resolves. Membership changes (type 1, 2) and empty entries are delivered too;
   * the state machine ignores them. If it throws, the node stops.
   */
  onCommitted: (entries: readonly CommittedEntry[]) => void;
  /**
   * Returns a promise, which never rejects, while the state machine's own writes lag behind. Until it resolves, replay
   * pauses and new entries are not acknowledged.
   */
  backPressure?: () => Promise<void> | undefined;
  /**
   * Called when this node's role or its leader has changed. `leaderId` is 0 if there is no leader. It may call
   * `propose`.
   */
  onRole?: (role: RoleName, term: number, leaderId: number) => void;
  /**
   * Called once, if the log failed, the core crashed, `onCommitted` threw, or the leader lacks entries that are committed
   * here (`Diverged`). After that, nothing is acknowledged, sent or delivered.
   */
  onFatal: (error: Error) => void;
  /** Called when a follower needs a snapshot. Without it, such followers never catch up. */
  onSnapshotWanted?: (wanted: SnapshotWanted) => void;
  /**
   * Called when the log starts after a received snapshot, so that the host can replace its state machine. Nothing is
   * delivered until this resolves.
   */
  onSnapshotInstalled?: (meta: SnapshotMeta) => Promise<void>;
  /** Receives the Raft library's log output. The levels are 1 for info, 2 for warnings and 3 for errors. */
  onLog?: (level: number, text: string) => void;

  /** The length of one tick of the core. The default is 100 ms. */
  tickMs?: number;
  /**
   * A follower starts an election after a random number of ticks without a leader, between this and twice this. The
   * default is 15, which is 1.5 to 3 seconds. `Watch` starts an election sooner when it notices that the leader is
   * gone.
   */
  electionTicks?: number;
  /** The number of ticks between two heartbeats. The default is 1. */
  heartbeatTicks?: number;
  /** The most payload bytes in one append message. A larger entry is sent alone. The default is 1 MiB. */
  messageBytesMax?: number;
  /** The most payload bytes in flight to one follower. The default is 64 MiB. */
  inflightBytesMax?: number;
  /**
   * The most payload bytes that may be proposed and not committed. Above it, `propose` returns undefined. The default
   * is 128 MiB, which fits four of the largest entries.
   */
  uncommittedBytesMax?: number;
  /**
   * How many applied payload bytes stay in memory for followers. Older ones are read from the log. The default is 16
   * MiB. An idle node keeps less, and a node without peers keeps none.
   */
  payloadCacheBytesMax?: number;
  /**
   * How many applied entries the core keeps for slow followers, at 150 bytes each. They are removed when there are
   * twice as many. The default is 5,000.
   */
  coreEntriesKept?: number;
  /**
   * How many entries the core keeps while a follower receives a snapshot, so that it can catch up afterwards. The
   * default is 400,000, which is 60 MB and 100 seconds of full load.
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
  /** This is 0 for a normal entry, and 1 or 2 for a membership change. */
  type: number;
  /** The payload, which is empty for a new leader's first entry and for a rejected membership change. */
  data: Uint8Array;
}

/** A preCandidate asks whether it could win an election before it raises the term. */
export type RoleName = "follower" | "candidate" | "leader" | "preCandidate";

export interface SnapshotWanted {
  to: number;
  /** The snapshot must contain at least this index, which is applied here. */
  index: number;
  /**
   * Returns the frame to send with the snapshot's data. The receiver passes it to `installSnapshot`. Call
   * `reportSnapshot` afterwards.
   */
  frame: (snapshot: SnapshotMeta) => Uint8Array;
}

const safeId = (id: number): boolean => Number.isSafeInteger(id) && id > 0;

export function resolveOptions(given: RaftNodeOptions): ResolvedOptions {
  const options = {
    onRole: () => {},
    onLog: () => {},
    backPressure: () => undefined,
    ...coreTiming(defaultTiming),
    heartbeatTicks: 1,
    messageBytesMax: 1024 * 1024,
    inflightBytesMax: 64 * 1024 * 1024,
    uncommittedBytesMax: 128 * 1024 * 1024,
    payloadCacheBytesMax: 16 * 1024 * 1024,
    coreEntriesKept: 5000,
    entriesHeldMax: 400_000,
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  } as unknown as ResolvedOptions;
  if (!safeId(options.id)) throw new RangeError(`id must be a positive integer, got ${options.id}`);
  if (!options.nodes.every(safeId) || new Set(options.nodes).size !== options.nodes.length)
    throw new RangeError(`members must be distinct positive integers, got ${options.nodes.join(", ")}`);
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

/**
 * Reports whether there are no other voters or learners, so that nothing has to be kept for them or confirmed by them.
 */
export function isAlone(conf: ConfState, id: number): boolean {
  return (
    conf.voters.length === 1 &&
    conf.voters[0] === id &&
    conf.learners.length + conf.votersOutgoing.length + conf.learnersNext.length === 0
  );
}

/**
 * Throws a RangeError for an invalid node ID, and for changes that leave no voter. The core would accept those, and
 * then crash on every node that applies them.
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
