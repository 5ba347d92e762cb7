// JSON for payloads, results and checkpoints. JavaScript's own functions change some values without saying so, and
// these reject such values instead.

import { isEncoded } from "./codec.js";
import { CorvoError } from "./errors.js";
import { isAboutBigInt } from "./foreign-errors.js";

/**
 * Serializes a value, or returns an empty string for undefined. Throws a `TypeError` if the value cannot be serialized, or
 * if JSON would lose or change a part of it, such as NaN, a Map or a Buffer.
 */
export function jsonText(value: unknown, what: string): string {
  if (value === undefined) return "";
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    if (isAboutBigInt(cause)) rejectLoss(value, what);
    throw new TypeError(`Invalid ${what}: ${cause.message}`, { cause });
  }
  if (text === undefined) throw new TypeError(`Invalid ${what}: a ${typeof value} cannot be serialized as JSON.`);
  rejectLoss(value, what);
  // What a handler reports is exempt, because its work is done, and TypeScript reads such a string back unchanged.
  if ((what === "payload" || what === "signal's value") && text.includes("\\ud")) rejectSurrogates(text, what);
  return text;
}

/** `JSON.stringify` escapes half of a surrogate pair, which Go would read as U+FFFD and Python cannot encode. */
function rejectSurrogates(text: string, what: string): void {
  JSON.parse(text, (key, part) => {
    if (!/\p{Surrogate}/u.test(typeof part === "string" ? `${key} ${part}` : key)) return part;
    const place = key === "" ? what : `${what} field ${JSON.stringify(key)}`;
    throw new TypeError(`The ${place} contains half of a character, such as a cut emoji. Call toWellFormed() on it.`);
  });
}

/** A part of a value that JSON cannot represent. */
interface Loss {
  readonly description: string;
  readonly path: (string | number)[];
}

function rejectLoss(value: unknown, what: string): void {
  const loss = findLoss(value, "", what === "result");
  if (!loss) return;
  const place = loss.path.length === 0 ? what : `${what} field "${loss.path.join(".")}"`;
  const remedy = loss.description === binary ? "Encode it as base64 first." : "Convert it to a plain value first.";
  throw new TypeError(`The ${place} is ${loss.description}, which JSON cannot represent. ${remedy}`);
}

const binary = "binary data";
const lost = (description: string): Loss => ({ description, path: [] });

/** Walks through a value. A replacer would be simpler, but it makes `JSON.stringify` several times slower. */
function findLoss(original: unknown, key: string | number, isResult: boolean): Loss | undefined {
  if (typeof original === "number") return Number.isFinite(original) ? undefined : lost(String(original));
  if (typeof original === "string" || typeof original === "boolean" || original === null) return undefined;
  // A field that is undefined is left out, and reads the same afterwards. In a list it becomes null, which only a result
  // may do, because `Promise.all` over functions without a result gives such a list.
  if (original === undefined) return typeof key === "string" || isResult ? undefined : lost("undefined");
  if (ArrayBuffer.isView(original)) return lost(binary);
  let part = original as Record<string, unknown>;
  if (typeof part.toJSON === "function") {
    part = part.toJSON(String(key));
    if (part === null) return original instanceof Date ? lost("an invalid Date") : undefined;
    if (typeof part !== "object") return findLoss(part, key, isResult);
  }
  // Handlers often return a library's response, whose methods are not a part of its data.
  if (typeof part === "function" && isResult && typeof key === "string") return undefined;
  if (typeof part !== "object") return lost(`a ${typeof part}`);
  if (Array.isArray(part)) {
    for (let i = 0; i < part.length; i++) {
      const loss = findLoss(part[i], i, isResult);
      if (loss) return { ...loss, path: [i, ...loss.path] };
    }
    return undefined;
  }
  const isPlain = part.constructor === Object;
  if (!isPlain) {
    const kind = Object.prototype.toString.call(part).slice("[object ".length, -1);
    // These types hide their content from JSON even if they also have ordinary fields.
    const isOpaque = kind === "Error" || kind === "Map" || kind === "Set";
    if (isOpaque || (kind !== "Object" && JSON.stringify(part) === "{}")) return lost(`of type ${kind}`);
  }
  for (const name in part) {
    const field = part[name];
    if (typeof field === "string" || !(isPlain || Object.hasOwn(part, name))) continue;
    const loss = findLoss(field, name, isResult);
    if (loss) return { ...loss, path: [name, ...loss.path] };
  }
  return undefined;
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
  if (isEncoded(text))
    throw new CorvoError(`The ${what} is encoded. Pass its codec to connect().`, {
      code: "failed_precondition",
      reason: "CODEC_FAILED",
    });
  return parseWithIntegers(text, (digits) => {
    throw new RangeError(
      `The ${what} contains the integer ${digits.slice(0, 40)}, which JavaScript would round. Send it as a string.`,
    );
  });
}

/** Parses JSON, and returns a `bigint` for each integer that would be rounded. */
export const parseWithBigInts = (text: string): unknown => parseWithIntegers(text, BigInt);

function parseWithIntegers(text: string, replaceRounded: (digits: string) => unknown): unknown {
  const value: unknown = JSON.parse(text);
  if (!hasLargeNumber(value)) return value;
  return JSON.parse(text, (_, part, { source = "" }) =>
    /^-?\d{16,}$/.test(source) && String(part) !== source ? replaceRounded(source) : part,
  );
}

/** Returns whether a parsed value has a number beyond the safe integers. This is much faster than searching its text. */
function hasLargeNumber(value: unknown): boolean {
  if (typeof value === "number") return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasLargeNumber);
  for (const name in value) if (hasLargeNumber((value as Record<string, unknown>)[name])) return true;
  return false;
}
