// The settings and counters of a `Replica`.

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
   * The most entries in flight. With two, the second is written while the first is applied. More would only make
   * entries smaller.
   */
  entriesInFlightMax: number;
  /** The most memory for live jobs, whose values are on disk and do not count. Above it, new jobs get MEMORY_FULL. */
  memoryBytesMax: number;
  /**
   * The number of entries between two commands that record the state hash, which the next startup compares. In a
   * cluster, `Agreement` compares states instead.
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
  /** Returns the latest measurement of the free disk space. Without it, namespaces have no share of the disk. */
  freeDisk?: () => FreeDisk | undefined;
  /** Returns how many bytes callers' commands may still add to the log. By default there is no limit. */
  logRoomBytes?: () => number;
  /** Computes the run times of cron expressions. Without it, schedules with a cron expression do not run. */
  calendar?: Calendar;
  /** A longer gap between two entries counts as a pause of the server (see `Pauses`). The default is 1.5 s. */
  pauseMsMin?: number;
  /** The default is `programLevels`. */
  levels?: Levels;
  /** Called when a fetch has left out a job because a value was unreadable. The replica takes care of the job. */
  onUndelivered?: (problem: ValueUnreadable) => void;
  /** Called when storage, Raft or the engine has failed. The process must exit without responding to any caller. */
  onFatal: (cause: unknown) => void;
}

/** How long a node that is shutting down waits for a new leader to decide the fate of its last entries. */
export const decidedMs = 1000;
/** Applying 32 KiB takes about as long as a sync, so both can overlap. */
export const overlapBytesMin = 32 * 1024;

/** Counters since startup, for metrics and status. */
export interface ReplicaCounters {
  appliedCommands: number;
  appliedEntries: number;
  overloaded: number;
  ticks: number;
  purges: number;
  lastPurgeMs: number;
}

export function newCounters(): ReplicaCounters {
  return {
    appliedCommands: 0,
    appliedEntries: 0,
    overloaded: 0,
    ticks: 0,
    purges: 0,
    lastPurgeMs: 0,
  };
}
