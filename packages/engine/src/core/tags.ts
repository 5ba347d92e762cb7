// Reads the tags of jobs for approval policies and budgets. A job can have thousands of tags, and a command can have
// 10,000 jobs. So only the tags whose key may matter are decoded, and each command counts its work against `tagWorkMax`.

import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Refusal, refuse, trimAscii } from "@corvo/protocol";
import { tagWorkOfStep } from "./limits.js";
import type { State } from "./state.js";
import { encodeUtf8, textOf } from "./tables/bytes.js";

const request = new EnqueueRequestReader();

const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;
const equals = 0x3d;
const backslash = 0x5c;
const openBracket = 0x5b;
const closeBracket = 0x5d;
const openBrace = 0x7b;
const closeBrace = 0x7d;

/** A set with the `tagKeyHash` of each key that the caller is interested in. */
export type TagKeys = Pick<ReadonlySet<number>, "has" | "size">;

/** Hashes the text before the first `:` or `=`, so a tag's key and a budget's target `key:value` have the same hash. */
export function tagKeyHash(buf: Uint8Array, start = 0, end = buf.length): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = start; at < end && buf[at] !== colon && buf[at] !== equals; at++)
    hash = Math.imul(hash ^ buf[at], 0x01000193);
  return hash >> 2; // V8 stores 30 bits without an allocation.
}

export function tooMuchTagWork(field: string): Refusal {
  const text =
    "The jobs in this request have too many tags to check against budgets and approval policies at once. Send fewer jobs per request.";
  return refuse("TOO_LARGE", text, { field });
}

/**
 * Returns the job's tags that have a string value and whose `tagKeyHash` is in `keys`. It may return other tags too.
 * The order and the handling of duplicate keys are those of `JSON.parse`.
 */
export function readTags(s: State, row: number, keys: TagKeys): [key: string, value: string][] {
  const r = s.readRequest(row, request);
  const fields = wantedFields(r.buf, r.tagsJsonStart, r.tagsJsonEnd, keys);
  s.work.tagWork += r.tagsJsonEnd - r.tagsJsonStart + fields.length * tagWorkOfStep;
  if (fields.length === 0) return [];
  try {
    const tags = Object.entries(JSON.parse(`{${fields.join()}}`));
    return tags.filter((tag): tag is [string, string] => typeof tag[1] === "string");
  } catch {
    return []; // Tags were validated, but applying an entry must never throw.
  }
}

/**
 * Returns the source text of a JSON object's fields whose key is in `keys` or contains an escape. Values that are not
 * strings are replaced by null.
 */
function wantedFields(buf: Uint8Array, start: number, end: number, keys: TagKeys): string[] {
  const fields: string[] = [];
  let at = afterSpace(buf, start, end);
  if (at === end || buf[at] !== openBrace) return fields;
  at = afterSpace(buf, at + 1, end);
  while (at < end && buf[at] === quote) {
    let plainEnd = at + 1;
    while (plainEnd < end && buf[plainEnd] !== quote && buf[plainEnd] !== backslash) plainEnd++;
    const isPlain = buf[plainEnd] === quote;
    const keyEnd = isPlain ? plainEnd + 1 : afterText(buf, at, end);
    const next = jsonFieldEnd(buf, keyEnd, end);
    if (!isPlain || keys.has(tagKeyHash(buf, at + 1, plainEnd))) {
      const isText = buf[afterSpace(buf, afterSpace(buf, keyEnd, end) + 1, end)] === quote;
      fields.push(isText ? textOf(buf, at, next) : `${textOf(buf, at, keyEnd)}:null`);
    }
    at = afterSpace(buf, next + 1, end);
  }
  return fields;
}

/** One tag. `source` is the exact text of its key and value, so that copying it does not round a number. */
export interface TagField {
  source: string;
  value: unknown;
}

/** Returns all tags by their keys, or undefined if the JSON is neither an object nor null. */
export function tagFields(s: State, json: Uint8Array): Map<string, TagField> | undefined {
  const end = json.length;
  const fields = new Map<string, TagField>();
  let at = afterSpace(json, 0, end);
  if (json[at] !== openBrace) return trimAscii(textOf(json)) === "null" ? fields : undefined;
  try {
    const values = JSON.parse(textOf(json));
    for (at = afterSpace(json, at + 1, end); json[at] === quote;) {
      const keyEnd = afterText(json, at, end);
      const next = jsonFieldEnd(json, keyEnd, end);
      const key = JSON.parse(textOf(json, at, keyEnd));
      fields.set(key, { source: textOf(json, at, next), value: values[key] });
      at = afterSpace(json, next + 1, end);
    }
  } catch {
    return undefined; // Tags were validated, but applying an entry must never throw.
  }
  s.work.tagWork += end + fields.size * tagWorkOfStep;
  return fields;
}

/** Returns the JSON of inherited tags together with a job's own, which take precedence. */
export function mergeTags(inherited: Map<string, TagField>, own: Map<string, TagField>): Uint8Array {
  return encodeUtf8(`{${Array.from(new Map([...inherited, ...own]).values(), ({ source }) => source).join()}}`);
}

function afterSpace(buf: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && buf[at] <= 0x20) at++;
  return at;
}

/** Returns the position after the JSON string whose opening quote is at `start`. */
function afterText(buf: Uint8Array, start: number, end: number): number {
  let at = start + 1;
  while (at < end && buf[at] !== quote) at += buf[at] === backslash ? 2 : 1;
  return Math.min(at + 1, end);
}

/** Returns the position of the comma or brace that ends a field. `start` is the end of the field's key. */
function jsonFieldEnd(buf: Uint8Array, start: number, end: number): number {
  let depth = 0;
  let at = start;
  while (at < end) {
    const b = buf[at];
    if (depth === 0 && (b === comma || b === closeBrace)) break;
    if (b === openBrace || b === openBracket) depth++;
    else if (b === closeBrace || b === closeBracket) depth--;
    at = b === quote ? afterText(buf, at, end) : at + 1;
  }
  return at;
}
