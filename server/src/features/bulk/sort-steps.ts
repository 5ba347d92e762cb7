// Sorts a long list without blocking the event loop. The sort is a generator, and other work can run whenever it
// yields.

/** The number of items that the sort processes before it yields to let other work run. */
const stepItems = 5_000;

/**
 * Returns a sorted copy of the list. It is a stable merge sort, which sorts short runs and then merges them in pairs.
 */
export function* sortSteps<T>(items: readonly T[], compare: (a: T, b: T) => number): Generator<void, T[]> {
  let runs: T[][] = [];
  for (let from = 0; from < items.length; from += stepItems) {
    runs.push(items.slice(from, from + stepItems).sort(compare));
    yield;
  }
  while (runs.length > 1) {
    const longer: T[][] = [];
    for (let i = 0; i < runs.length; i += 2)
      longer.push(i + 1 === runs.length ? runs[i] : yield* mergeSteps(runs[i], runs[i + 1], compare));
    runs = longer;
  }
  return runs[0] ?? [];
}

function* mergeSteps<T>(a: readonly T[], b: readonly T[], compare: (a: T, b: T) => number): Generator<void, T[]> {
  const merged: T[] = [];
  for (let i = 0, k = 0; i < a.length || k < b.length;) {
    merged.push(k === b.length || (i < a.length && compare(a[i], b[k]) <= 0) ? a[i++] : b[k++]);
    if (merged.length % stepItems === 0) yield;
  }
  return merged;
}
