// Detects when a node cannot keep up with its work. The log message about overload starts with the same words as in
// Corvo 0.3, so that existing log alerts keep working.
import type { Replica } from "@corvo/replica";
import type { View } from "@corvo/view";
import { sumOver } from "../../shards/shard.js";
import type { Condition } from "./condition-log.js";

interface Observed {
  replica: Pick<Replica, "overdueMs" | "pending"> & { counters: Pick<Replica["counters"], "overloaded"> };
  view: Pick<View, "overflows" | "lag"> | undefined;
}

/** A problem is logged if the server is more than this late in handling an expired lease or a scheduled job. */
const lateMs = 5000;
const quietMs = 10_000;

/**
 * Returns a function that reports overload and overdue work. Each call checks for requests that were rejected, and
 * search index updates that were dropped, since the previous call.
 */
export function watchLoad(shards: readonly Observed[]): () => Generator<Condition> {
  const totals = () => ({
    rejected: sumOver(shards, ({ replica }) => replica.counters.overloaded),
    overflows: sumOver(shards, ({ view }) => view?.overflows ?? 0),
  });
  let now = totals();
  return function* () {
    const before = now;
    now = totals();
    if (now.rejected > before.rejected)
      yield {
        starts: "raft apply overloaded; rejecting requests because too many are waiting to be written to the log",
        ends: "requests are no longer rejected because of overload",
        level: "warn",
        facts: {
          refused: now.rejected - before.rejected,
          pending: sumOver(shards, ({ replica }) => replica.pending),
          runbook: "docs/operations/troubleshooting.md#jobs-are-rejected",
        },
        quietMs,
      };
    if (now.overflows > before.overflows)
      yield {
        starts: "the search index is falling behind; search results may be out of date",
        ends: "the search index is keeping up again",
        level: "warn",
        facts: {
          lag_entries: sumOver(shards, ({ view }) => view?.lag ?? 0),
          hint: "no data is lost, and the index catches up by itself; if this continues, check the CPU and disk load",
        },
        quietMs,
      };
    const overdueMs = (work: "leases" | "scheduled") =>
      Math.max(...shards.map(({ replica }) => replica.overdueMs[work]));
    yield* stalled(
      overdueMs("leases"),
      "expired leases are not being reclaimed on time",
      "expired leases are no longer overdue",
    );
    yield* stalled(
      overdueMs("scheduled"),
      "scheduled jobs are not starting on time",
      "scheduled jobs are no longer overdue",
    );
  };
}

function* stalled(overdueMs: number, starts: string, ends: string): Generator<Condition> {
  if (overdueMs <= lateMs) return;
  const error = `overdue for ${Math.round(overdueMs / 1000)} s because nothing can be written to the log; check the disk`;
  const facts = { error, runbook: "docs/operations/troubleshooting.md#the-scheduler-is-stalled" };
  // With `delayMs: 1`, the problem is logged only if two checks in a row find it. This avoids a false alarm after the
  // process was suspended, when all work looks overdue at the first check but is done before the second.
  yield { starts, ends, level: "error", facts, ageMs: overdueMs, delayMs: 1 };
}
