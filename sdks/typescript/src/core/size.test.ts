import { expect, test } from "vitest";
import { parsePeriodMs, periodText } from "./duration.js";
import { parseSize, sizeText } from "./size.js";

test("sizes are read with their units, and written so that they read back", () => {
  expect(["10GB", "1.5 gib", "0", "1001B"].map(parseSize)).toEqual([1e10, 1.5 * 2 ** 30, 0, 1001]);
  for (const text of ["", "10", "-1GB", "GB", "10G", "99999TiB"]) expect(parseSize(text), text).toBeUndefined();
  expect([1e10, 1.5 * 2 ** 30, 0, 1001].map(sizeText)).toEqual(["10GB", "1536MiB", "0B", "1001B"]);
});

test("periods can have days, and are written so that they read back", () => {
  for (const text of ["30d", "1d12h", "1h30m", "1s500ms", "0s"]) expect(periodText(parsePeriodMs(text)!)).toBe(text);
  expect(parsePeriodMs("168h")).toBe(parsePeriodMs("7d"));
  for (const text of ["", "d", "7", "1h1d", "-1d", "1d "]) expect(parsePeriodMs(text), text).toBeUndefined();
});
