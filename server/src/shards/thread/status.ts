import type { LocalShard } from "../local-shard.js";

/** Members of the engine that the main thread reads for each command or entry. */
export const engineStatus = [
  "appliedIndex",
  "hadForeignJobs",
  "hasBudgets",
  "hasLentKeys",
  "keyEpoch",
  "keysReturned",
  "lastDeliverySerial",
  "level",
  "noteSerials",
  "webhooksVersion",
] as const;

/** What the main thread knows of a shard without asking. It comes with each message, so the shard may have gone on since. */
export interface Status extends Pick<LocalShard["replica"]["engine"], (typeof engineStatus)[number]> {
  /** Higher for each later one. */
  serial: number;
  serving: boolean;
  /** Disk and memory have room for new jobs of any namespace. */
  hasRoom: boolean;
  isDiskFull: boolean;
  /** See `Membership.isRecent`. */
  isRecent: boolean;
  snapshotMs: number;
}

export function statusOf({ replica, snapshotter, isDiskFull, membership }: LocalShard, serial: number): Status {
  const { engine } = replica;
  return {
    serial,
    appliedIndex: engine.appliedIndex,
    hadForeignJobs: engine.hadForeignJobs,
    hasBudgets: engine.hasBudgets,
    hasLentKeys: engine.hasLentKeys,
    keyEpoch: engine.keyEpoch,
    keysReturned: engine.keysReturned,
    lastDeliverySerial: engine.lastDeliverySerial,
    level: engine.level,
    noteSerials: engine.noteSerials,
    webhooksVersion: engine.webhooksVersion,
    serving: replica.serving,
    hasRoom: replica.capacity.isAmple,
    isDiskFull,
    isRecent: membership?.isRecent !== false,
    snapshotMs: snapshotter.latestMs,
  };
}
