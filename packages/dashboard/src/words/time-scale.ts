// The horizontal scale of a job's timeline. A run may work for two seconds and then wait for three days. On a linear
// scale the work would be invisible, so long periods in which nothing runs are shortened.

export interface Span {
  fromMs: number;
  /** Undefined while the span is still going on. */
  toMs?: number;
  /** True if code was running. Such a span is always drawn to scale. */
  isWork: boolean;
}

export interface TimeScale {
  totalMs: number;
  /** Converts a time to a position between 0 and 1. */
  position(ms: number): number;
  /** The periods that are shortened. */
  breaks: { fromMs: number; toMs: number }[];
}

const breakMsMin = 5000;

export function timeScale(spans: readonly Span[], nowMs: number): TimeScale {
  const { startMs, totalMs, idle } = idlePeriods(spans, nowMs);
  const lengthOf = (periods: TimeScale["breaks"]): number =>
    periods.reduce((sum, each) => sum + each.toMs - each.fromMs, 0);
  const busyMs = totalMs - lengthOf(idle);
  const breaks = idle.filter(({ fromMs, toMs }) => toMs - fromMs > busyMs);
  const linearMs = totalMs - lengthOf(breaks);
  // All breaks have the same width, and together they take at most half of the scale.
  const breakWidth = Math.max(1, linearMs) / Math.max(3, breaks.length);
  const width = Math.max(1e-3, linearMs + breaks.length * breakWidth);
  const position = (ms: number): number => {
    let offset = ms - startMs;
    for (const { fromMs, toMs } of breaks) {
      if (ms <= fromMs) break;
      offset -= (Math.min(ms, toMs) - fromMs) * (1 - breakWidth / (toMs - fromMs));
    }
    return Math.min(1, Math.max(0, offset / width));
  };
  return { totalMs, position, breaks };
}

/** Finds the longer periods in which no code runs and no span starts or finishes. */
function idlePeriods(spans: readonly Span[], nowMs: number) {
  const points: [ms: number, change: number][] = [];
  for (const { fromMs, toMs = Math.max(fromMs, nowMs), isWork } of spans)
    points.push([fromMs, isWork ? 1 : 0], [toMs, isWork ? -1 : 0]);
  points.sort((a, b) => a[0] - b[0]);
  const startMs = points[0]?.[0] ?? nowMs;
  const idle: TimeScale["breaks"] = [];
  let [running, fromMs] = [0, startMs];
  for (const [toMs, change] of points) {
    if (running === 0 && toMs - fromMs >= breakMsMin) idle.push({ fromMs, toMs });
    running += change;
    fromMs = toMs;
  }
  return { startMs, totalMs: fromMs - startMs, idle };
}
