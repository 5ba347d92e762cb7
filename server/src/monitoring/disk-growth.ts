// Estimates from regular measurements how fast a node's disk fills, and when it will be full.
//
// A straight line through the free space would raise false alarms, because the log and the snapshots grow and shrink all the
// time, and because finished jobs stop growing once retention deletes them as fast as they arrive. The estimate therefore
// leaves those files out, and lets a queue's finished jobs grow only to their arrival rate times their retention (Little's law).

const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;

/**
 * Each rate is an exponential moving average over each of these spans. The long one evens out day and night. The short one
 * notices a sudden rise, but looks only a day ahead, because a busy afternoon says little about next week.
 */
const trends = [
  { spanMs: dayMs, horizonMs: 14 * dayMs },
  { spanMs: 3 * hourMs, horizonMs: dayMs },
];
/** A forecast needs this many measurements, which take five minutes. */
const measurementsMin = 30;
/** The files of other programs come and go, so they count only after an hour. */
const measurementsMinForOthers = 360;
/** Losing more than this share of the data at once is a cleanup, which says nothing about future growth. */
const cleanupShare = 0.1;

/** The state of a disk at one moment. All sizes are in bytes. */
export interface DiskMeasurement {
  /** A monotonic time. */
  atMs: number;
  freeBytes: number;
  /** The finished jobs of each queue, with their retention and their size limit, which is 0 if there is none. */
  queues: ReadonlyMap<string, { bytes: number; keepMs: number; maxBytes: number }>;
  /** The size limit for all finished jobs, or 0 for none. */
  finishedBytesMax: number;
  /** The disk space that one byte of a finished job takes together with its indexes. */
  overhead: number;
  unfinishedBytes: number;
  /** The space that other programs use. */
  otherBytes: number;
}

export interface Forecast {
  bytesPerDay: number;
  /** The time until the disk is full. It is infinite if that is not expected within two weeks. */
  fullInMs: number;
  /** The part that grows fastest. */
  cause: "finished" | "unfinished" | "other";
}

/** A sum for each of `trends`, in which older values fade. Dividing it by the sum of the elapsed times gives a rate. */
type Sums = number[];

/** The state of the moving averages, which is saved as JSON so that it survives a restart. */
export interface GrowthHistory {
  measurements: number;
  totals: Partial<Record<"elapsedMs" | Forecast["cause"], Sums>>;
  /** The bytes of the jobs that have finished in each queue. */
  arrivals: Record<string, Sums>;
}

/** Keeps moving averages of the disk's growth, and turns them into a forecast. */
export class DiskGrowth {
  private last: DiskMeasurement | undefined;

  constructor(readonly history: GrowthHistory = { measurements: 0, totals: {}, arrivals: {} }) {}

  /** Takes the next measurement. Pass undefined while the node is catching up, so that this does not count as growth. */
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
    // Jobs expire in groups, so most measurements show only arrivals.
    history.arrivals = {};
    for (const [key, { bytes }] of now.queues)
      history.arrivals[key] = add(arrivals[key], Math.max(0, bytes - (last.queues.get(key)?.bytes ?? 0)));
  }

  /** Returns the forecast of the trend that fills the disk first, or undefined if there are too few measurements. */
  forecast(): Forecast | undefined {
    const { last } = this;
    if (last === undefined || this.history.measurements < measurementsMin) return undefined;
    return trends.map((_, trend) => this.follow(trend, last)).reduce((a, b) => (b.fullInMs < a.fullInMs ? b : a));
  }

  private follow(trend: number, now: DiskMeasurement): Forecast {
    const { measurements, totals, arrivals } = this.history;
    const rate = (sums: Sums | undefined): number => (sums?.[trend] ?? 0) / totals.elapsedMs![trend];
    // Finished jobs can grow by this many bytes until retention or a size limit stops them.
    let room = 0;
    for (const [key, { bytes, keepMs, maxBytes }] of now.queues)
      room += Math.max(0, Math.min(rate(arrivals[key]) * keepMs, maxBytes || Infinity) - bytes);
    room = Math.min(room, (now.finishedBytesMax || Infinity) - finishedBytes(now));

    const finished = room > 0 ? now.overhead * Math.max(0, rate(totals.finished)) : 0;
    // The payloads of a shrinking backlog become finished jobs, so this rate can be negative.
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
