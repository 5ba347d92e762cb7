// Expresses the limits in a field's options (`corvo.options.v1.FieldRules`) as JSON Schema.
import { getOption, hasOption } from "@bufbuild/protobuf";
import { namespacePattern } from "../../../packages/protocol/src/namespace-name.ts";
import { formatted } from "./formats.mjs";

/** `corvo.options.v1.Names.NAMES_NAMESPACE`. */
const namesNamespace = 6;

/** Adds a request field's limits to its schema. An optional field may also be empty, which means that it is absent. */
export function limited(schema, rules) {
  if (schema.$ref !== undefined) return schema;
  const limits = { ...schema };
  if (schema.type === "array") list(limits, rules);
  if (schema.type === "string" && schema.format === undefined) text(limits, rules);
  if (schema.type === "integer" || schema.type === "number") number(limits, rules);
  return limits;
}

function list(schema, rules) {
  if (rules.required || rules.notEmpty || rules.minItems > 0) schema.minItems = Math.max(1, rules.minItems);
  if (rules.maxItems > 0) schema.maxItems = rules.restMaxItems || rules.maxItems;
}

function text(schema, given) {
  const rules = { ...given, required: given.required || given.notEmpty };
  if (rules.required) schema.minLength = 1;
  if (rules.maxLength > 0) schema.maxLength = rules.maxLength;
  if (rules.words.length > 0) schema.enum = rules.required ? [...rules.words] : ["", ...rules.words];
  if (rules.names === namesNamespace) schema.pattern = patterned(namespacePattern.source.slice(1, -1), rules.required);
  if (rules.pattern !== "") schema.pattern = patterned(rules.pattern, rules.required);
  Object.assign(schema, formatted(rules));
}

/** Anchors a pattern. If the field is optional, the result also matches the empty string. */
export function patterned(pattern, required) {
  return `^(?:${pattern})${required ? "" : "?"}$`;
}

function number(schema, rules) {
  if (rules.min !== undefined) schema.minimum = rules.min;
  if (rules.above !== undefined) schema.exclusiveMinimum = rules.above;
  if (rules.max !== undefined) schema.maximum = rules.max;
}

/** Reports whether the server rejects a request that omits the field. */
export function mustBeGiven(desc, rules) {
  const zeroIsWrong = desc.presence === implicitPresence && (rules.min > 0 || rules.above >= 0 || rules.max < 0);
  return rules.required || rules.minItems > 0 || zeroIsWrong;
}

/** `google.protobuf.FeatureSet.FieldPresence.IMPLICIT`. */
const implicitPresence = 2;

/** Returns the options of a field, or the defaults if it has none. */
export function fieldRules(desc, extension) {
  return hasOption(desc, extension) ? getOption(desc, extension) : none;
}

const none = { required: false, maxLength: 0, minItems: 0, maxItems: 0, words: [], pattern: "", format: 0 };
