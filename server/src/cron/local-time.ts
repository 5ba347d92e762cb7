// Converts between UTC and local times, including local times that a daylight saving change skips or repeats. A local
// time is stored as the Unix milliseconds at which a UTC clock shows the same date and time.
//
// `Temporal` would be shorter, but the portable build runs on the user's Node, and some builds of Node 26 lack it.

/** No time zone has ever changed its offset by more than this. The largest change was when Samoa skipped a day. */
const windowMs = 36 * 3_600_000;

const formats = new Map<string, Intl.DateTimeFormat>();

/** Returns a time zone's offset from UTC at a given time. Throws a RangeError if the zone does not exist. */
export function offsetMs(zone: string, atMs: number): number {
  let format = formats.get(zone);
  if (format === undefined) {
    format = new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" });
    formats.set(zone, format);
  }
  const found = /GMT([+-])(\d+):(\d+)(?::(\d+))?$/.exec(format.format(atMs));
  if (found === null) return 0;
  const [, sign, hours, minutes, seconds = "0"] = found;
  return (sign === "-" ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
}

/**
 * Returns an upper bound for the local times that a zone's clocks have shown up to the Unix time `atMs`. Shortly after
 * the clocks were set back, this bound is later than the current local time.
 */
export function latestLocalMs(zone: string, atMs: number): number {
  return atMs + Math.max(offsetMs(zone, atMs), offsetMs(zone, atMs - windowMs));
}

/**
 * Converts a local time to Unix milliseconds. If a clock change repeats the local time, returns its first occurrence.
 * If a clock change skips it, returns the moment of the change.
 */
export function momentOf(zone: string, localMs: number): number {
  const before = offsetMs(zone, localMs - windowMs);
  const after = offsetMs(zone, localMs + windowMs);
  let beyond = localMs - before;
  if (before === after || offsetMs(zone, beyond) === before) return beyond;
  let last = localMs - after;
  if (offsetMs(zone, last) === after) return last;
  while (beyond - last > 1) {
    const middle = Math.floor((last + beyond) / 2);
    if (offsetMs(zone, middle) === before) last = middle;
    else beyond = middle;
  }
  return beyond;
}
