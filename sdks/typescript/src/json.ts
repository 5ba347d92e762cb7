// JSON for payloads, results and checkpoints. JavaScript's own functions change some values without saying so, and
// these reject such values instead.
import { CorvoError } from "./errors.js";

/**
 * Serializes a value, or returns an empty string for undefined. Throws a `TypeError` if the value cannot be serialized, or
 * if JSON would turn a part of it into `null` or `{}`, such as NaN or a Map.
 */
export function jsonText(value: unknown, what: string): string {
  if (value === undefined) return "";
  const text = JSON.stringify(value) as string | undefined;
  if (text === undefined) throw new TypeError(`Invalid ${what}: a ${typeof value} cannot be serialized as JSON.`);
  if (text.includes("null") || text.includes("{}")) rejectLost(value, "", false, what);
  return text;
}

/** Walks through a value. A replacer would be simpler, but it makes `JSON.stringify` several times slower. */
function rejectLost(original: unknown, key: string | number, isInList: boolean, what: string): void {
  if (typeof original === "string" || original === null) return;
  // `Promise.all` over functions without a result gives a list of undefined, which a result stores as null.
  if (original === undefined && what === "result") return;
  const convertible = original as { toJSON?(key: string): unknown } | undefined;
  const part = typeof convertible?.toJSON === "function" ? convertible.toJSON(String(key)) : original;
  const lost = describeLost(original, part, isInList);
  if (lost !== undefined) {
    const place = key === "" ? what : `${what} field "${key}"`;
    throw new TypeError(`The ${place} is ${lost}, which JSON cannot represent. Convert it to a plain value first.`);
  }
  if (Array.isArray(part)) for (let i = 0; i < part.length; i++) rejectLost(part[i], i, true, what);
  else if (typeof part === "object" && part !== null)
    for (const name of Object.keys(part)) rejectLost((part as Record<string, unknown>)[name], name, false, what);
}

/** Describes a value that JSON would lose, or returns undefined. `part` is `original` after its `toJSON` method. */
function describeLost(original: unknown, part: unknown, isInList: boolean): string | undefined {
  if (typeof part === "number") return Number.isFinite(part) ? undefined : String(part);
  if (part === null) return original instanceof Date ? "an invalid Date" : undefined;
  if (typeof part !== "object") return isInList && JSON.stringify(part) === undefined ? typeof part : undefined;
  if (part.constructor === Object || Array.isArray(part)) return undefined;
  const kind = Object.prototype.toString.call(part).slice("[object ".length, -1);
  return kind !== "Object" && JSON.stringify(part) === "{}" ? `of type ${kind}` : undefined;
}

/** Like `jsonText`, but throws unless the value is a JSON object. */
export function objectText(value: unknown, field: string): string {
  const text = jsonText(value, field);
  if (text === "" || text.startsWith("{")) return text;
  throw new CorvoError(`Invalid ${field}: it must be a JSON object.`, {
    code: "invalid_argument",
    reason: "INVALID_JSON",
    field,
  });
}

/** Parses JSON that a program in another language may have written. Throws a `RangeError` if an integer would be rounded. */
export function parseExactly(text: string, what: string): unknown {
  const value: unknown = JSON.parse(text);
  if (!hasLargeNumber(value)) return value;
  // Remove escape sequences first, so that the pattern can skip each string up to its closing quote.
  for (const [token] of text.replace(/\\./g, "").matchAll(/"[^"]*"|[\d.eE+-]+/g))
    if (/^-?\d{16,}$/.test(token) && String(Number(token)) !== token)
      throw new RangeError(
        `The ${what} contains the integer ${token.slice(0, 40)}, which JavaScript would round. Send it as a string.`,
      );
  return value;
}

/** Returns whether a parsed value has a number of 16 digits or more. This is much faster than searching its text. */
function hasLargeNumber(value: unknown): boolean {
  if (typeof value === "number") return Math.abs(value) >= 1e15;
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasLargeNumber);
  for (const name in value) if (hasLargeNumber((value as Record<string, unknown>)[name])) return true;
  return false;
}
