// Defines the options and the counters of a `Replica`.

import type { ValueUnreadable } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";
import type { FreeDisk } from "./capacity.js";
import type { Calendar } from "./cron-scheduler.js";
import type { Levels } from "./level.js";
import type { LogClock } from "./log-clock.js";

export interface ReplicaOptions {
  clock: Clock;
  /** The clock for log time. By default it follows `clock`. */
  logClock?: LogClock;
  /** The most commands that may wait to be applied (`--raft-max-pending`). More are rejected as OVERLOADED. */
  pendingMax: number;
  /**
   * The most entries that may be proposed but not yet applied. With two, the second is written while the first is
   * applied. A higher limit would only make the entries smaller.
   */
  entriesInFlightMax: number;
  /**
   * The memory limit for unfinished jobs, without their values on disk. Above it, new jobs are rejected with
   * MEMORY_FULL.
   */
  memoryBytesMax: number;
  /**
   * A single node logs its state hash after this many entries, and checks the hash when it replays the log. A cluster
   * compares states through `Agreement` instead.
   */
  stateHashEntries: number;
  /** The most fetches of one queue in the log at a time, or 0 for no limit. More are rejected as OVERLOADED. */
  fetchesInFlightMax?: number;
  /** The most commands in one entry. By default there is no limit. */
  entryCommandsMax?: number;
  /**
   * Reports whether the disk has no space beyond the reserve. New jobs are then rejected, but acks, deletes and cancels
   * continue.
   */
  diskPressure: () => boolean;
  /** Returns the latest measurement of the free disk space. Without it, a namespace's disk usage is not limited. */
  freeDisk?: () => FreeDisk | undefined;
  /** Returns how many bytes callers' commands may still add to the log. By default there is no limit. */
  logRoomBytes?: () => number;
  /** Computes the run times of cron expressions. Without it, schedules with a cron expression do not run. */
  calendar?: Calendar;
  /** A longer gap between two entries counts as a pause of the server (see `Pauses`). The default is 1.5 s. */
  pauseMsMin?: number;
  /** The engine levels that this version supports. The default is `buildLevels`. */
  levels?: Levels;
  /** Whether a node without peers stays at the engine level of its data. By default, it moves to its highest level. */
  keepsLevel?: boolean;
  /**
   * Called when a fetch has left out a job because one of its values was unreadable. The replica ends the job's lease.
   */
  onUndelivered?: (problem: ValueUnreadable) => void;
  /** Called when this node, as the leader, logs that the wall clock has jumped by `ms`. */
  onClockStep?: (ms: number) => void;
  /** Called when storage, Raft or the engine has failed. The process must exit without responding to any caller. */
  onFatal: (cause: unknown) => void;
}

/** How long a stopping node waits to learn whether a new leader has committed its last entries. */
export const outcomeWaitMs = 1000;
/**
 * An entry of this size is worth proposing while another is in flight, because applying it takes as long as a disk
 * sync.
 */
export const overlapBytesMin = 32 * 1024;

/** Counts what a replica has done since startup, for metrics and the status API. */
export interface ReplicaCounters {
  appliedCommands: number;
  appliedEntries: number;
  /** The commands that were rejected because too many were waiting, including `overloadedFetches`. */
  overloaded: number;
  /** The fetches that were rejected because their queue had too many in flight. */
  overloadedFetches: number;
  ticks: number;
  purges: number;
  lastPurgeMs: number;
}

export function newCounters(): ReplicaCounters {
  return {
    appliedCommands: 0,
    appliedEntries: 0,
    overloaded: 0,
    overloadedFetches: 0,
    ticks: 0,
    purges: 0,
    lastPurgeMs: 0,
  };
}
