// Converts between instants and what a clock in the selected time zone shows, such as `2026-05-01T09:30`.
import { offsetText } from "./time.js";

const dayMs = 86_400_000;

/** The selected zone's offset at an instant, like `+05:30` or `Z`. */
function offsetAt(ms: number): string {
  const [, sign, hours, minutes = "00"] = /([+-])(\d+)(?::(\d+))?/.exec(offsetText(ms)) ?? [];
  return sign === undefined ? "Z" : `${sign}${hours.padStart(2, "0")}:${minutes}`;
}

/** Returns the value for a `datetime-local` field. It has seconds only if they are not 0. */
export function wallTime(ms: number): string {
  const aheadMs = -Date.parse(`1970-01-01T00:00${offsetAt(ms)}`);
  return new Date(ms + aheadMs).toISOString().replace(/((:00)?\.000)?Z$/, "");
}

/**
 * Adds the offset that the selected zone has at a wall time. A time that occurs twice means its first occurrence.
 * Returns undefined for a time that the zone skips.
 */
export function withOffset(wall: string): string | undefined {
  const nearMs = Date.parse(`${wall}Z`);
  if (Number.isNaN(nearMs)) return undefined;
  const offsets = [offsetAt(nearMs - dayMs), offsetAt(nearMs + dayMs)];
  const offset = offsets.find((each) => offsetAt(Date.parse(wall + each)) === each);
  return offset && wall + offset;
}
