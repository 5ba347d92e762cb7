import { expect, it } from "vitest";
import { heatOf } from "./heat.js";

const bounds = [5n, 10n, 25n, 50n, 100n, 250n, 500n, 1000n, 2500n, 5000n];
const histogram = (jobs: Readonly<Record<number, bigint>>) => Array.from({ length: 11 }, (_, i) => jobs[i] ?? 0n);

it("shows the buckets that have jobs, the most in full colour", () => {
  const { cells, rows, edges } = heatOf([histogram({ 6: 4n }), histogram({ 7: 1n })], bounds);
  expect(edges).toEqual([2500, 100, 5]);
  expect(rows).toBe(8);
  expect(cells).toEqual([
    { column: 0, row: 5, share: 1 },
    { column: 1, row: 6, share: 0.5 },
  ]);
});

it("counts jobs above the last bound in the last row, and draws nothing without jobs", () => {
  expect(heatOf([histogram({ 9: 1n, 10: 3n })], bounds).cells).toEqual([{ column: 0, row: 7, share: 1 }]);
  expect(heatOf([histogram({})], bounds)).toMatchObject({ cells: [], edges: [2500, 100, 5] });
  expect(heatOf([], []).cells).toEqual([]);
});
