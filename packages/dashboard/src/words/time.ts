import type { Timestamp } from "@bufbuild/protobuf/wkt";

/** Milliseconds since 1970. Undefined: the field is absent. */
export function msOf(at: Timestamp | undefined): number | undefined {
  return at === undefined ? undefined : Number(at.seconds) * 1000 + at.nanos / 1e6;
}

function formatsOf(timeZone: string | undefined) {
  // Each takes milliseconds to make, so it is made when it is first used.
  const format = (options: Intl.DateTimeFormatOptions) => {
    let made: Intl.DateTimeFormat | undefined;
    return () => (made ??= new Intl.DateTimeFormat("en-GB", { timeZone, ...options }));
  };
  return {
    isOwn: timeZone === undefined,
    second: format({ hour: "2-digit", minute: "2-digit", second: "2-digit" }),
    day: format({ day: "numeric", month: "short" }),
    dayOfYear: format({ day: "numeric", month: "short", year: "numeric" }),
    full: format({ dateStyle: "medium", timeStyle: "long" }),
    offset: format({ timeZoneName: "shortOffset" }),
  };
}

let formats = formatsOf(undefined);

/** Writes all times in this zone from now on. Undefined: in that of the reader's computer. */
export function writeTimesIn(timeZone: string | undefined): void {
  formats = formatsOf(timeZone);
}

const two = (value: number): string => String(value).padStart(2, "0");

/** `12:04:31`. `Date` knows the zone of this computer without `Intl`, whose first use delays the first numbers of a page. */
function timeOfDay(ms: number): string {
  if (!formats.isOwn) return formats.second().format(ms);
  const date = new Date(ms);
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(":");
}

/** `UTC+1`. */
export function offsetText(ms: number): string {
  if (formats.isOwn) {
    const behind = new Date(ms).getTimezoneOffset();
    const [hours, minutes] = [Math.floor(Math.abs(behind) / 60), Math.abs(behind) % 60];
    return behind === 0 ? "UTC" : `UTC${behind > 0 ? "-" : "+"}${hours}${minutes === 0 ? "" : `:${two(minutes)}`}`;
  }
  const part = formats
    .offset()
    .formatToParts(ms)
    .find(({ type }) => type === "timeZoneName");
  return part?.value.replace("GMT", "UTC").replace(/\+0$/, "") ?? "UTC";
}

/** `12:04:31`, with the day if it is more than 20 hours away, and the year if it is more than half a year away. */
export function clock(ms: number, nowMs: number, { seconds = true } = {}): string {
  const time = timeOfDay(ms).slice(0, seconds ? 8 : 5);
  const hours = Math.abs(nowMs - ms) / 3_600_000;
  if (hours < 20) return time;
  return `${(hours < 182 * 24 ? formats.day : formats.dayOfYear)().format(ms)}, ${time}`;
}

/** `in UTC+1: 1 Mar, 13:00; in UTC+2: 1 Apr, 14:00 · 1 May, 14:00`: the offset is named again where it changes. */
export function timesByOffset(times: readonly number[], nowMs: number): string {
  const texts = times.map((ms, index) => {
    const time = clock(ms, nowMs, { seconds: ms % 60_000 >= 1000 });
    if (index > 0 && offsetText(ms) === offsetText(times[index - 1])) return ` · ${time}`;
    return `${index > 0 ? "; " : ""}in ${offsetText(ms)}: ${time}`;
  });
  return texts.join("");
}

/** `12:04:31.120`. */
export function precise(ms: number): string {
  return `${timeOfDay(ms)}.${String(Math.floor(ms) % 1000).padStart(3, "0")}`;
}

/** For tooltips: the time with its zone, then UTC. */
export function bothZones(ms: number): string {
  return `${formats.full().format(ms)}\n${new Date(ms).toISOString()}`;
}

/** Sentences of the server have times in UTC. Readers get theirs. */
export function withLocalTimes(text: string, nowMs: number): string {
  return text.replace(/\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d+)?Z/g, (time) => clock(Date.parse(time), nowMs));
}
