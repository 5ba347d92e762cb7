// Describes limits, the state of their keys, and sequences in a few words.
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { count, duration, exact } from "./numbers.js";

/** The values that a limit and a key have in common. A value of 0 means no limit. */
export interface Capacity {
  concurrency: number;
  rate: number;
  periodMs: bigint;
}

const periods: Readonly<Record<string, string>> = { 1000: "second", 60000: "minute", 3600000: "hour", 86400000: "day" };

/** Formats a rate limit, like `90,000 per minute`. The text is empty if there is no rate limit. */
export function rateText({ rate, periodMs }: Capacity): string {
  return rate === 0 ? "" : `${exact(rate)} per ${periods[String(periodMs)] ?? duration(Number(periodMs))}`;
}

/** Formats a capacity, like `5 at a time and 10 per second`. */
export function capacityText(capacity: Capacity & { breaker?: boolean }): string {
  const parts = [capacity.concurrency > 0 && `${exact(capacity.concurrency)} at a time`, rateText(capacity)];
  const text = parts.filter(Boolean).join(" and ") || "unlimited";
  return capacity.breaker ? `${text}, with a circuit breaker` : text;
}

/** Returns the name under which a key is shown. Jobs that use a limit without a key share the empty key. */
export const keyName = (key: string): string => (key === "" ? "(no key)" : key);

/** Says how many of a limit's keys keep their jobs waiting, like `2 keys full, 1 paused`. It is empty if none do. */
export function closedKeysText(limit: Record<"trippedKeys" | "fullKeys" | "pausedKeys", bigint>): string {
  return Object.entries({ tripped: limit.trippedKeys, full: limit.fullKeys, paused: limit.pausedKeys })
    .filter(([, keys]) => keys > 0n)
    .map(([state, keys], i) => `${i === 0 ? count(keys, "key") : exact(keys)} ${state}`)
    .join(", ");
}

/** Returns a sequence's mode as the API and the CLI write it, like `replace`. */
export const modeName = (mode: SequenceMode): string => SequenceMode[mode || SequenceMode.APPEND].toLowerCase();
