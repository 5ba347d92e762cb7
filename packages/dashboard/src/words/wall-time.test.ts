import { afterEach, expect, it } from "vitest";
import { writeTimesIn } from "./time.js";
import { wallTime, withOffset } from "./wall-time.js";

afterEach(() => writeTimesIn(undefined));

it.each([
  ["UTC", "2026-07-02T00:00", "Z"],
  ["Asia/Kolkata", "2026-07-02T00:00:30", "+05:30"],
  ["America/St_Johns", "2026-01-02T23:59:00.250", "-03:30"],
  ["Europe/Madrid", "2026-03-29T01:59", "+01:00"],
  ["Europe/Madrid", "2026-03-29T03:00", "+02:00"],
  ["Europe/Madrid", "2026-10-25T02:30", "+02:00"],
  ["Europe/Madrid", "2026-10-25T03:00", "+01:00"],
])("in %s, %s has the offset %s", (zone, wall, offset) => {
  writeTimesIn(zone);
  expect(withOffset(wall)).toBe(wall + offset);
  expect(wallTime(Date.parse(wall + offset))).toBe(wall);
});

it("has no offset for a time that the change to summer time skips", () => {
  writeTimesIn("Europe/Madrid");
  expect(withOffset("2026-03-29T02:30")).toBeUndefined();
});
