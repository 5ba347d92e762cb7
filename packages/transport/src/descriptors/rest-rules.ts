// Reads the REST mapping from the proto descriptors. `google.api.http` gives each method's HTTP verb, path and body,
// and `corvo.options.v1` gives its statuses and field names. The REST handler and the OpenAPI generator both use this
// file, so the documentation matches the behaviour.

import type { DescEnum, DescExtension, DescField, DescMessage, DescMethod } from "@bufbuild/protobuf";
import { optionOf } from "./options.js";

/**
 * The extensions that hold the REST rules. They are an argument because a generator only gets them at run time, from
 * the compiler's request.
 */
export interface RestExtensions {
  /** The extension `google.api.http`. */
  http: DescExtension;
  /** The extension `corvo.options.v1.field`. */
  field: DescExtension;
  /** The extension `corvo.options.v1.method`. */
  method: DescExtension;
}

export type RestVerb = "GET" | "PUT" | "POST" | "DELETE" | "PATCH";

/** A path segment: fixed text, or the field for its value. */
export type RestSegment = string | DescField;

/** The message `corvo.options.v1.MethodRules`. */
export interface RestMethodRules {
  successStatus: number;
  flagField: string;
  flaggedStatus: number;
  emptyUnless: string;
  statusWord: string;
  errorCode: string;
  rawBody: string;
  bodyOptional: boolean;
  errorCodeAlways: boolean;
  refusedWith400: boolean;
  plainErrors: string;
  ignoresUnknown: boolean;
  knownOnly: boolean;
  warnedFields: readonly string[];
}

/** The message `corvo.options.v1.FieldRules`, without the limits, which do not affect the format. */
export interface RestFieldRules {
  jsonText: boolean;
  restName: string;
  always: boolean;
  hidden: boolean;
  jsonObject: boolean;
  unit: string;
  keepNull: boolean;
  listKey: string;
  knownOnly: boolean;
  notEmpty: boolean;
  overrides: readonly string[];
  freeText: boolean;
  restAlias: string;
  knownWords: string;
  words: readonly string[];
  expectsObject: boolean;
  payload: boolean;
  resultOrCheckpoint: boolean;
}

/** One HTTP method and path under which an RPC method is served. */
export interface RestBinding {
  method: DescMethod;
  verb: RestVerb;
  /** The path as written in the proto, for example `/api/v1/ack/{job_id}`. */
  template: string;
  /** The template's parts; the path is `"/" + segments.join("/")`. */
  segments: RestSegment[];
  /**
   * With `json`, the body contains the request's fields, except those in the path. With `raw`, the body is the text of
   * the field `rawBody`. With `none`, the query contains the fields.
   */
  body: "json" | "raw" | "none";
  /** The field for the raw body. */
  rawBody: DescField | undefined;
  /** Whether an absent body counts as `{}`. */
  bodyOptional: boolean;
  /** The field of the response that REST returns as the whole response. */
  responseBody: DescField | undefined;
  rules: RestMethodRules;
}

/** A field with its REST name. */
export interface RestField {
  desc: DescField;
  name: string;
  rules: RestFieldRules;
}

/** The text of a `bytes` field: base64 in the standard or the URL-safe alphabet, with or without padding. */
export const base64Pattern = /^[A-Za-z0-9+/_-]*={0,2}$/;

/** The field for the header `Idempotency-Key`. */
export const requestIdField = "request_id";
/** The field for `?validate_only=true`, which works even if there is a body. */
export const validateOnlyField = "validate_only";

const noMethodRules: RestMethodRules = {
  successStatus: 0,
  flagField: "",
  flaggedStatus: 0,
  emptyUnless: "",
  statusWord: "",
  errorCode: "",
  rawBody: "",
  bodyOptional: false,
  errorCodeAlways: false,
  refusedWith400: false,
  plainErrors: "",
  ignoresUnknown: false,
  knownOnly: false,
  warnedFields: [],
};
const noFieldRules: RestFieldRules = {
  jsonText: false,
  restName: "",
  always: false,
  hidden: false,
  jsonObject: false,
  unit: "",
  keepNull: false,
  listKey: "",
  knownOnly: false,
  notEmpty: false,
  overrides: [],
  freeText: false,
  restAlias: "",
  knownWords: "",
  words: [],
  expectsObject: false,
  payload: false,
  resultOrCheckpoint: false,
};

