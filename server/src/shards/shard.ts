import type { Engine, Reads } from "@corvo/engine";
import type { RaftNode } from "@corvo/raft";
import type { Command, Replica, SnapshotHolds, writeBackup } from "@corvo/replica";
import type { ArchiveStore, LogCounters } from "@corvo/storage";
import type { InGroup } from "../cluster/in-group.js";
import type { ReadAccess, ReplicaAccess, ViewAccess } from "./interfaces.js";
import type { Query, QueryResult } from "./query.js";

/**
 * One log with its data, as the main thread uses it. The first shard runs in that thread (`local-shard.ts`), each other one
 * there too, or in a thread of its own (`thread/`). A member without a promise or a reply then waits for that thread: keep it off the path of jobs.
 */
export interface Shard {
  readonly replica: ShardReplica;
  readonly archive: ShardArchive;
  /** Undefined: the server runs without a read view. */
  readonly view: ViewAccess | undefined;
  /** This node in the cluster's group of this shard. Undefined: it cannot have any others. */
  readonly inGroup: InGroup | undefined;
  /** The disk has no space beyond the reserve. It does not wait. */
  readonly isDiskFull: boolean;
  readonly snapshotter: SnapshotHolds & { readonly latestMs: number };
  facts(): ShardFacts;
  query(asked: Query): Promise<QueryResult>;
  observe(observer: ShardObserver): void;
  /** Callers of commands that wait may have lost their access. */
  accessChanged(): void;
  /** There may be bulk tasks that this node must run. `checked` gets each of their commands, and returns the one to execute. */
  wakeBulk(checked: BulkCheck): void;
  /** Its part of a backup. Unless a snapshot is being written, that has the state of this moment. */
  beginBackup(made: Parameters<typeof writeBackup>[1]): Backup;
}

export type BulkCheck = (command: Command) => Command | Promise<Command>;

export interface Backup {
  /** Undefined: the end. */
  next(): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

export interface ShardObserver {
  /** See `Replica.onApplied`. */
  applied(index: number, commands: number, waitedMs: number, applyMs: number): void;
  /** A sync of the log has taken so long. */
  synced(ms: number): void;
}

/** For status and metrics. */
export interface ShardFacts {
  role: RaftNode["role"];
  term: number;
  commitIndex: number;
  /** Of the latest snapshot. 0: none. */
  snapshotIndex: number;
  logBytes: number;
  log: Pick<LogCounters, "syncMsCounts" | "syncMsSum" | "entries" | "bytes">;
}

export interface ShardReplica extends Omit<ReplicaAccess, "engine">, Pick<Replica, "submitInternal"> {
  readonly engine: ShardEngine;
  readonly longPolls: Pick<Replica["longPolls"], "passOn" | "wait">;
}

/** What a caller may see of one shard. */
export interface ShardReads
  extends ReadAccess,
    Pick<Reads, "archiveEnd" | "hadForeignJobs" | "knownBatches" | "liveFrom" | "statesOfLive"> {
  reads(caller: Parameters<Reads["reads"]>[0]): ShardReads;
}

export interface ShardEngine
  extends ShardReads,
    Pick<
      Engine,
      | "hasBudgets"
      | "hasLentKeys"
      | "holderOfUniqueKey"
      | "isSweeping"
      | "jobsInsteadOf"
      | "keyEpoch"
      | "keysReturned"
      | "lastDeliverySerial"
      | "lastFence"
      | "level"
      | "noteSerials"
      | "presenceOf"
      | "quotaOfNewQueue"
      | "quotaOfSchedules"
      | "readEnded"
      | "remembers"
      | "sendsJobs"
      | "shareOfSchedules"
      | "takeRefilled"
      | "waitingNotes"
      | "webhookDelivery"
      | "webhookPending"
      | "webhooksVersion"
    > {}

export type ShardArchive = Pick<ArchiveStore, "bytes" | "find" | "findEach" | "read" | "recordsBetween">;
