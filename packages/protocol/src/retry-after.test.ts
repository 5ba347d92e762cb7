// Checks the forms of `Retry-After` that RFC 9110 defines, and some that it does not.
import { expect, test } from "vitest";
import { retryAfterMsOf } from "./retry-after.js";

const nowMs = Date.UTC(2026, 10, 6, 8, 49, 0);
const waitMs = (value: string | undefined, date?: string) => retryAfterMsOf({ "retry-after": value, date }, nowMs);

test.each([
  ["120", 120_000],
  ["0", 0],
  ["007", 7000],
  ["Fri, 06 Nov 2026 08:49:37 GMT", 37_000],
  ["Friday, 06-Nov-26 08:49:37 GMT", 37_000],
  ["Fri Nov  6 08:49:37 2026", 37_000],
  ["Mon Nov 16 08:49:00 2026", 10 * 86_400_000],
  ["Fri, 06 Nov 2026 08:49:60 GMT", 60_000],
  ["Fri, 31 Dec 1999 23:59:59 GMT", 0],
  ["Friday, 06-Nov-76 08:49:00 GMT", Date.UTC(2076, 10, 6, 8, 49) - nowMs],
  ["Sunday, 06-Nov-77 08:49:00 GMT", 0],
])("%j asks for a wait of %i ms", (value, ms) => {
  expect(waitMs(value)).toBe(ms);
});

test.each([
  undefined,
  "",
  "-5",
  "1.5",
  "1e3",
  "soon",
  "2026-11-06T08:49:37Z",
  "Fri, 06 Nov 2026 08:49:37 CET",
  "Tue, 31 Nov 2026 08:49:37 GMT",
  "Fri, 06 Nov 2026 24:00:00 GMT",
])("%j is ignored", (value) => {
  expect(waitMs(value)).toBeUndefined();
});

test("a date is measured by the clock of the server that has sent it", () => {
  expect(waitMs("Fri, 06 Nov 2026 07:00:30 GMT", "Fri, 06 Nov 2026 07:00:00 GMT")).toBe(30_000);
  expect(waitMs("Fri, 06 Nov 2026 08:49:37 GMT", "yesterday")).toBe(37_000);
});
