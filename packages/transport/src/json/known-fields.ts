// Rejects the unknown fields and empty values that the decoder would silently drop from the JSON of Connect and gRPC.
// It enforces `isStrictMethod` and the options `known_only`, `not_empty` and `overrides`.

import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { rejected } from "../calls/handler.js";
import { extensions } from "../descriptors/extensions.js";
import { optionOf } from "../descriptors/options.js";
import type { RestFieldRules } from "../descriptors/rest-rules.js";

interface MessageCheck {
  knownOnly: boolean;
  /** The message's fields, by both spellings of their names. */
  fields: ReadonlyMap<string, FieldCheck>;
}

interface FieldCheck {
  desc: DescField;
  notEmpty: boolean;
  overrides: DescField[];
  inner: MessageCheck | undefined;
}

/** Returns the error message for an empty value in a `not_empty` field. */
export function emptyFieldText(field: string): string {
  return `The field "${field}" is empty, zero or false, so it would not restrict anything. Give it a value, or leave it out.`;
}

/** Returns the error message for an empty list next to a field that the list overrides. */
export function emptyListText(field: string, other: string): string {
  return `The field "${field}" is empty, so "${other}" would apply instead. Send only one of the two fields.`;
}

/**
 * Collects what must be checked in a message, or returns undefined if there is nothing at any depth. `above` lists the
 * fields that lead to the message.
 */
export function messageCheck(
  message: DescMessage,
  isStrict: boolean,
  above: readonly DescField[] = [],
): MessageCheck | undefined {
  // A recursive message is checked at its first occurrence.
  if (above.some(({ parent }) => parent === message)) return undefined;
  const rulesOf = (field?: DescField) => field && optionOf<RestFieldRules>(field, extensions.field);
  const outer = rulesOf(above.at(-1));
  const knownOnly = isStrict || outer?.knownOnly === true;
  const checks = message.fields.map((desc) => ({
    desc,
    notEmpty: Boolean(outer?.notEmpty || (desc.fieldKind !== "message" && rulesOf(desc)?.notEmpty)),
    overrides: message.fields.filter(({ name }) => rulesOf(desc)?.overrides.includes(name)),
    inner: desc.message && messageCheck(desc.message, isStrict, [...above, desc]),
  }));
  if (!knownOnly && !checks.some(hasRule)) return undefined;
  const fields = new Map<string, FieldCheck>();
  for (const check of checks) fields.set(check.desc.name, check).set(check.desc.jsonName, check);
  return { knownOnly, fields };
}

/** Throws if a message has an unknown field or an empty value where that is not allowed. */
export function checkJson({ knownOnly, fields }: MessageCheck, json: unknown, path = ""): void {
  if (!isObject(json) || Array.isArray(json)) return; // The decoder reports a value that is not a message.
  for (const key in json) {
    const check = fields.get(key);
    if (check === undefined && knownOnly) {
      const field = path + key.slice(0, 100);
      throw rejected("INVALID_VALUE", `invalid JSON: ${field} is not a known field`, { field });
    }
    if (check === undefined || !hasRule(check)) continue;
    const { desc, notEmpty, overrides, inner } = check;
    const value = json[key];
    const field = path + desc.name;
    if (notEmpty && isEmpty(desc, value)) throw rejected("INVALID_VALUE", emptyFieldText(field), { field });
    if (Array.isArray(value) && value.length === 0) {
      const other = overrides.find(({ name, jsonName }) => json[name] ?? json[jsonName]);
      if (other) throw rejected("INVALID_VALUE", emptyListText(field, other.name), { field });
    }
    if (inner === undefined || !isObject(value)) continue;
    if (Array.isArray(value)) for (const [i, one] of value.entries()) checkJson(inner, one, `${field}[${i}].`);
    else if (desc.fieldKind === "map")
      for (const name in value) checkJson(inner, value[name], `${field}.${name.slice(0, 100)}.`);
    else checkJson(inner, value, `${field}.`);
  }
}

function hasRule({ notEmpty, overrides, inner }: FieldCheck): boolean {
  return notEmpty || overrides.length > 0 || inner !== undefined;
}

function isEmpty(field: DescField, value: unknown): boolean {
  if (isObject(value)) return Object.keys(value).length === 0;
  if (field.proto.proto3Optional) return value === null;
  return !value || (field.scalar === ScalarType.INT64 && value === "0");
}

function isObject(json: unknown): json is Record<string, unknown> {
  return typeof json === "object" && json !== null;
}
