// Translates the subset of jq that `payload_jq` supports to SQL.

import { compareDecimals, isDecimal } from "./decimal.js";
import type { Db } from "./schema.js";

/** An SQL condition with its values, which are always bound. */
export interface Condition {
  sql: string;
  values: (string | number | null)[];
}

/** Thrown for a condition that has none of the supported forms. */
export class BadCondition extends Error {}

const string = String.raw`"(?:[^"\\]|\\.)*"`;
const part = String.raw`\.[\p{L}\p{N}_]+|\.?\[\s*(?:${string}|\d{1,9})\s*\]|\.${string}`;
const path = `(\\.|(?:${part})+)`;
const sign = "(==|!=|>=|<=|>|<)";
const number = String.raw`-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?`;
const literal = `(?:${string}|${number}|true|false|null)`;
const comparison = new RegExp(String.raw`^\s*${path}\s*${sign}\s*(${literal})\s*$`, "u");
const oneOf = new RegExp(String.raw`^\s*${path}\s*\|\s*IN\(\s*(${literal}(?:\s*,\s*${literal})*)\s*\)\s*$`, "u");
const toNumber = new RegExp(String.raw`^\s*${path}\s*\|\s*tonumber\s*${sign}\s*(${number})\s*$`, "u");
const call = new RegExp(String.raw`^\s*${path}\s*\|\s*(startswith|contains)\(\s*(${string})\s*\)\s*$`, "u");
const length = new RegExp(String.raw`^\s*${path}\s*\|\s*length\s*${sign}\s*(-?\d+)\s*$`, "u");
const operators: Readonly<Record<string, string>> = {
  "==": "=",
  "!=": "<>",
  ">=": ">=",
  "<=": "<=",
  ">": ">",
  "<": "<",
};

/** Adds the SQL functions that compare numbers. SQLite's own comparison loses digits. */
export function addNumberFunction(db: Db): void {
  db.function("compare_numbers", { deterministic: true, directOnly: true }, (a, b) =>
    compareDecimals(a as string, b as string),
  );
  db.function("compare_as_number", { deterministic: true, directOnly: true }, (json, b) => {
    const text = String(json).startsWith('"') ? (JSON.parse(json as string) as string) : String(json);
    return isDecimal(text) ? compareDecimals(text, b as string) : null;
  });
}

/** The patterns above take milliseconds for this length. */
const expressionCharsMax = 10_000;
/** Each value of `IN` is a further lookup in every payload. */
const choicesMax = 20;

/** Translates a comparison, or one of the supported filters, to SQL on the column `payload`. */
export function jqCondition(expression: string): Condition {
  if (expression.length > expressionCharsMax)
    throw new BadCondition(`payload_jq is longer than ${expressionCharsMax} characters`);
  let found = comparison.exec(expression);
  if (found) return compared(jsonPath(found[1]), operators[found[2]], found[3]);
  found = oneOf.exec(expression);
  if (found) return equalToAny(jsonPath(found[1]), found[2].match(new RegExp(literal, "gu"))!);
  found = toNumber.exec(expression);
  if (found)
    return {
      sql: `ifnull(compare_as_number(payload -> ?, ?) ${operators[found[2]]} 0, 0)`,
      values: [jsonPath(found[1]), found[3]],
    };
  found = call.exec(expression);
  if (found) {
    const at = jsonPath(found[1]);
    const text = unquoted(found[3]);
    if (found[2] === "startswith")
      return {
        sql: "json_type(payload, ?) = 'text' AND has_start(json_extract(payload, ?), ?)",
        values: [at, at, text],
      };
    const element = "SELECT 1 FROM json_each(payload, ?) WHERE type = 'text' AND value = ?";
    return { sql: `json_type(payload, ?) = 'array' AND EXISTS (${element})`, values: [at, at, text] };
  }
  found = length.exec(expression);
  if (found)
    return {
      sql: `ifnull(json_array_length(payload, ?), 0) ${operators[found[2]]} ?`,
      values: [jsonPath(found[1]), Number(found[3])],
    };
  throw new BadCondition(
    `unsupported payload_jq expression: ${expression}. Use a comparison such as .amount > 100, or a filter such as .name | startswith("A")`,
  );
}

/** Compares the value at a path with the value of the expression. Both are bound. */
type Comparison = (operator: string) => string;
const asScalar: Comparison = (operator) => `json_extract(payload, ?) ${operator} ?`;
const asNumbers: Comparison = (operator) => `compare_numbers(payload -> ?, ?) ${operator} 0`;

function equalToAny(at: string, choices: readonly string[]): Condition {
  if (choices.length > choicesMax) throw new BadCondition(`IN takes at most ${choicesMax} values`);
  const conditions = choices.map((choice) => compared(at, "=", choice));
  return {
    sql: `(${conditions.map(({ sql }) => `(${sql})`).join(" OR ")})`,
    values: conditions.flatMap(({ values }) => values),
  };
}

/** `json` is a string, a number, `true`, `false` or `null`. */
function compared(at: string, operator: string, json: string): Condition {
  if (json.startsWith('"')) return typed(at, "'text'", asScalar, operator, unquoted(json));
  if (json === "true" || json === "false")
    return typed(at, "'true', 'false'", asScalar, operator, json === "true" ? 1 : 0);
  if (json !== "null") return typed(at, "'integer', 'real'", asNumbers, operator, json);
  if (operator === "=" || operator === "<>")
    return { sql: `ifnull(json_type(payload, ?), 'null') ${operator} 'null'`, values: [at] };
  throw new BadCondition("null can only be compared with == and !=");
}

/**
 * Values of different types are neither equal nor smaller nor larger, so `!=` matches them. No operator matches a job
 * without the value, or with null.
 */
function typed(at: string, types: string, comparison: Comparison, operator: string, other: string | number): Condition {
  const isType = `json_type(payload, ?) IN (${types})`;
  if (operator !== "<>") return { sql: `${isType} AND ${comparison(operator)}`, values: [at, at, other] };
  return {
    sql: `json_type(payload, ?) <> 'null' AND NOT (${isType} AND ${comparison("=")})`,
    values: [at, at, at, other],
  };
}

/** Translates `.a."b c"[0]` to a path of SQLite. A quoted key is JSON there too. */
function jsonPath(parts: string): string {
  const keys = parts.matchAll(new RegExp(part, "gu"));
  return `$${Array.from(keys, ([key]) => sqlitePart(key)).join("")}`;
}

function sqlitePart(key: string): string {
  const inner = key.replace(/^\.?\[|\]$|^\./g, "").trim();
  if (key.includes("[") && /^\d+$/.test(inner)) return `[${inner}]`;
  return `.${JSON.stringify(inner.startsWith('"') ? unquoted(inner) : inner)}`;
}

function unquoted(text: string): string {
  try {
    return JSON.parse(text) as string;
  } catch {
    throw new BadCondition("a string in the expression is not valid JSON");
  }
}
