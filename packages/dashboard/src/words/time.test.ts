import { afterEach, expect, it } from "vitest";
import { clock, offsetText, precise, timesByOffset, withLocalTimes, writeTimesIn } from "./time.js";

const noon = Date.parse("2026-07-02T12:00:00.120Z");
afterEach(() => writeTimesIn(undefined));

it("writes all times in the zone that was chosen, and the day of those that are far away", () => {
  writeTimesIn("Asia/Kolkata");
  expect([clock(noon, noon), precise(noon), offsetText(noon)]).toEqual(["17:30:00", "17:30:00.120", "UTC+5:30"]);
  expect(clock(noon - 86_400_000, noon, { seconds: false })).toBe("1 Jul, 17:30");
  writeTimesIn("UTC");
  expect([withLocalTimes("paused at 2026-07-02T12:00:00.120Z", noon), offsetText(noon)]).toEqual([
    "paused at 12:00:00",
    "UTC",
  ]);
});

it("names the offset that each time has, and the year of those that are more than half a year away", () => {
  writeTimesIn("Europe/Madrid");
  const times = ["2026-10-01T12:00Z", "2026-11-01T12:00Z", "2026-12-01T12:00:30Z", "2028-07-01T12:00Z"].map(Date.parse);
  expect(timesByOffset(times, noon)).toBe(
    "in UTC+2: 1 Oct, 14:00; in UTC+1: 1 Nov, 13:00 · 1 Dec, 13:00:30; in UTC+2: 1 Jul 2028, 14:00",
  );
});
