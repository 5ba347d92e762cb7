import type { CountRecord, UsageTotals, WorkerRecord } from "@corvo/engine";
import type { Measured, UsageAccess } from "./interfaces.js";

/** How numbers and lists of several shards become one. */

type Durations = Measured["waiting"];

/** Adds up all numbers, also those in lists. */
function sumOf<T extends object>(records: readonly T[], kept: readonly (keyof T)[] = []): T {
  const sum = { ...records[0] };
  for (const name of Object.keys(sum) as (keyof T)[]) {
    if (kept.includes(name)) continue;
    const values = records.map((one) => one[name]);
    const [first] = values;
    if (typeof first === "number") sum[name] = (values as number[]).reduce((a, b) => a + b) as T[keyof T];
    else if (Array.isArray(first))
      sum[name] = first.map((_, i) => (values as number[][]).reduce((a, list) => a + list[i], 0)) as T[keyof T];
  }
  return sum;
}

/** Outcomes of the children of one parent, or nothing. */
export function sumOfFamilies<T extends object>(found: readonly (T | undefined)[]): T | undefined {
  const there = found.filter((one) => one !== undefined);
  return there.length === 0 ? undefined : sumOf(there);
}

const tenMinutesMs = 600_000;

/**
 * Statistics by minute. A shard keeps those of the last day by minute and older ones by ten minutes, when its next entry
 * arrives; so one may still have minutes where another has tens, and these minutes are added up.
 */
export function mergedCounts(lists: readonly (readonly CountRecord[])[]): CountRecord[] {
  const there = lists.filter((list) => list.length > 0);
  if (there.length <= 1) return [...(there[0] ?? [])];
  const tens = new Set(there.flat().flatMap(({ atMs, spanMs }) => (spanMs === tenMinutesMs ? [atMs] : [])));
  const slots = new Map<string, CountRecord[]>();
  for (const one of there.flat()) {
    const ten = Math.floor(one.atMs / tenMinutesMs) * tenMinutesMs;
    const [atMs, spanMs] = tens.has(ten) ? [ten, tenMinutesMs] : [one.atMs, one.spanMs];
    const key = `${atMs} ${spanMs}`;
    const slot = slots.get(key);
    if (slot === undefined) slots.set(key, [{ ...one, atMs, spanMs }]);
    else slot.push(one);
  }
  return Array.from(slots.values(), (records) => sumOf(records, ["atMs", "spanMs"])).sort((a, b) => a.atMs - b.atMs);
}

/** Jobs of one worker that are listed. */
const jobIdsMax = 100;

/** A worker that fetches from several shards is one worker. */
export function mergedWorkers(lists: readonly (readonly WorkerRecord[])[]): WorkerRecord[] {
  const found = new Map<string, WorkerRecord>();
  for (const one of lists.flat()) {
    const key = `${one.id}\0${one.namespace === "default" ? "" : one.namespace}`;
    const other = found.get(key);
    if (other === undefined) {
      found.set(key, one);
      continue;
    }
    const { hostname } = one.lastHeartbeatMs > other.lastHeartbeatMs ? one : other;
    found.set(key, {
      ...one,
      hostname,
      queues: [...new Set([...other.queues, ...one.queues])],
      lastHeartbeatMs: Math.max(one.lastHeartbeatMs, other.lastHeartbeatMs),
      startedMs: Math.min(one.startedMs, other.startedMs),
      active: one.active + other.active,
      jobIds: [...other.jobIds, ...one.jobIds].slice(0, jobIdsMax),
    });
  }
  return [...found.values()];
}

/** Histograms for metrics. Read when they are asked for, because shards replace theirs. */
export function mergedMeasured(of: () => readonly Measured[]): Measured {
  const durations = (name: "waiting" | "running"): Durations => {
    const all = of().map((one) => one[name]);
    const counts = all[0].counts.map((_, i) => all.reduce((sum, one) => sum + one.counts[i], 0));
    return { counts, sumMs: all.reduce((sum, one) => sum + one.sumMs, 0) };
  };
  return {
    get waiting() {
      return durations("waiting");
    },
    get running() {
      return durations("running");
    },
    get staleFences() {
      return of().reduce((sum, one) => sum + one.staleFences, 0);
    },
    reset: () => {
      for (const one of of()) one.reset();
    },
  };
}

/** The usage ledgers of all shards, one after another. */
export class UsageOfAll implements UsageAccess {
  constructor(private readonly walks: readonly UsageAccess[]) {}

  /** Those before it are finished. */
  private at = 0;

  step(rows: number): boolean {
    if (this.walks[this.at].step(rows)) this.at++;
    return this.at === this.walks.length;
  }
  get restarts(): number {
    return Math.max(...this.walks.map(({ restarts }) => restarts));
  }
  get totals(): UsageTotals {
    return sumOf(this.walks.map(({ totals }) => totals));
  }
  get groups(): Map<string, UsageTotals> {
    const lists = new Map<string, UsageTotals[]>();
    for (const { groups } of this.walks)
      for (const [name, totals] of groups) lists.set(name, [...(lists.get(name) ?? []), totals]);
    return new Map(Array.from(lists, ([name, totals]) => [name, sumOf(totals)]));
  }
}
