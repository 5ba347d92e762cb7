import { afterEach, expect, it } from "vitest";
import { clock, offsetText, precise, withLocalTimes, writeTimesIn } from "./time.js";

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
