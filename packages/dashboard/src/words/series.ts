// The time ranges of charts, and calculations on their data.
import type { StatsPoint } from "@corvo/gen/corvo/v1/stats_pb.js";
import { duration } from "./numbers.js";
import { msOf } from "./time.js";

const minuteMs = 60_000;

/** A period and the intervals that charts divide it into. */
export interface Range {
  /** The range as it is written in addresses. */
  value: string;
  label: string;
  steps: number;
  stepMs: number;
  /** The end of the period that the user has zoomed to. Without it, the period reaches up to now. */
  toMs?: number;
}

export const ranges: readonly Range[] = [
  { value: "15m", label: "Last 15 minutes", steps: 15, stepMs: minuteMs },
  { value: "1h", label: "Last hour", steps: 60, stepMs: minuteMs },
  { value: "6h", label: "Last 6 hours", steps: 72, stepMs: 5 * minuteMs },
  { value: "24h", label: "Last 24 hours", steps: 72, stepMs: 20 * minuteMs },
  { value: "7d", label: "Last 7 days", steps: 84, stepMs: 120 * minuteMs },
];

/** The activity in one interval. */
export interface Step {
  points: readonly StatsPoint[];
  /** Its length so far. */
  seconds: number;
}

/** An interval that has just begun says little about a rate, so it is left out until it has this length. */
const shortestMs = 15_000;

/** Returns one value for each interval, oldest first, although the server leaves out minutes without activity. */
export function eachStep<T>(
  points: readonly StatsPoint[],
  nowMs: number,
  { steps, stepMs, toMs }: Pick<Range, "steps" | "stepMs" | "toMs">,
  of: (step: Step) => T,
): T[] {
  const last = lastStepMs(nowMs, { stepMs, toMs }) / stepMs;
  const groups = Array.from({ length: steps }, (): StatsPoint[] => []);
  for (const point of points) groups[Math.floor((msOf(point.at) ?? 0) / stepMs) - last + steps - 1]?.push(point);
  return groups.map((group, i) => {
    const passedMs = i === steps - 1 ? Math.min(stepMs, nowMs - last * stepMs) : stepMs;
    return of({ points: group, seconds: passedMs / 1000 });
  });
}

/** When the last interval of `eachStep` begins. */
export function lastStepMs(nowMs: number, { stepMs, toMs = Infinity }: Pick<Range, "stepMs" | "toMs">): number {
  return Math.min(Math.floor((nowMs - shortestMs) / stepMs) * stepMs, toMs - stepMs);
}

/** The sum of a number of all points. */
export function sumOf({ points }: Step, of: (point: StatsPoint) => bigint): number {
  return points.reduce((sum, point) => sum + Number(of(point)), 0);
}

/** The average per minute. A minute that has only begun shows what has happened so far, never more. */
export function perMinute(step: Step, of: (point: StatsPoint) => bigint): number {
  return sumOf(step, of) / Math.max(1, step.seconds / 60);
}

/**
 * Says what a histogram knows about a quantile, which is the bucket that it lies in, like `1m–5m`. Returns undefined if
 * the histogram is empty.
 */
export function quantileText(
  buckets: readonly bigint[],
  boundsMs: readonly bigint[],
  share: number,
): string | undefined {
  let left = share * buckets.reduce((sum, each) => sum + Number(each), 0);
  if (left === 0) return undefined;
  const at = buckets.findIndex((size) => (left -= Number(size)) <= 0);
  const bound = (i: number): string => duration(Number(boundsMs[i])).replace(/ 00[ms]$/, "");
  if (at === 0) return `≤ ${bound(0)}`;
  return at < boundsMs.length ? `${bound(at - 1)}–${bound(at)}` : `> ${bound(at - 1)}`;
}

/**
 * Estimates a quantile of a histogram, for example 0.95. It assumes that the values within a bucket are evenly spread.
 */
export function quantile(buckets: readonly bigint[], bounds: readonly bigint[], share: number): number | undefined {
  const total = buckets.reduce((sum, each) => sum + Number(each), 0);
  if (total === 0) return undefined;
  let left = total * share;
  for (const [i, bucket] of buckets.entries()) {
    const size = Number(bucket);
    const from = i === 0 ? 0 : Number(bounds[i - 1]);
    const to = i < bounds.length ? Number(bounds[i]) : from;
    if (size > 0 && left <= size) return from + (to - from) * (left / size);
    left -= size;
  }
  return Number(bounds.at(-1));
}

/** Adds histograms of the same buckets. */
export function addUp(histograms: readonly (readonly bigint[])[]): bigint[] {
  const sum: bigint[] = [];
  for (const each of histograms) for (const [i, value] of each.entries()) sum[i] = (sum[i] ?? 0n) + value;
  return sum;
}

/** A round number at or above the largest value, for the top of an axis. */
export function roundUp(value: number): number {
  if (value <= 0) return 1;
  const size = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 5, 10].map((step) => step * size).find((step) => step >= value) ?? 10 * size;
}