/** Returns the REST routes of a method: one per HTTP rule. Throws if a rule is not supported. */
export function restBindings(method: DescMethod, extensions: RestExtensions): RestBinding[] {
  const rule = optionOf<HttpRule>(method, extensions.http);
  if (rule === undefined) return [];
  const rules = optionOf<RestMethodRules>(method, extensions.method) ?? noMethodRules;
  return [rule, ...rule.additionalBindings].map((one) => binding(method, one, rules, extensions));
}

function binding(method: DescMethod, rule: HttpRule, rules: RestMethodRules, extensions: RestExtensions): RestBinding {
  const fail = (what: string): never => {
    throw new Error(`${method.parent.typeName}.${method.name}: ${what}`);
  };
  if (method.methodKind !== "unary") fail("an http rule needs a unary method");
  const verb = verbs[rule.pattern.case ?? ""] ?? fail(`http rule without a known method`);
  const template = rule.pattern.value as string;
  if (rule.body !== "" && rule.body !== "*")
    fail(`http rule body ${JSON.stringify(rule.body)}: only "*" and none are supported`);
  if (!template.startsWith("/")) fail(`path ${template} does not start with /`);
  const segments = template
    .slice(1)
    .split("/")
    .map((part): RestSegment => {
      if (!part.includes("{")) return part;
      const name = /^\{(\w+)\}$/.exec(part)?.[1] ?? fail(`path segment ${part}: only {field} is supported`);
      return fieldNamed(method.input, name);
    });
  const rawBody = rules.rawBody === "" ? undefined : fieldNamed(method.input, rules.rawBody);
  const inPath = new Set(segments.filter((s) => typeof s !== "string").map((f) => f.name));
  const leftOver = method.input.fields.filter(
    (f) =>
      !inPath.has(f.name) &&
      f.name !== requestIdField &&
      f.name !== validateOnlyField &&
      !restField(f, extensions).rules.hidden,
  );
  return {
    method,
    verb,
    template,
    segments,
    body: rawBody !== undefined ? "raw" : rule.body === "*" ? "json" : "none",
    rawBody,
    bodyOptional: rules.bodyOptional || leftOver.length === 0,
    responseBody: rule.responseBody === "" ? undefined : fieldNamed(method.output, rule.responseBody),
    rules,
  };
}

/** Returns the fields of a message that REST shows, in the order of the proto. */
export function restFields(message: DescMessage, extensions: RestExtensions): RestField[] {
  return message.fields.map((f) => restField(f, extensions)).filter((f) => !f.rules.hidden);
}

/** Reports whether a response can have an encoded value in place of this field, under a name such as `encoded_payload`. */
export function canBeEncoded({ name, rules }: Pick<RestField, "name" | "rules">): boolean {
  return rules.jsonText && /(payload|result|checkpoint|value)$/.test(name);
}

/**
 * Returns a field with its REST name. That is `rest_name` if it is set, and otherwise the proto name, without `_json`
 * for JSON text.
 */
export function restField(desc: DescField, extensions: RestExtensions): RestField {
  const rules = optionOf<RestFieldRules>(desc, extensions.field) ?? noFieldRules;
  return { desc, rules, name: rules.restName || (rules.jsonText ? desc.name.replace(/_json$/, "") : desc.name) };
}

/** Returns the field with this proto name. Throws if there is none. */
function fieldNamed(message: DescMessage, name: string): DescField {
  const found = message.fields.find((f) => f.name === name);
  if (found === undefined) throw new Error(`${message.typeName} has no field ${name}`);
  return found;
}

/** Returns an enum value's name in REST: `JOB_STATE_PENDING` becomes `pending`. */
export function enumWord(desc: DescEnum, name: string): string {
  const prefix = desc.sharedPrefix ?? "";
  const lower = name.toLowerCase();
  return lower.startsWith(prefix) ? lower.slice(prefix.length) : lower;
}

const verbs: Record<string, RestVerb> = { get: "GET", put: "PUT", post: "POST", delete: "DELETE", patch: "PATCH" };

/** The supported parts of `google.api.HttpRule`. */
interface HttpRule {
  pattern: { case: string | undefined; value?: unknown };
  body: string;
  responseBody: string;
  additionalBindings: HttpRule[];
}
