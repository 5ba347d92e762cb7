// Converts protobuf messages and enums to the JSON Schemas of their REST form. A message can have different schemas in
// a request and in a response, because different fields are required.
import { isDeepStrictEqual } from "node:util";
import { ScalarType } from "@bufbuild/protobuf";
import { getComments } from "@bufbuild/protoplugin";
import { isStrictMethod } from "../../../packages/transport/src/descriptors/access.ts";
import {
  base64Pattern,
  canBeEncoded,
  enumWord,
  restField,
  restFields,
} from "../../../packages/transport/src/descriptors/rest-rules.ts";
import { formatted } from "./formats.mjs";
import { fieldRules, limited, mustBeGiven } from "./limits.mjs";
import { needsSomeField, relations, restrictions } from "./relations.mjs";

/** Collects the schemas of a document. Each schema is created and named when it is first used. */
export class Schemas {
  #made = new Map();
  /** The names of the request bodies that reject unknown fields, and of those that ignore them. */
  #strictBodies = new Set();
  #lenientBodies = new Set();
  /** The operation IDs that are already taken. */
  operations = new Set();

  constructor(extensions) {
    this.extensions = extensions;
  }

  /** Returns all schemas that have been used, by name. */
  components() {
    const lenient = new Set(this.#lenientBodies);
    for (const name of lenient) mapReferences(this.#made.get(name), (inner) => lenient.add(inner) && inner);
    for (const name of this.#strictBodies) this.#forbidUnknownFields(name, lenient);
    return Object.fromEntries([...this.#made].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /**
   * Forbids unknown fields at every depth of a schema, and returns its name. A schema that is also part of a lenient
   * request stays as it is, and gets a strict copy.
   */
  #forbidUnknownFields(name, lenient) {
    const schema = this.#made.get(name);
    if (schema.properties === undefined) return name;
    const strict = {
      ...mapReferences(schema, (inner) => this.#forbidUnknownFields(inner, lenient)),
      additionalProperties: false,
    };
    const strictName = lenient.has(name) && !isDeepStrictEqual(strict, schema) ? `Strict${name}` : name;
    this.#made.set(strictName, strict);
    return strictName;
  }

  /**
   * Chooses the name of a schema. A message that is needed in a second form gets a suffix. This happens if one of a
   * method's routes has a field in its path, or if a request message is also part of a response.
   */
  #nameOf(desc, isResponse, without, key) {
    const made = this.#made.get(desc.name);
    if (made === undefined || made["x-key"] === key) return desc.name;
    const fields = [...without].map((field) => field[0].toUpperCase() + field.slice(1)).join("And");
    return `${desc.name}${fields === "" ? (isResponse ? "Shown" : "Given") : `Without${fields}`}`;
  }

  /** Returns a reference to a message's schema. In a response, the fields that are always written are required. */
  message(desc, isResponse, without = new Set()) {
    const key = JSON.stringify([desc.typeName, isResponse, [...without]]);
    const name = this.#nameOf(desc, isResponse, without, key);
    const made = this.#made.get(name);
    if (made !== undefined && made["x-key"] !== key)
      throw new Error(`${desc.typeName} is needed in two forms: ${made["x-key"]} and ${key}`);
    if (made === undefined) {
      const schema = { type: "object", description: comment(desc), properties: {} };
      Object.defineProperty(schema, "x-key", { value: key, enumerable: false });
      this.#made.set(name, schema);
      const fields = restFields(desc, this.extensions).filter((f) => !without.has(f.desc.name));
      for (const f of fields) schema.properties[f.name] = this.field(f.desc, isResponse);
      const encodable = isResponse ? fields.filter(canBeEncoded) : [];
      for (const { name } of encodable)
        schema.properties[`encoded_${name}`] = {
          type: "object",
          description: `The envelope that takes the place of \`${name}\` if an SDK's codec has encoded it.`,
        };
      const isRequired = (f) => (isResponse ? f.rules.always && !encodable.includes(f) : this.isRequired(f.desc));
      const required = fields.filter(isRequired).map((f) => f.name);
      if (required.length > 0) schema.required = required;
      if (!isResponse && relations[desc.name] !== undefined) schema.allOf = relations[desc.name];
    }
    return { $ref: `#/components/schemas/${name}` };
  }

  /** Reports whether a schema has required fields. */
  hasRequired({ $ref, required }) {
    return (required ?? this.#made.get($ref?.split("/").pop())?.required) !== undefined;
  }

  /** Returns the schema of a request body, without the fields in the path. It allows null if no field is required. */
  body(method, held) {
    const desc = method.input;
    const schema = this.message(desc, false, held);
    const bodies = isStrictMethod(method, this.extensions) ? this.#strictBodies : this.#lenientBodies;
    bodies.add(schema.$ref.split("/").pop());
    const required = restFields(desc, this.extensions).some((f) => !held.has(f.desc.name) && this.isRequired(f.desc));
    return required || needsSomeField(desc.name) ? schema : orNull(schema);
  }

  /** Returns the schema of a field. Optional fields of a request may be null. */
  field(desc, isResponse) {
    const { rules } = restField(desc, this.extensions);
    const shape = this.#shape(desc, rules, isResponse);
    const needsValue = this.isRequired(desc) || (rules.notEmpty && desc.message === undefined);
    return this.#described(desc, rules, isResponse || needsValue ? shape : orNull(wide(desc, shape)));
  }

  /** Returns the schema of a path or query parameter, which cannot be null. */
  parameter(desc) {
    const { rules } = restField(desc, this.extensions);
    return this.#described(desc, rules, this.#shape(desc, rules, false));
  }

  #described(desc, rules, schema) {
    const text = comment(desc);
    return {
      ...schema,
      ...(text === "" ? {} : { description: text }),
      ...(rules.unit === "" ? {} : { "x-unit": rules.unit }),
    };
  }

  /** Reports whether the server rejects a request that omits the field. */
  isRequired(desc) {
    return mustBeGiven(desc, fieldRules(desc, this.extensions.field));
  }

  #shape(desc, rules, isResponse) {
    const limits = fieldRules(desc, this.extensions.field);
    if (rules.jsonText) return rules.jsonObject ? { type: "object", ...formatted(limits) } : {};
    const one = this.#one(desc, isResponse);
    // This changes the shared schema, which is safe because no other request contains the message.
    if (rules.knownOnly && !isResponse) this.#made.get(one.$ref.split("/").pop()).additionalProperties = false;
    const restriction = restrictions[`${desc.parent.name}.${desc.name}`];
    if (desc.fieldKind === "list") {
      const list = {
        type: "array",
        items: isResponse || limits.items === undefined ? one : limited(one, limits.items),
      };
      return isResponse ? list : { ...limited(list, limits), ...restriction };
    }
    if (isResponse) return desc.fieldKind === "map" ? { type: "object", additionalProperties: one } : one;
    if (desc.fieldKind === "map") {
      const map = { type: "object", additionalProperties: desc.message === undefined ? one : orNull(one) };
      return rules.listKey === "" ? map : { anyOf: [map, { type: "array", items: this.#keyed(desc.message, rules) }] };
    }
    return { ...limited(one, limits), ...restriction };
  }

  /** Returns the schema of a list item, for a map that clients may also send as a list. */
  #keyed(desc, { listKey, knownOnly }) {
    const properties = { [listKey]: { type: "string" } };
    for (const f of restFields(desc, this.extensions)) {
      const schema = this.field(f.desc, false);
      properties[f.name] = f.rules.jsonObject ? { ...schema, type: [schema.type, "string"].flat() } : schema;
    }
    return {
      type: "object",
      description: `The fields of ${desc.name}, together with its key. You can send a field that holds a JSON object as a string.`,
      properties,
      required: [listKey],
      ...(knownOnly ? { additionalProperties: false } : {}),
    };
  }

  #one(desc, isResponse) {
    if (desc.message?.typeName === "google.protobuf.Timestamp") return { type: "string", format: "date-time" };
    if (desc.message !== undefined) return this.message(desc.message, isResponse);
    if (desc.enum !== undefined) return this.#enum(desc.enum);
    return scalars[desc.scalar];
  }

  #enum(desc) {
    if (!this.#made.has(desc.name)) {
      const values = desc.values.filter((v) => v.number !== 0);
      const lines = values.map((v) => `- \`${enumWord(desc, v.name)}\`: ${comment(v)}`);
      this.#made.set(desc.name, {
        type: "string",
        description: [comment(desc), ...lines].join("\n"),
        enum: values.map((v) => enumWord(desc, v.name)),
      });
    }
    return { $ref: `#/components/schemas/${desc.name}` };
  }
}

const scalars = {
  [ScalarType.STRING]: { type: "string" },
  // Validators treat `contentEncoding` as a mere annotation, so the rule needs a pattern too.
  [ScalarType.BYTES]: { type: "string", contentEncoding: "base64", pattern: base64Pattern.source },
  [ScalarType.BOOL]: { type: "boolean" },
  [ScalarType.DOUBLE]: { type: "number", format: "double" },
  [ScalarType.FLOAT]: { type: "number", format: "float" },
  [ScalarType.INT32]: { type: "integer", format: "int32" },
  [ScalarType.SINT32]: { type: "integer", format: "int32" },
  [ScalarType.SFIXED32]: { type: "integer", format: "int32" },
  [ScalarType.UINT32]: { type: "integer", format: "uint32", minimum: 0, maximum: 4294967295 },
  [ScalarType.FIXED32]: { type: "integer", format: "uint32", minimum: 0, maximum: 4294967295 },
  [ScalarType.INT64]: { type: "integer", format: "int64" },
  [ScalarType.SINT64]: { type: "integer", format: "int64" },
  [ScalarType.SFIXED64]: { type: "integer", format: "int64" },
  [ScalarType.UINT64]: { type: "integer", format: "uint64", minimum: 0, maximum: 2n ** 64n - 1n },
  [ScalarType.FIXED64]: { type: "integer", format: "uint64", minimum: 0, maximum: 2n ** 64n - 1n },
};
const wideScalars = new Set([
  ScalarType.INT64,
  ScalarType.SINT64,
  ScalarType.SFIXED64,
  ScalarType.UINT64,
  ScalarType.FIXED64,
]);

/** Allows a 64-bit integer to be sent as a string, because some languages cannot represent it as a number. */
function wide(desc, schema) {
  if (desc.fieldKind !== "scalar" || !wideScalars.has(desc.scalar)) return schema;
  const digits = typeof schema.maximum !== "number" ? 18 : String(schema.maximum).length - 1;
  return {
    ...schema,
    type: ["integer", "string"],
    pattern: `^(?:0|${schema.minimum === 0 ? "" : "-?"}[1-9][0-9]{0,${digits - 1}})$`,
  };
}

/** Returns a copy of a schema in which `rename` has replaced the name in each reference. */
function mapReferences(node, rename) {
  if (Array.isArray(node)) return node.map((item) => mapReferences(item, rename));
  if (typeof node !== "object" || node === null) return node;
  return Object.fromEntries(
    Object.entries(node).map(([key, value]) => [
      key,
      key === "$ref" ? value.replace(/[^/]+$/, (name) => rename(name)) : mapReferences(value, rename),
    ]),
  );
}

/** Extends a schema so that it also allows null. */
function orNull(schema) {
  if (schema.type === undefined && schema.$ref === undefined && schema.anyOf === undefined) return schema;
  if (schema.type === undefined || schema.format === "date-time")
    return { anyOf: [...(schema.anyOf ?? [schema]), { type: "null" }] };
  return {
    ...schema,
    type: [schema.type, "null"].flat(),
    ...(schema.enum === undefined ? {} : { enum: [...schema.enum, null] }),
  };
}

/** Returns an element's comment in the proto, with each paragraph on one line. */
export function comment(desc) {
  return (getComments(desc).leading ?? "")
    .split("\n")
    .map((line) => line.trim())
    .join("\n")
    .trim()
    .replace(/([^\n])\n(?!\n)/g, "$1 ");
}
