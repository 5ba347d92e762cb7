// Parses the values that users type in flags and arguments: times, integers, tags and words from a fixed list.
// Each function takes the flag's name for its error, and suggests a correction where it can.

import { eventTypes } from "@corvo/gen/corvo/event-types.js";
import { closest, parseDurationMs } from "@corvo/sdk/where";
import { durationFlagMs, type Flags } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";

export const jobStates = [
  "pending",
  "active",
  "held",
  "completed",
  "retrying",
  "dead",
  "cancelled",
  "scheduled",
  "waiting",
  "rolling_back",
  "parked",
];
export const priorities = ["critical", "high", "normal", "low", "3", "4", "5", "6", "7", "8", "9"];

/** Checks that a time is in RFC 3339 format, with seconds and an offset, and returns it unchanged. */
export function timeFlag(flag: string, text: string): string {
  if (
    /^\d{4}-\d{2}-\d{2}[Tt ]\d{2}:\d{2}:\d{2}(\.\d+)?([Zz]|[+-]\d{2}:\d{2})$/.test(text) &&
    !Number.isNaN(Date.parse(text))
  )
    return text;
  const local = /^(\d{4}-\d{2}-\d{2})(?:[Tt ](\d{2}:\d{2}(?::\d{2}(?:\.\d+)?)?))?$/.exec(text);
  const suggestion = local && `${local[1]}T${(local[2] ?? "00:00").padEnd(8, ":00")}`;
  const hint = suggestion
    ? `add a time zone: ${suggestion}Z or ${suggestion}+02:00`
    : "use RFC 3339, for example 2026-05-01T09:30:00Z or 2026-05-01T11:30:00+02:00";
  throw usageFailure(`${flag} "${text}" is not a time`, hint);
}

/** Parses a time in a filter, which can also be a date (midnight in UTC) or an age such as `2h` or `7d`. */
export function timeOrAgeFlag(flag: string, text: string, nowMs: number): string {
  if (/^\d{4}-\d{2}-\d{2}$/.test(text)) return timeFlag(flag, `${text}T00:00:00Z`);
  const days = /^(\d{1,5})d$/.exec(text);
  const ageMs = days ? Number(days[1]) * 86_400_000 : parseDurationMs(text);
  if (ageMs !== undefined) return new Date(nowMs - ageMs).toISOString();
  if (!/^\d{4}-/.test(text))
    throw usageFailure(
      `${flag} "${text}" is not a time`,
      "use a date like 2026-05-01, a time like 2026-05-01T09:30:00Z, or a duration like 2h or 7d, which means that long ago",
    );
  return timeFlag(flag, text);
}

/** Returns the time at which a `--timeout` expires. Without a timeout, it never does. */
export function deadlineMs(session: Session, timeout: string | undefined): number {
  return timeout === undefined ? Number.POSITIVE_INFINITY : session.io.nowMs() + durationFlagMs("--timeout", timeout);
}

/** Parses an integer, and throws a usage error unless it is between `min` and `max`. */
export function integerFlag(flag: string, given: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  const value = Number(given);
  const isInteger = /^-?\d+$/.test(given);
  if (isInteger && value >= min && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  const rule = isInteger && value < 0 && min === 0 ? "must not be negative" : `must be an integer ${range}`;
  throw usageFailure(`${flag} "${given}" ${rule}`);
}

/** Returns the allowed word that matches the input, ignoring case. Otherwise it throws, and suggests the closest word. */
export function parseChoice(what: string, given: string, words: readonly string[]): string {
  if (words.includes(given)) return given;
  const word = given.trim().toLowerCase();
  if (words.includes(word)) return word;
  if (words.includes(word.replaceAll("-", "_"))) return word.replaceAll("-", "_");
  const suggestion = closest(word, words);
  throw usageFailure(
    `${what} "${given}" is not valid`,
    `${suggestion ? `did you mean ${suggestion}?   ·   ` : ""}use one of: ${words.join(", ")}`,
  );
}

/** Splits a tag that is written as `key=value`. */
export function parseTag(given: string): [key: string, value: string] {
  const at = given.indexOf("=");
  if (at < 1) throw usageFailure(`--tag "${given}" must be key=value`, "for example --tag tenant=acme");
  return [given.slice(0, at), given.slice(at + 1)];
}

/** Points out an unknown event type. That is not an error, because a newer server may know the type. */
export function noteUnknownEventType(session: Session, types: readonly string[]): void {
  const known: readonly string[] = [...eventTypes, "*", "gap"];
  const unknown = types.map((type) => type.trim()).find((type) => !known.includes(type.toLowerCase()));
  if (unknown === undefined) return;
  const suggestion = closest(unknown, eventTypes);
  session.note(`note: event type "${unknown}" is unknown${suggestion ? `; did you mean ${suggestion}?` : ""}`);
}

/** Throws a usage error if the user passed both flags, which are given without their dashes. */
export function rejectTogether(flags: Flags, first: string, second: string): void {
  if (flags[camelCase(first)] !== undefined && flags[camelCase(second)] !== undefined)
    throw usageFailure(`--${first} and --${second} cannot be used together`);
}

/** Throws if one of the `dependents` was passed without the flag `needed`, because it would have no effect. */
export function requireFlag(flags: Flags, needed: string, ...dependents: string[]): void {
  const stray = dependents.find((name) => flags[camelCase(name)] !== undefined);
  if (stray !== undefined && flags[camelCase(needed)] === undefined) throw usageFailure(`--${stray} needs --${needed}`);
}

/** Returns the key under which `Flags` has a flag, such as `retryAfter` for `retry-after`. */
export const camelCase = (flag: string): string => flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
