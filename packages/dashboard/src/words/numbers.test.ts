import { expect, it } from "vitest";
import { age, amount, bytes, count, duration, exact, money, rate } from "./numbers.js";

it("writes numbers as short as they can be read", () => {
  expect([0, 9_999, 12_345, 99_960, 999_949, 999_950, 1_234_567, 12_345_678n].map(amount)).toEqual([
    "0",
    "9,999",
    "12.3k",
    "100k",
    "1,000k",
    "1M",
    "1.2M",
    "12.3M",
  ]);
  expect([0, 0.01, 0.42, 9.96, 842.4].map(rate)).toEqual(["0", "<0.1", "0.4", "10", "842"]);
  expect([0, 0.0042, 0.05, 1.374, 1204.4].map(money)).toEqual(["$0", "$0.0042", "$0.05", "$1.37", "$1,204"]);
  expect([999.5, -123_456, 2n ** 63n - 1n].map(exact)).toEqual(["1,000", "-123,456", "9,223,372,036,854,775,807"]);
  expect([12, 3_400, 210_000_000_000].map(bytes)).toEqual(["12 B", "3.4 KB", "210 GB"]);
  expect([count(1, "job"), count(1200, "job")]).toEqual(["1 job", "1,200 jobs"]);
});

it("writes time spans with two units at most", () => {
  expect([0, 812, 1_200, 59_700, 252_000, 21_300_000, 273_600_000].map(duration)).toEqual([
    "0 ms",
    "812 ms",
    "1.2 s",
    "1m 00s",
    "4m 12s",
    "5h 55m",
    "3d 4h",
  ]);
  expect([400, 1_900, 61_000].map(age)).toEqual(["now", "1 s", "1m 01s"]);
});
