/** Quotes a value for a search filter. JSON quoting would not work, because filters have no escapes like `\t`. */
export function inQuotes(value: string): string {
  return `"${value.replace(/["\\]/g, "\\$&")}"`;
}

/** Quotes a value for a search filter only if it needs quotes. */
export function exactly(value: string): string {
  return /^[^\s"*]+$/.test(value) ? value : inQuotes(value);
}

/** Narrows a search to the jobs whose last error has this message. */
export function withErrorMessage(query: string, message: string): string {
  return message === "" ? query : `${query} error_message:${inQuotes(message)}`;
}
