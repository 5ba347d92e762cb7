// Formats times and durations for responses and log lines.

/** Formats a time in RFC 3339 with milliseconds. */
export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** Formats a time in RFC 3339 without the fraction of a second. */
export function wholeSeconds(ms: number): string {
  return isoTime(ms).replace(/\.\d+Z$/, "Z");
}

export { durationText } from "@corvo/protocol";
