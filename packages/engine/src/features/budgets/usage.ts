// The usage ledger: tokens and cost by minute, queue, model and provider. Minutes are merged into hours after 25 hours,
// so the current UTC day can always be summed exactly, and hours into days after 35 days. The ledger does not refer to
// jobs, so it outlives them.

import { UsageReportReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { namespaceIn, overflowPrefix, trimAscii } from "@corvo/protocol";
import { perEngine } from "../../core/feature.js";
import { nanosOf } from "../../core/money.js";
import { hasRoomFor } from "../../core/quotas.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { encodeUtf8, textOf, truncateText } from "../../core/tables/bytes.js";
import type { Queue } from "../../core/tables/queues.js";
import { defaultNamespace, findNamespace, type Tenant } from "../../core/tenant.js";

declare module "../../core/state.js" {
  interface EngineOptions {
    /** A namespace's usage beyond this number of rows is counted without names. See `hasRoomFor`. The default is 200,000. */
    usageRowsMax?: number;
  }
}

export const dayMs = 86_400_000;
const hourMs = 3_600_000;
const minuteMs = 60_000;
/** For each length of period that is merged: after how long, and into which longer period. */
const merges: Record<number, { afterMs: number; intoMs: number }> = {
  [minuteMs]: { afterMs: 25 * hourMs, intoMs: hourMs },
  [hourMs]: { afterMs: 35 * dayMs, intoMs: dayMs },
};

const noTokens = { inputTokens: 0, outputTokens: 0, cacheCreationTokens: 0, cacheReadTokens: 0, costNanos: 0 };
const noUsage = { ...noTokens, count: 0 };
export type UsageTotals = typeof noUsage;
const sums = Object.keys(noUsage) as (keyof UsageTotals)[];
type Names = [queue: string, model: string, provider: string];
export type UsageRecord = UsageTotals & { startMs: number; queue: string; model: string; provider: string };

/** The key is JSON with the names and the period. A row whose `periodMs` is 0 sums all acks of a queue, for its average. */
export const usageTable = defineTable({
  kind: 6,
  owner: "namespace",
  unmetered: true,
  servingTimers: true,
  numbers: ["startMs", "periodMs", ...sums],
});
type UsageRow = RowIn<typeof usageTable>;
/** Counts merges, which make a `UsageWalk` start again. */
const merged = perEngine(() => ({ count: 0 }));

export type Usage = typeof noTokens & { model: string; provider: string };

export const emptyUsage: Usage = { ...noTokens, model: "", provider: "" };

/** Adds up two reports. The sum has the later report's model and provider, if it names them. */
export function addUsage(earlier: Usage, later: Usage): Usage {
  const sum = { ...earlier, model: later.model || earlier.model, provider: later.provider || earlier.provider };
  for (const name of Object.keys(noTokens) as (keyof typeof noTokens)[]) sum[name] += later[name];
  return sum;
}

/** Reads and normalizes a `UsageReport`. Returns undefined if it reports nothing. */
export function readUsage(bytes: Uint8Array): Usage | undefined {
  const r = new UsageReportReader().read(bytes);
  const tokens = (count: number): number => Math.max(0, Math.min(count, 1e12));
  // Names are truncated, because each combination of them is a row of the ledger.
  const name = (given: string): string => textOf(truncateText(encodeUtf8(trimAscii(given)), 128));
  const usage = {
    inputTokens: tokens(r.inputTokens),
    outputTokens: tokens(r.outputTokens),
    cacheCreationTokens: tokens(r.cacheCreationTokens),
    cacheReadTokens: tokens(r.cacheReadTokens),
    costNanos: nanosOf(r.costUsd),
    model: name(r.model),
    provider: name(r.provider),
  };
  return Object.values(usage).some(Boolean) ? usage : undefined;
}

export function addToLedger(s: State, queue: Queue, usage: Usage, isAck: boolean): void {
  const totals = { ...usage, count: 1 };
  addTotals(periodRow(s, queue.namespace, [queue.name, usage.model, usage.provider], s.logTimeMs, minuteMs), totals);
  if (!isAck) return;
  const key = JSON.stringify([queue.name]);
  const row =
    usageTable.find(s, queue.namespace, key) ??
    (hasRoom(s, queue.namespace) ? usageTable.add(s, queue.namespace, key) : undefined);
  if (row !== undefined) addTotals(row, totals);
}

function hasRoom(s: State, namespace: number): boolean {
  return hasRoomFor(s, usageTable, namespace, s.options.usageRowsMax ?? 200_000);
}

function periodRow(s: State, namespace: number, names: Names, atMs: number, periodMs: number): UsageRow {
  const startMs = Math.floor(atMs / periodMs) * periodMs;
  let key = JSON.stringify([...names, periodMs, startMs]);
  const known = usageTable.find(s, namespace, key);
  if (known !== undefined) return known;
  if (!hasRoom(s, namespace))
    key = JSON.stringify([
      namespace === 0 ? "" : `${s.namespaceNames[namespace]}::${overflowPrefix}usage`,
      "",
      "",
      periodMs,
      startMs,
    ]);
  const row = usageTable.findOrAdd(s, namespace, key);
  row.startMs = startMs;
  row.periodMs = periodMs;
  if (periodMs in merges) row.dueMs = s.servingMsAt(startMs) + periodMs + merges[periodMs].afterMs;
  return row;
}

function addTotals(to: UsageTotals, from: UsageTotals): UsageTotals {
  for (const name of sums) if (from[name] !== 0) to[name] += from[name];
  return to;
}

function namesIn(row: UsageRow): Names {
  return JSON.parse(row.key).slice(0, 3);
}

export function mergeUsage(s: State, row: UsageRow): void {
  merged(s).count++;
  const { namespace, startMs, periodMs } = row;
  const names = namesIn(row);
  const totals = addTotals({ ...noUsage }, row);
  row.remove();
  addTotals(periodRow(s, namespace, names, startMs, merges[periodMs].intoMs), totals);
}

/** Returns the cost of the current UTC day in billionths of a dollar, for the queues that `isWanted` accepts. */
export function spentToday(s: State, isWanted?: (queue: string) => boolean): number {
  const fromMs = Math.floor(s.logTimeMs / dayMs) * dayMs;
  let sum = 0;
  for (const row of usageTable.newestFirst(s)) {
    if (row.periodMs !== minuteMs) continue;
    if (row.startMs < fromMs) break; // Minutes are added in order.
    const isToday = row.startMs < fromMs + dayMs; // The clock may have been set back.
    if (isToday && (isWanted === undefined || isWanted(namesIn(row)[0]))) sum += row.costNanos;
  }
  return sum;
}

/** Returns the average cost of a queue's acks in billionths of a dollar. `queue` is the full name. */
export function averageCost(s: State, queue: string): number {
  const row = usageTable.find(s, findNamespace(s, encodeUtf8(namespaceIn(queue))), JSON.stringify([queue]));
  return row === undefined ? 0 : row.costNanos / row.count;
}

function reachesInto(row: UsageRow, fromMs: number): boolean {
  return row.periodMs !== 0 && row.startMs + row.periodMs > fromMs;
}

/** Returns the usage since the minute, hour or day that contains this time. */
export function usageSince(s: State, _tenant: Tenant, fromMs: number): UsageRecord[] {
  return [...usageTable.rows(s)]
    .filter((row) => reachesInto(row, fromMs))
    .map((row) => {
      const [queue, model, provider] = namesIn(row);
      return { startMs: row.startMs, queue, model, provider, ...addTotals({ ...noUsage }, row) };
    });
}

/**
 * How usage is grouped. Queues of a namespace other than `default` have a prefix with its name. Hours and days are in UTC,
 * by their start in RFC 3339.
 */
export type UsageGrouping = "queue" | "model" | "provider" | "namespace" | "hour" | "day";

/**
 * Sums the ledger in steps, so that it does not block other work. It includes every earlier report exactly once, and
 * possibly some that arrive in the meantime. If rows are merged in the meantime, it starts again.
 */
export class UsageWalk {
  totals = { ...noUsage };
  groups = new Map<string, UsageTotals>();
  restarts = 0;
  private lastSerial = 0;
  private merges: number;

  constructor(
    private readonly s: State,
    private readonly fromMs: number,
    private readonly by: UsageGrouping | undefined,
    private readonly isWanted: ((queue: string) => boolean) | undefined,
  ) {
    this.merges = merged(s).count;
  }

  /** Reads up to this many rows. Returns true when it has read all of them. */
  step(rows: number): boolean {
    const { s } = this;
    if (this.merges !== merged(s).count) {
      this.restarts++;
      this.merges = merged(s).count;
      this.lastSerial = 0;
      this.totals = { ...noUsage };
      this.groups = new Map();
    }
    let left = rows;
    for (const row of usageTable.rows(s, usageTable.bySerial(s, this.lastSerial))) {
      if (row.serial === this.lastSerial) continue;
      if (left-- === 0) return false;
      if (reachesInto(row, this.fromMs)) this.add(row);
      this.lastSerial = row.serial;
    }
    return true;
  }

  private add(row: UsageRow): void {
    const { by } = this;
    const [queue, model, provider] = namesIn(row);
    if (this.isWanted?.(queue) === false) return;
    addTotals(this.totals, row);
    if (by === undefined) return;
    const periodMs = by === "hour" ? hourMs : dayMs;
    const group =
      by === "hour" || by === "day"
        ? new Date(Math.floor(row.startMs / periodMs) * periodMs).toISOString().replace(".000", "")
        : { queue, model, provider, namespace: namespaceIn(queue) || defaultNamespace }[by];
    this.groups.set(group, addTotals(this.groups.get(group) ?? { ...noUsage }, row));
  }
}
