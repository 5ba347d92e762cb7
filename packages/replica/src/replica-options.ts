import type { Clock } from "@corvo/protocol";
import type { Calendar } from "./cron-scheduler.js";
import type { Levels } from "./level.js";
import type { LogClock } from "./log-clock.js";

/** Options of a replica. */
export interface ReplicaOptions {
  clock: Clock;
  /** Time of the log. Default: follows `clock`. */
  logClock?: LogClock;
  /**
   * Maximum number of commands that wait to be applied. More are refused as OVERLOADED. Default: 16,384, as in
   * `--raft-max-pending` of v0.3.
   */
  pendingMax: number;
  /**
   * Maximum number of entries in flight. With two, the second is written while the first is applied; more would only
   * make entries smaller.
   */
  entriesInFlightMax: number;
  /** Maximum size of tables and documents of live jobs. Above it, new jobs are refused as MEMORY_FULL. */
  memoryBytesMax: number;
  /** Number of entries between two commands that compare the state hash with that of the next start. Default: 100. With
   * other members, `Agreement` does it. */
  stateHashEntries: number;
  /** Maximum number of fetches of one queue in the log at a time. More are refused as OVERLOADED. 0: unlimited. */
  fetchesInFlightMax?: number;
  /** Maximum number of commands in one entry. Default: unlimited. */
  entryCommandsMax?: number;
  /** True: the disk has no space beyond the reserve. New jobs are then refused; acks, deletes and cancels continue. */
  diskPressure: () => boolean;
  /** How many bytes the commands of callers may still add to the log. Default: no limit. */
  logRoomBytes?: () => number;
  /** Computes the slots of cron expressions. Without it, schedules with a cron expression do not run. */
  calendar?: Calendar;
  /** A longer gap between two entries counts as a pause of the server. See `Pauses`. Default: 1.5 s. */
  pauseMsMin?: number;
  /** Default: those of this program. */
  levels?: Levels;
  /** Storage, consensus or engine failed. The process must exit without responding to any caller. */
  onFatal: (cause: unknown) => void;
}

/** Time to decide about the last entries after another node became the leader, while this one shuts down. */
export const decidedMs = 1000;
/** Applying 32 KiB takes about as long as a sync, so both can overlap. */
export const overlapBytesMin = 32 * 1024;

/** Counters for metrics and status, since the start. */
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
