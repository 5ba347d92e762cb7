// Parses durations in the syntax of Go's `time.ParseDuration`, which the API and the server's flags use, and the
// `@every` intervals of schedules.
import { rangeIs } from "./utf8.js";

const msPerUnit = { h: 3_600_000, m: 60_000, s: 1_000 } as const;
/** The longest duration that Go can represent, which is 2^63 - 1 nanoseconds. */
const durationMsMax = 9_223_372_036_854;

/**
 * Parses a duration such as `1h30m`, `1.5s`, `250ms` or `0` without allocating. The result is rounded up to whole
 * milliseconds, so that no timer fires early. Returns NaN if the range is empty or is not a duration.
 */
export function durationMs(buf: Uint8Array, start = 0, end = buf.length): number {
  let pos = start;
  let negative = false;
  if (pos < end && (buf[pos] === 0x2b || buf[pos] === 0x2d)) negative = buf[pos++] === 0x2d;
  if (pos >= end) return Number.NaN;
  if (pos + 1 === end && buf[pos] === 0x30) return 0;
  let ms = 0;
  let ns = 0;
  while (pos < end) {
    let whole = 0;
    let fraction = 0;
    let scale = 1;
    let digits = 0;
    for (; pos < end && buf[pos] >= 0x30 && buf[pos] <= 0x39; pos++, digits++) whole = whole * 10 + buf[pos] - 0x30;
    if (pos < end && buf[pos] === 0x2e) {
      for (pos++; pos < end && buf[pos] >= 0x30 && buf[pos] <= 0x39; pos++, digits++) {
        if (scale >= 1e15) continue; // more digits than any unit needs
        fraction = fraction * 10 + buf[pos] - 0x30;
        scale *= 10;
      }
    }
    if (digits === 0 || whole > durationMsMax * 1e6) return Number.NaN;
    const c = pos < end ? buf[pos++] : 0;
    const next = pos < end ? buf[pos] : 0;
    let unitNs: number;
    if (c === 0x6d && next === 0x73) {
      unitNs = 1e6;
      pos++;
    } else if (c === 0x68) unitNs = msPerUnit.h * 1e6;
    else if (c === 0x6d) unitNs = msPerUnit.m * 1e6;
    else if (c === 0x73) unitNs = msPerUnit.s * 1e6;
    else if ((c === 0x6e || c === 0x75) && next === 0x73) {
      unitNs = c === 0x6e ? 1 : 1e3;
      pos++;
    } else if (
      ((c === 0xc2 && next === 0xb5) || (c === 0xce && next === 0xbc)) &&
      pos + 1 < end &&
      buf[pos + 1] === 0x73
    ) {
      unitNs = 1e3; // the micro sign and the Greek letter
      pos += 2;
    } else return Number.NaN;
    if (unitNs >= 1e6) ms += whole * (unitNs / 1e6);
    else {
      const perMs = 1e6 / unitNs;
      ms += Math.floor(whole / perMs);
      ns += (whole % perMs) * unitNs;
    }
    const part = Math.trunc(fraction * (unitNs / scale));
    ms += Math.floor(part / 1e6);
    ns += part % 1e6;
    if (ms > durationMsMax) return Number.NaN;
  }
  ms += negative ? Math.floor(ns / 1e6) : Math.ceil(ns / 1e6);
  return negative ? 0 - ms : ms;
}

/** Parses a duration in a string to milliseconds. Returns NaN if the text is not a duration. */
export function parseDuration(text: string): number {
  const bytes = new TextEncoder().encode(text);
  return durationMs(bytes, 0, bytes.length);
}

/** Works like `parseDuration`, but the text can start with days, as in `7d` or `1d12h`. */
export function parseDurationWithDays(text: string): number {
  const [, days, rest] = /^(?:([0-9]{1,6})d)?(.*)$/s.exec(text) ?? [];
  if (days === undefined) return parseDuration(text);
  return Number(days) * 86_400_000 + (rest === "" ? 0 : parseDuration(rest));
}

const everyPrefix = "@every ";

/**
 * Parses a fixed interval such as `@every 5m` to milliseconds. Returns 0 if the text is a cron expression instead, and
 * -1 if the interval is not a duration between one second and one year.
 */
export function everyMs(buf: Uint8Array, start: number, end: number): number {
  if (end - start < everyPrefix.length || !rangeIs(buf, start, start + everyPrefix.length, everyPrefix)) {
    return end - start >= 6 && rangeIs(buf, start, start + 6, "@every") ? -1 : 0;
  }
  let from = start + everyPrefix.length;
  let to = end;
  while (from < to && buf[from] === 0x20) from++;
  while (to > from && buf[to - 1] === 0x20) to--;
  const ms = durationMs(buf, from, to);
  return ms >= 1000 && ms <= 366 * 86_400_000 ? ms : -1;
}

/** Formats a duration like `45s`, `3m20s` or `2h5m`. */
export function durationText(ms: number): string {
  const seconds = Math.max(1, Math.round(ms / 1000));
  const minutes = Math.floor(seconds / 60);
  if (minutes === 0) return `${seconds}s`;
  return minutes < 60 ? `${minutes}m${seconds % 60}s` : `${Math.floor(minutes / 60)}h${minutes % 60}m`;
}
