/** A value of a condition that means exactly this text. JSON would not do: conditions do not know `\t`. */
export function inQuotes(value: string): string {
  return `"${value.replace(/["\\]/g, "\\$&")}"`;
}

/** The same, without quotes where they change nothing. */
export function exactly(value: string): string {
  return /^[^\s"*]+$/.test(value) ? value : inQuotes(value);
}
