/** Commas between thousands. Not by `Intl`, whose first use delays the first numbers of a page. */
const grouped = (digits: string): string => digits.replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ","));

/** Formats a count as `1,234` up to 9,999, and above that as `12.3k` or `1.2M`. */
export function amount(value: number | bigint): string {
  const n = Number(value);
  if (Math.abs(n) < 10_000) return exact(n);
  const [size, unit] = n < 999_950 ? [1e3, "k"] : n < 999_950_000 ? [1e6, "M"] : [1e9, "G"];
  const scaled = n / size;
  return `${scaled < 100 ? trimmed(scaled) : exact(scaled)}${unit}`;
}

/** Formats a number with all its digits, like `12,345,678`. */
export function exact(value: number | bigint): string {
  return grouped(typeof value === "bigint" ? String(value) : value.toFixed(0));
}

const trimmed = (value: number): string => value.toFixed(1).replace(/\.0$/, "");

/** Formats a rate, like `0.4`, `12` or `842`. */
export function rate(perSecond: number): string {
  if (perSecond === 0) return "0";
  if (perSecond < 0.05) return "<0.1";
  return perSecond < 10 ? trimmed(perSecond) : amount(Math.round(perSecond));
}

/** Formats a duration, like `812 ms`, `1.2 s`, `4m 12s` or `3d 4h`. */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 9_950) return `${trimmed(ms / 1000)} s`;
  const seconds = Math.round(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  const two = (value: number): string => String(value).padStart(2, "0");
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m ${two(seconds % 60)}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 24 * 60) return `${Math.floor(minutes / 60)}h ${two(minutes % 60)}m`;
  const hours = Math.floor(minutes / 60);
  return `${Math.floor(hours / 24)}d ${hours % 24}h`;
}

/** An age: like a duration, but without parts of a second, which only flicker. */
export function age(ms: number): string {
  return duration(ms < 60_000 ? Math.floor(Math.max(0, ms) / 1000) * 1000 : ms).replace(/^0 ms$/, "now");
}

/** Says when something is due, like `in 4m 12s`. */
export function dueIn(ms: number): string {
  return ms < 1000 ? "in a moment" : `in ${duration(ms)}`;
}

/** Formats an amount in US dollars, like `$0.0042`, `$1.37` or `$1,204`. */
export function money(dollars: number): string {
  const isWholeCents = Math.abs(dollars * 100 - Math.round(dollars * 100)) < 1e-6;
  const digits = dollars === 0 || dollars >= 1000 ? 0 : dollars >= 0.095 || isWholeCents ? 2 : 4;
  return `$${grouped(dollars.toFixed(digits))}`;
}

/** Formats a size, like `12 B`, `3.4 KB` or `210 GB`. */
export function bytes(value: number | bigint): string {
  let n = Number(value);
  for (const unit of ["B", "KB", "MB", "GB"]) {
    if (n < 1000) return `${n < 10 && unit !== "B" ? trimmed(n) : Math.round(n)} ${unit}`;
    n /= 1000;
  }
  return `${trimmed(n)} TB`;
}

/** Formats a count with its noun, like `1 job` or `2 jobs`. */
export function count(value: number | bigint, one: string, many = `${one}s`): string {
  return `${exact(value)} ${Number(value) === 1 ? one : many}`;
}
