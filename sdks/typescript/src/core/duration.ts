// Parses the durations that the API exchanges as text.
const unitMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/**
 * A duration such as `90s`, `1m30s` or `0`, in milliseconds. It is undefined for invalid text. The grammar is the server's (Go's),
 * without a unit for days.
 */
export function parseDurationMs(text: string): number | undefined {
  if (text === "0") return 0;
  if (!/^([0-9]+(\.[0-9]*)?(ns|us|µs|ms|s|m|h))+$/.test(text)) return undefined;
  let total = 0;
  for (const [, number, , unit] of text.matchAll(/([0-9]+(\.[0-9]*)?)(ns|us|µs|ms|s|m|h)/g))
    total += Number(number) * unitMs[unit];
  return total;
}

/** Like `parseDurationMs`, but for long periods, which may start with a number of days, as in `30d` or `1d12h`. */
export function parsePeriodMs(text: string): number | undefined {
  const [, days, rest] = /^(?:(\d{1,5})d)?(.*)$/s.exec(text) as string[];
  const ms = days !== undefined && rest === "" ? 0 : parseDurationMs(rest);
  return ms === undefined ? undefined : Math.round(Number(days ?? 0) * 86_400_000 + ms);
}

/** Writes a period without rounding, so that `parsePeriodMs` reads it back: `30d`, `1h30m` or `0s`. */
export function periodText(ms: number): string {
  let text = "";
  let left = ms;
  for (const [unit, size] of Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 })) {
    if (left >= size) text += `${Math.floor(left / size)}${unit}`;
    left %= size;
  }
  return text || "0s";
}
