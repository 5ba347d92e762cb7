import { expect, it } from "vitest";
import { moved, periodOf, periodText, rangeOf, unzoomed } from "./zoom.js";

const now = Date.parse("2026-03-10T12:04:30Z");
const today = (from: string, to: string): string => `2026-03-10T${from}Z/2026-03-10T${to}Z`;
const shown = (value: string): string => periodText(periodOf(rangeOf(value, now), now));

it("shows the period of an address, in the shortest intervals that the server has and that fit", () => {
  expect(rangeOf(today("11:20", "11:35"), now)).toMatchObject({ steps: 15, stepMs: 60_000 });
  expect(shown(today("11:20", "11:35"))).toBe(today("11:20", "11:35"));
  expect(shown(today("06:02", "11:58"))).toBe(today("06:00", "12:00"));
  expect(shown(today("11:34", "11:35"))).toBe(today("11:30", "11:35"));
  expect(shown(today("11:50", "14:00"))).toBe(today("11:50", "12:05"));
  expect(rangeOf("2026-03-08T11:00Z/2026-03-08T12:00Z", now)).toMatchObject({ steps: 6, stepMs: 600_000 });
});

it("names the day of the end if it is far from the beginning", () => {
  expect(rangeOf("2026-03-08T11:00Z/2026-03-10T12:00Z", now).label).toMatch(/^\d+ Mar, [\d:]+ to \d+ Mar, [\d:]+$/);
});

it("shows a named range for what is no period, or too long", () => {
  for (const value of ["", "x", "x/y", today("11:35", "11:20"), today("13:00", "14:00")])
    expect(rangeOf(value, now).value).toBe("1h");
  expect(rangeOf("2020-01-01T00:00Z/2026-03-10T12:00Z", now).value).toBe("7d");
});

it("zooms around the middle, and moves no further than now", () => {
  const move = (value: string, by: { scale?: number; shift?: number }) => moved(rangeOf(value, now), now, by);
  expect(move("1h", { scale: 0.5 })).toBe(today("11:20", "11:50"));
  expect(move(today("11:20", "11:50"), { scale: 2 })).toBe(today("11:05", "12:05"));
  expect(move(today("11:20", "11:50"), { shift: -0.5 })).toBe(today("11:05", "11:35"));
  expect(move(today("11:30", "12:00"), { shift: 0.5 })).toBe(today("11:35", "12:05"));
  expect(move("7d", { scale: 2 })).toBe("7d");
});

it("goes back to the shortest range that contains the period", () => {
  const back = (value: string) => unzoomed(rangeOf(value, now), now).value;
  const periods = [today("11:55", "12:00"), today("08:00", "08:30"), "2026-03-08T11:00Z/2026-03-08T12:00Z"];
  expect(periods.map(back)).toEqual(["1h", "6h", "7d"]);
});
