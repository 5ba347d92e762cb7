// Generates requests from the schemas of the OpenAPI document. It knows only the keywords that the document uses, and
// leaves rules between fields to the validator, which filters out the values that break them.
import * as fc from "fast-check";
import type { OpenApi } from "../rest/openapi.js";

export interface Schema {
  $ref?: string;
  type?: string | string[];
  format?: string;
  pattern?: string;
  const?: unknown;
  enum?: unknown[];
  anyOf?: Schema[];
  allOf?: Schema[];
  not?: Schema;
  minimum?: number;
  exclusiveMinimum?: number;
  maximum?: number;
  minLength?: number;
  maxLength?: number;
  items?: Schema;
  minItems?: number;
  maxItems?: number;
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema | boolean;
  minProperties?: number;
}

/** Values of the formats that no pattern describes. */
const formats: Record<string, string[]> = {
  "date-time": ["2020-02-29T12:00:00Z", "2099-12-31T23:59:59.5+02:00"],
  date: ["2020-02-29"],
  cron: ["*/5 * * * *", "30 2 * * 1-5", "15 30 2 * * *", "@daily", "@every 90s"],
  timezone: ["UTC", "Europe/Madrid", "Asia/Kolkata"],
};

type ValuesOf = (schema: Schema) => fc.Arbitrary<unknown>;

/** Returns valid values of a schema. `overrides` replaces the values of fields with certain names. */
export function validValues(api: OpenApi, schema: Schema, overrides: Record<string, unknown>): fc.Arbitrary<unknown> {
  // Nested filters discard thousands of values, and building a generator costs much more than drawing from it.
  const generators = new Map<Schema, fc.Arbitrary<unknown>>();
  const of: ValuesOf = (inner) => {
    if (!generators.has(inner)) generators.set(inner, buildGenerator(api, inner, of, overrides));
    return generators.get(inner)!;
  };
  return of(schema);
}

function buildGenerator(
  api: OpenApi,
  given: Schema,
  of: ValuesOf,
  overrides: Record<string, unknown>,
): fc.Arbitrary<unknown> {
  const schema = api.resolve(given);
  if ("const" in schema) return fc.constant(schema.const);
  if (schema.enum) return fc.constantFrom(...schema.enum);
  if (schema.type === undefined) return schema.anyOf ? fc.oneof(...withoutNull(schema.anyOf).map(of)) : anyJson;
  const types = [schema.type].flat().filter((type) => type !== "null");
  const values = fc.oneof(...types.map((type) => valuesOfType(type, schema, of, overrides)));
  return schema.allOf || schema.not ? values.filter((value) => api.accepts(given, value)) : values;
}

const anyJson = fc.jsonValue({ maxDepth: 1 });

const withoutNull = (alternatives: Schema[]): Schema[] => alternatives.filter(({ type }) => type !== "null");

function valuesOfType(
  type: string,
  schema: Schema,
  of: ValuesOf,
  overrides: Record<string, unknown>,
): fc.Arbitrary<unknown> {
  if (type === "boolean") return fc.boolean();
  if (type === "string") return strings(schema);
  if (type === "integer" || type === "number") {
    const min = schema.minimum ?? (schema.exclusiveMinimum ?? -2) + 1;
    const max = Math.min(schema.maximum ?? 1000, 2 ** 31 - 1);
    return fc.oneof(fc.constantFrom(min, max), fc.integer({ min: Math.ceil(min), max: Math.floor(max) }));
  }
  if (type === "array") {
    const minLength = schema.minItems ?? 0;
    return fc.array(of(schema.items ?? {}), { minLength, maxLength: Math.min(schema.maxItems ?? 2, minLength + 2) });
  }
  const { properties, required = [], additionalProperties } = schema;
  if (properties === undefined) {
    const values = of(typeof additionalProperties === "object" ? additionalProperties : {});
    return fc.dictionary(fc.stringMatching(/^[a-z]{1,8}$/), values, { minKeys: schema.minProperties, maxKeys: 2 });
  }
  const field = (name: string) => [name, name in overrides ? fc.constant(overrides[name]) : of(properties[name])];
  const optional = Object.keys(properties).filter((name) => !required.includes(name));
  return fc.subarray(optional).chain((names) => fc.record(Object.fromEntries([...required, ...names].map(field))));
}

function strings({ format = "", pattern, minLength = 0, maxLength = 100 }: Schema): fc.Arbitrary<string> {
  if (format in formats) return fc.constantFrom(...formats[format]);
  if (pattern === undefined) return fc.string({ minLength, maxLength: Math.min(maxLength, minLength + 12) });
  return fc.stringMatching(new RegExp(pattern)).filter(({ length }) => length >= minLength && length <= maxLength);
}

/** Returns the fields of an object's schema. */
export function fieldsOf(api: OpenApi, schema: Schema): Record<string, Schema> {
  return mainSchema(api, schema).properties ?? {};
}

/** Returns values just beyond each limit of a schema, and one of another type. Some may be valid all the same. */
export function valuesBeyondLimits(api: OpenApi, given: Schema): unknown[] {
  const schema = mainSchema(api, given);
  const { minimum, maximum, exclusiveMinimum, maxLength, minLength, minItems, pattern, format } = schema;
  return [
    minimum === undefined ? exclusiveMinimum : minimum - 1,
    maximum === undefined || maximum > Number.MAX_SAFE_INTEGER ? undefined : maximum + 1,
    maxLength === undefined ? undefined : "x".repeat(maxLength + 1),
    minLength ? "" : undefined,
    minItems ? [] : undefined,
    (pattern ?? format ?? schema.enum) ? "not valid!" : undefined,
    schema.type?.includes("array") ? true : [[]],
  ].filter((value) => value !== undefined);
}

/** Follows references, and takes the first alternative of a schema that may also be null. */
function mainSchema(api: OpenApi, given: Schema): Schema {
  const schema = api.resolve(given);
  return schema.type === undefined && schema.anyOf ? mainSchema(api, withoutNull(schema.anyOf)[0]) : schema;
}
