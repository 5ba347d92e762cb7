// Reads the tags of jobs for approval policies and budgets. A job can have thousands of tags, and a command can have
// 10,000 jobs. So only the tags whose key may matter are decoded, and each command counts its work against `tagWorkMax`.

import { eachJsonField, isJsonObject, type Refusal, refuse, trimAscii } from "@corvo/protocol";
import { tagWorkOfStep } from "./limits.js";
import type { State } from "./state.js";
import { encodeUtf8, textOf } from "./tables/bytes.js";

const quote = 0x22;
const colon = 0x3a;
const equals = 0x3d;
const backslash = 0x5c;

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
  const json = s.job(row).request.tagsJsonBytes;
  const fields = wantedFields(json, keys);
  s.work.tagWork += json.length + fields.length * tagWorkOfStep;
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
function wantedFields(json: Uint8Array, keys: TagKeys): string[] {
  const fields: string[] = [];
  eachJsonField(json, 0, json.length, (keyStart, keyEnd, valueStart, valueEnd) => {
    let isWanted = keys.has(tagKeyHash(json, keyStart, keyEnd));
    for (let at = keyStart; at < keyEnd && !isWanted; at++) isWanted = json[at] === backslash;
    if (!isWanted) return;
    const value = json[valueStart] === quote ? textOf(json, valueStart, valueEnd) : "null";
    fields.push(`"${textOf(json, keyStart, keyEnd)}":${value}`);
  });
  return fields;
}

/** One tag. `source` is the exact text of its key and value, so that copying it does not round a number. */
export interface TagField {
  source: string;
  value: unknown;
}

/** Returns all tags by their keys, or undefined if the JSON is neither an object nor null. */
export function tagFields(s: State, json: Uint8Array): Map<string, TagField> | undefined {
  const fields = new Map<string, TagField>();
  if (!isJsonObject(json, 0, json.length)) return trimAscii(textOf(json)) === "null" ? fields : undefined;
  try {
    const values = JSON.parse(textOf(json));
    eachJsonField(json, 0, json.length, (keyStart, keyEnd, _valueStart, valueEnd) => {
      const key = JSON.parse(textOf(json, keyStart - 1, keyEnd + 1));
      let end = valueEnd;
      while (json[end] <= 0x20) end++; // Merged tags are stored, so the white space after a value must stay as it is.
      fields.set(key, { source: textOf(json, keyStart - 1, end), value: values[key] });
    });
  } catch {
    return undefined; // Tags were validated, but applying an entry must never throw.
  }
  s.work.tagWork += json.length + fields.size * tagWorkOfStep;
  return fields;
}

/** Returns the JSON of inherited tags together with a job's own, which take precedence. */
export function mergeTags(inherited: Map<string, TagField>, own: Map<string, TagField>): Uint8Array {
  return encodeUtf8(`{${Array.from(new Map([...inherited, ...own]).values(), ({ source }) => source).join()}}`);
}
