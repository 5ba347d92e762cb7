// Brings a setting into one form, whether it comes from a file or from the server, so that the two can be compared. That
// form has no field with its default value, which also keeps an export short.

import { isDeepStrictEqual } from "node:util";
import type { Field } from "../input/request-flags.js";
import { RawJson } from "../text/json.js";
import type { Entry, Kind } from "./kind.js";

export function normalized(kind: Kind, entry: Entry): Entry {
  const defaults = kind.defaults?.(entry) ?? {};
  const fields = Object.entries(withoutEmptyFields(kind.fields, entry))
    .map(([name, value]) => [name, kind.sets?.includes(name) ? [...new Set(value as string[])].sort() : value] as const)
    .filter(([name, value]) => !isDeepStrictEqual(value, defaults[name]));
  return Object.fromEntries(fields);
}

/** Keeps only the listed fields, in their order, and among them only those that say something. */
function withoutEmptyFields(fields: readonly Field[], entry: Entry): Entry {
  const kept: Record<string, unknown> = {};
  for (const field of fields) {
    const given = entry[field.name];
    const isMessage = field.fields !== undefined && !field.repeated && given !== undefined;
    const value = isMessage ? withoutEmptyFields(field.fields!, given as Entry) : given;
    const mayBeEmpty = field.optional || field.kind === "json";
    if (value !== undefined && (mayBeEmpty || !isEmpty(value))) kept[field.name] = value;
  }
  return kept;
}

const isEmpty = (value: unknown): boolean =>
  typeof value === "object" && value ? Object.keys(value).length === 0 : !value;

/** Keeps a number's spelling if JavaScript would change it, as it would `1.0` or a 64-bit ID in a payload. */
export const exactNumber = (value: number, spelling: string): number | RawJson =>
  String(value) === spelling ? value : new RawJson(spelling);

export function parseExactly(json: string): unknown {
  return JSON.parse(json, (_name, value: unknown, context?: { source: string }) =>
    typeof value === "number" ? exactNumber(value, context!.source) : value,
  );
}
