// Builds the SQL conditions for searches for substrings and words in text and JSON columns.

import { includes } from "./includes.js";
import type { Condition } from "./jq.js";
import type { Db } from "./schema.js";
import { hasWords } from "./words.js";

/** SQLite compares a pattern anew at each position of a payload, which takes seconds if both are long and alike. */
const patternCharsMax = 64;
const escapes: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };

/** Replaces each escape in JSON with its character: `"Zu\u00f1iga"` becomes `"Zuñiga"`. */
export function unescaped(json: string): string {
  if (!json.includes("\\")) return json;
  return json.replace(/\\(?:u([0-9a-fA-F]{4})|(.))/g, (_, code: string | undefined, char: string) =>
    code === undefined ? (escapes[char] ?? char) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/** Converts only ASCII letters to lower case, like SQLite's `lower`. */
function lowered(text: string): string {
  return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Adds the SQL functions that the conditions below use. */
export function addTextFunctions(db: Db): void {
  const options = { deterministic: true, directOnly: true };
  db.function("has_text", options, (text, lower) => Number(includes(lowered(text as string), lower as string)));
  db.function("json_has_text", options, (json, lower) =>
    Number(includes(lowered(unescaped(json as string)), lower as string)),
  );
  db.function("json_has_words", options, (json, words) =>
    Number(hasWords(unescaped(json as string), (words as string).split(" "))),
  );
  db.function("has_start", options, (text, start) => Number(String(text).startsWith(start as string)));
}

/** Returns the condition that a column contains a text, ignoring the case of ASCII letters. */
export function textContains(column: string, text: string): Condition {
  return { sql: `${column} IS NOT NULL AND has_text(${column}, ?)`, values: [lowered(text)] };
}

/**
 * Returns the condition that a JSON column contains a text, where escapes match their characters. SQLite itself
 * compares JSON without a backslash, which takes a fifth of the time. Such JSON has no NUL, which would end a pattern.
 */
export function jsonContains(column: string, text: string): Condition {
  const escaped = `json_has_text(${column}, ?)`;
  const lower = lowered(text);
  if (text.length > patternCharsMax || text.includes("\0"))
    return { sql: `${column} IS NOT NULL AND ${escaped}`, values: [lower] };
  const pattern = `%${text.replace(/[\\%_]/g, "\\$&")}%`;
  return {
    sql: `CASE WHEN ${column} LIKE '%\\%' THEN ${escaped} ELSE ${column} LIKE ? ESCAPE '\\' END`,
    values: [lower, pattern],
  };
}

/** Returns the condition that some JSON columns together have all of these words, which come from `wordsOf`. */
export function jsonHasWords(columns: readonly string[], words: readonly string[]): Condition {
  return { sql: `json_has_words(concat_ws(' ', ${columns.join(", ")}), ?)`, values: [words.join(" ")] };
}
