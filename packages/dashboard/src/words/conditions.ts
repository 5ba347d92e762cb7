/** Quotes a value for a search filter. JSON quoting would not work, because filters have no escapes like `\t`. */
export function inQuotes(value: string): string {
  return `"${value.replace(/["\\]/g, "\\$&")}"`;
}

/** Quotes a value for a search filter only if it needs quotes. Without them, `null` would match a missing field. */
export function exactly(value: string): string {
  return /^[^\s"*]+$/.test(value) && value !== "null" ? value : inQuotes(value);
}

/** Quotes the key of a tag or of a payload's field for a search filter, only if it needs quotes. */
export function keyText(key: string): string {
  return /^[\w-]+$/.test(key) ? key : inQuotes(key);
}

/** Returns the condition that a payload has a value at a path. `json` is a value other than an object or an array. */
export function payloadIs(path: string, json: string): string {
  return `payload.${path}:${json.startsWith('"') ? exactly(JSON.parse(json)) : json}`;
}

/** Narrows a search to the jobs whose last error has this message. */
export function withErrorMessage(query: string, message: string): string {
  return message === "" ? query : `${query} error_message:${inQuotes(message)}`;
}
