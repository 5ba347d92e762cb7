/** One bucket of one interval that is not empty. */
export interface Cell {
  column: number;
  /** From the bottom. */
  row: number;
  /** Above 0, up to 1. The root, so that few jobs are seen beside many. */
  share: number;
}

/** Fewer rows would look like one bar. */
const fewestRows = 8;
/** Without data: 5 ms to 2.5 s. */
const firstRow = 1;

/** The part of some histograms where anything is. `edges`: durations at the top, in the middle and at the bottom. */
export function heatOf(histograms: readonly (readonly bigint[])[], boundsMs: readonly bigint[]) {
  const used = boundsMs
    .map((_, i) => i)
    .filter((i) => histograms.some((each) => heightOf(each, i, boundsMs.length) > 0));
  const last = Math.min(boundsMs.length - 1, Math.max(used.at(-1) ?? 0, firstRow + fewestRows - 1));
  const first = Math.max(0, Math.min(used[0] ?? firstRow, last - fewestRows + 1));
  const rows = Math.max(1, last - first + 1);
  const most = Math.max(1, ...histograms.flatMap((each) => used.map((i) => heightOf(each, i, boundsMs.length))));
  const cells = histograms.flatMap((each, column) =>
    used.flatMap((i): Cell[] => {
      const jobs = heightOf(each, i, boundsMs.length);
      return jobs === 0 ? [] : [{ column, row: i - first, share: Math.sqrt(jobs / most) }];
    }),
  );
  const edge = (i: number): number => Number(boundsMs[i] ?? 0n);
  return {
    cells,
    rows,
    edges: [edge(last), edge(first + Math.floor(rows / 2) - 1), first === 0 ? 0 : edge(first - 1)],
  };
}

/** What took longer than the last bound counts to the last row. */
function heightOf(histogram: readonly bigint[], bucket: number, bounds: number): number {
  const jobs = Number(histogram[bucket] ?? 0n);
  return bucket === bounds - 1 ? jobs + Number(histogram[bounds] ?? 0n) : jobs;
}
