// Estimates from regular measurements how fast a node's disk is filling, and when it will be full.
//
// Extrapolating the free space linearly would raise false alarms. The Raft log and the snapshots grow and shrink all
// the time, so the estimate leaves them out. The space for finished jobs stops growing once retention deletes them as
// fast as they arrive, so the estimate caps it, for each queue, at the arrival rate times the retention period
// (Little's law).

const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;

/**
 * Each growth rate is tracked as two exponential moving averages. `spanMs` is the averaging period, and `horizonMs` is
 * how far ahead that average is used to forecast. The long average evens out day and night. The short average notices a
 * sudden rise, but forecasts only one day, because a busy afternoon says little about next week.
 */
const trends = [
  { spanMs: dayMs, horizonMs: 14 * dayMs },
  { spanMs: 3 * hourMs, horizonMs: dayMs },
];
/** No forecast is made until there are this many measurements, which takes five minutes. */
const measurementsMin = 30;
/**
 * The disk forecast ignores other programs' files until it has this many measurements (one hour), because such files
 * are often temporary.
 */
const measurementsMinForOthers = 360;
/**
 * If the total size of finished jobs drops by more than this fraction between two measurements, the drop is treated as
 * a one-time cleanup and left out of the growth rate.
 */
const cleanupShare = 0.1;

/** The state of a disk at one moment. All sizes are in bytes. */
export interface DiskMeasurement {
  /** When the measurement was taken, in milliseconds on the monotonic clock. */
  atMs: number;
  freeBytes: number;
  /** For each queue: the size of its finished jobs, their retention period, and their size limit (0 for no limit). */
  queues: ReadonlyMap<string, { bytes: number; keepMs: number; maxBytes: number }>;
  /** The size limit for all finished jobs, or 0 for none. */
  finishedBytesMax: number;
  /** The factor by which indexes increase the disk usage of finished jobs. For example, 1.2 means 20% extra. */
  overhead: number;
  unfinishedBytes: number;
  /** The space that other programs use. */
  otherBytes: number;
}

export interface Forecast {
  bytesPerDay: number;
  /** The time until the disk is full. It is infinite if that is not expected within two weeks. */
  fullInMs: number;
  /** The kind of data that grows fastest: finished jobs, unfinished jobs, or other programs' files. */
  cause: "finished" | "unfinished" | "other";
}

/**
 * One running total, such as bytes added or time elapsed, kept once for each averaging period in `trends`. Older
 * contributions to a total decay exponentially. To get a growth rate, divide a total of bytes by the total of elapsed
 * time for the same period.
 */
type Sums = number[];

/** The state of the moving averages, which is saved as JSON so that it survives a restart. */
export interface GrowthHistory {
  measurements: number;
  totals: Partial<Record<"elapsedMs" | Forecast["cause"], Sums>>;
  /** For each queue, the running sums of the bytes that newly finished jobs have added. */
  arrivals: Record<string, Sums>;
}

/** Keeps moving averages of the disk's growth, and turns them into a forecast. */
export class DiskGrowth {
  private last: DiskMeasurement | undefined;

  constructor(readonly history: GrowthHistory = { measurements: 0, totals: {}, arrivals: {} }) {}

  /**
   * Adds a measurement to the moving averages. Pass undefined while the node is catching up with the leader, so that
   * the data it copies does not count as growth.
   */
  observe(now: DiskMeasurement | undefined): void {
    const { last, history } = this;
    this.last = now;
    if (last === undefined || now === undefined) return;
    const elapsedMs = now.atMs - last.atMs;
    const weights = trends.map(({ spanMs }) => Math.exp(-elapsedMs / spanMs));
    const add = (sums: Sums | undefined, value: number) =>
      weights.map((weight, i) => (sums?.[i] ?? 0) * weight + value);
    const { totals, arrivals } = history;
    const finished = finishedBytes(now) - finishedBytes(last);
    history.measurements++;
    history.totals = {
      elapsedMs: add(totals.elapsedMs, elapsedMs),
      finished: add(totals.finished, -finished > cleanupShare * finishedBytes(last) ? 0 : finished),
      unfinished: add(totals.unfinished, now.unfinishedBytes - last.unfinishedBytes),
      other: add(totals.other, now.otherBytes - last.otherBytes),
    };
    // The bytes that newly finished jobs add to a queue are estimated from the increase in the queue's stored size.
    // Deletions would distort that estimate, but old jobs are deleted in occasional large batches, so most measurements
    // are unaffected.
    history.arrivals = {};
    for (const [key, { bytes }] of now.queues)
      history.arrivals[key] = add(arrivals[key], Math.max(0, bytes - (last.queues.get(key)?.bytes ?? 0)));
  }

  /**
   * Forecasts when the disk will be full, from both the long-term and the short-term growth rate, and returns the more
   * pessimistic forecast. Returns undefined if there are too few measurements.
   */
  forecast(): Forecast | undefined {
    const { last } = this;
    if (last === undefined || this.history.measurements < measurementsMin) return undefined;
    return trends.map((_, trend) => this.follow(trend, last)).reduce((a, b) => (b.fullInMs < a.fullInMs ? b : a));
  }

  private follow(trend: number, now: DiskMeasurement): Forecast {
    const { measurements, totals, arrivals } = this.history;
    const rate = (sums: Sums | undefined): number => (sums?.[trend] ?? 0) / totals.elapsedMs![trend];
    // `room` is the number of bytes by which finished jobs can still grow before the retention period or a size limit
    // caps them.
    let room = 0;
    for (const [key, { bytes, keepMs, maxBytes }] of now.queues)
      room += Math.max(0, Math.min(rate(arrivals[key]) * keepMs, maxBytes || Infinity) - bytes);
    room = Math.min(room, (now.finishedBytesMax || Infinity) - finishedBytes(now));

    const finished = room > 0 ? now.overhead * Math.max(0, rate(totals.finished)) : 0;
    // The growth rate of unfinished jobs can be negative. While a backlog shrinks, its payloads move from the
    // unfinished total to the finished total.
    const unfinished = rate(totals.unfinished);
    const other = measurements < measurementsMinForOthers ? 0 : Math.max(0, rate(totals.other));
    const total = Math.max(0, finished + unfinished + other);
    const fullInMs = Math.max(
      timeToFill(now.freeBytes, total),
      timeToFill(now.freeBytes - now.overhead * Math.max(0, room), unfinished + other),
    );
    return {
      bytesPerDay: total * dayMs,
      fullInMs: fullInMs <= trends[trend].horizonMs ? fullInMs : Infinity,
      cause: finished >= Math.max(unfinished, other) ? "finished" : unfinished >= other ? "unfinished" : "other",
    };
  }
}

function timeToFill(bytes: number, bytesPerMs: number): number {
  return bytes <= 0 ? 0 : bytes / Math.max(0, bytesPerMs);
}

function finishedBytes({ queues }: DiskMeasurement): number {
  let sum = 0;
  for (const { bytes } of queues.values()) sum += bytes;
  return sum;
}
