// The conditions of a node that cannot keep up with its work. The message about overload starts with the same words as
// in Corvo 0.3, so that existing log alerts keep working.
import { ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { shortDuration } from "@corvo/protocol";
import { type Shard, sumOver } from "../../shards/shard.js";
import { error, type ServerRow, warning } from "./row.js";

const lateMs = 5000;
/** Overload shows up as repeated events, and is over when there has been none for this long. */
const quietMs = 10_000;

/** Derives a node's current load from its counters, by comparing them once a second. */
export class Load {
  isOverloaded = false;
  isSearchBehind = false;
  /** How long the current sync has been running, or how long the syncs since the previous sample took, if longer. */
  syncingMs = 0;
  private readonly lastMs = { rejected: Number.NEGATIVE_INFINITY, overflows: Number.NEGATIVE_INFINITY };
  private totals;

  constructor(private readonly shards: readonly Shard[]) {
    this.totals = this.read();
  }

  /** `nowMs` is monotonic time. */
  sample(nowMs: number): void {
    const [before, now] = [this.totals, this.read()];
    this.totals = now;
    for (const name of ["rejected", "overflows"] as const) if (now[name] > before[name]) this.lastMs[name] = nowMs;
    this.isOverloaded = nowMs - this.lastMs.rejected < quietMs;
    this.isSearchBehind = nowMs - this.lastMs.overflows < quietMs;
    // A sync on the main thread blocks the whole process, so it can be seen only after it has finished.
    const finishedMs = now.syncsMs.map((sumMs, shard) => sumMs - before.syncsMs[shard]);
    const runningMs = this.shards.map(({ stores }) => nowMs - (stores.log.counters.syncingSinceMs ?? nowMs));
    this.syncingMs = Math.max(...finishedMs, ...runningMs);
  }

  private read() {
    return {
      rejected: sumOver(this.shards, ({ replica }) => replica.counters.overloaded),
      overflows: sumOver(this.shards, ({ view }) => view?.overflows ?? 0),
      syncsMs: this.shards.map(({ stores }) => stores.log.counters.syncMsSum),
    };
  }
}

export const loadRows: readonly ServerRow[] = [
  {
    kind: Kind.OVERLOADED,
    severity: warning,
    about: "node",
    area: "node",
    find: ({ name, load }) =>
      load.isOverloaded && {
        message: `raft apply overloaded; node ${name} is rejecting requests, because too many are waiting to be written to the log`,
      },
    remedy: "check its disk and its CPU load, and send jobs in batches",
    runbook: "docs/operations/troubleshooting.md#the-server-is-slow",
  },
  {
    kind: Kind.SCHEDULER_STALLED,
    severity: error,
    about: "node",
    area: "node",
    find({ name, shards, clock }) {
      const overdueMs = (work: "leases" | "scheduled") =>
        Math.max(...shards.map(({ replica }) => replica.overdueMs[work]));
      const [leasesMs, scheduledMs] = [overdueMs("leases"), overdueMs("scheduled")];
      const problems = [
        ...(scheduledMs > lateMs ? ["scheduled jobs are not starting on time"] : []),
        ...(leasesMs > lateMs ? ["expired leases are not being reclaimed on time"] : []),
      ];
      const worstMs = Math.max(leasesMs, scheduledMs);
      const message = `${problems.join(", and ")}; node ${name} is ${shortDuration(worstMs)} late`;
      return problems.length > 0 && { message, sinceMs: clock.nowMs() - worstMs };
    },
    remedy: "check its disk, because nothing can be written to the log",
    runbook: "docs/operations/troubleshooting.md#the-server-is-slow",
    // After the process was suspended, all work looks overdue at the first check, but is done before the second.
    logAfterMs: 1,
  },
  {
    kind: Kind.SEARCH_BEHIND,
    severity: warning,
    about: "node",
    area: "node",
    find: ({ name, load }) =>
      load.isSearchBehind && {
        message: `the search index is falling behind on node ${name}; search results may be out of date`,
      },
    remedy: "no data is lost, and the index catches up by itself; if this continues, check the CPU and disk load",
  },
];
