// The statistics for comparing two rates that were measured in alternating pairs.

/** Contains the true median with a probability of at least 95 %, for any distribution (order statistics of the sign test). */
export function medianInterval(values: readonly number[]): [low: number, high: number] {
  const sorted = values.toSorted((a, b) => a - b);
  const outside = Math.max(0, Math.floor((sorted.length - 1 - 1.96 * Math.sqrt(sorted.length)) / 2));
  return [sorted[outside], sorted[sorted.length - 1 - outside]];
}
