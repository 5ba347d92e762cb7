import type { ClusterClock, Replica } from "@corvo/replica";
import type { View } from "@corvo/view";
import type { Log } from "./log.js";

export interface Observed {
  replica: Pick<Replica, "overdueMs" | "pending"> & { counters: Pick<Replica["counters"], "overloaded"> };
  view: Pick<View, "overflows" | "lag"> | undefined;
  /** Undefined: this node is alone. */
  clock?: Pick<ClusterClock, "offsetMs"> | undefined;
}

/** Due work that is later than this is reported. */
const lateMs = 5000;
/** A clock that a time service keeps differs by less. */
const clockOffsetMsMax = 1000;
/** A lasting condition is reported again after this number of checks. */
const checksPerReport = 10;
/** The same, if it does no harm by itself. */
const checksPerReminder = 3600;

/**
 * Logs conditions for alerts, with the messages of the runbook. `check` runs every second. A condition is logged when
 * it begins, and every ten seconds while it lasts.
 */
export class Conditions {
  private readonly checks = new Map<string, number>();
  private overloaded: number;
  private overflows: number;

  constructor(
    private readonly observed: Observed,
    private readonly log: Log,
  ) {
    this.overloaded = observed.replica.counters.overloaded;
    this.overflows = observed.view?.overflows ?? 0;
  }

  check(): void {
    this.checkClock();
    const { replica, view } = this.observed;
    const { overloaded } = replica.counters;
    this.when(overloaded > this.overloaded, "raft apply overloaded", "warn", () => {
      const refused = overloaded - this.overloaded;
      this.overloaded = overloaded;
      return { refused, pending: replica.pending };
    });
    this.when(
      (view?.overflows ?? 0) > this.overflows,
      "sqlite mirror queue full; dropping mirror updates",
      "warn",
      () => {
        this.overflows = view?.overflows ?? 0;
        return {
          lag_entries: view?.lag,
          hint: "the read view is behind; it reads the dropped updates from disk, so no data is lost",
        };
      },
    );
    const { leases, scheduled } = replica.overdueMs;
    // Only at the second check: after the process was suspended, everything is late and handled at once.
    this.when(leases > lateMs, "reclaim expired leases", "error", () => late(leases), 1);
    this.when(scheduled > lateMs, "promote scheduled jobs", "error", () => late(scheduled), 1);
  }

  /** The time of the log follows most clocks, so this harms only what reads this node's clock, like its log lines. */
  private checkClock(): void {
    const offsetMs = this.observed.clock?.offsetMs ?? 0;
    const facts = () => ({ seconds: offsetMs / 1000, hint: "set it, for example with a time service like chrony" });
    const message = "the clock of this node differs from those of the other nodes";
    this.when(Math.abs(offsetMs) > clockOffsetMsMax, message, "warn", facts, 1, checksPerReminder);
  }

  private when(
    present: boolean,
    message: string,
    level: "warn" | "error",
    facts: () => Record<string, unknown>,
    firstReport = 0,
    interval = checksPerReport,
  ): void {
    if (!present) return void this.checks.delete(message);
    const checks = this.checks.get(message) ?? 0;
    this.checks.set(message, checks + 1);
    if (checks % interval === firstReport) this.log[level](message, facts());
  }
}

function late(ms: number): Record<string, unknown> {
  return { error: `overdue for ${Math.round(ms / 1000)} s because the log accepts no entries; check the disk` };
}
