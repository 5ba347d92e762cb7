// Validates payloads with any library that implements Standard Schema.
import { CorvoError } from "../core/errors.js";
import { jsonText } from "../core/json.js";

/** The part of Standard Schema (https://standardschema.dev) that Corvo needs. Zod, Valibot, ArkType and others have it. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export type SchemaResult<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The payload type that you pass to `enqueue`. */
export type SchemaInput<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["input"];
/** The payload type that a handler receives after the schema has parsed it. */
export type SchemaOutput<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["output"];

/**
 * Returns the parsed value. Rejects with the reason `INVALID_VALUE`, and with the path of the first problem as `field`.
 */
export async function validated<Output>(
  schema: StandardSchema<unknown, Output>,
  value: unknown,
  what?: string,
): Promise<Output> {
  return acceptedValue(await schema["~standard"].validate(value), what);
}

/**
 * Returns the JSON of the schema's output for a value. Readers validate that JSON again, so this throws as `validated`
 * does unless they would get the same output. The result is a promise only if the schema is asynchronous.
 */
export function outputJson(schema: StandardSchema, value: unknown, what: string): string | Promise<string> {
  return andThen(schema["~standard"].validate(value), (first) => {
    const text = jsonText(acceptedValue(first, what), what);
    const stored = () => (text === "" && what === "result" ? undefined : JSON.parse(text || "{}"));
    return andThen(schema["~standard"].validate(stored()), (second) => {
      const remedy = "Corvo stores that output and validates it again, so move the conversion into the handler.";
      if (second.issues) {
        const message = `the schema rejects its own output. ${remedy}`;
        throw invalidValue(what, { path: second.issues.at(0)?.path, message });
      }
      requireSame(text, jsonText(second.value, what), what, `the schema changes its own output. ${remedy}`);
      return text;
    });
  });
}

function andThen<T, U>(value: T | Promise<T>, next: (value: T) => U | Promise<U>): U | Promise<U> {
  return "then" in Object(value) ? (value as Promise<T>).then(next) : next(value as T);
}

/** Throws an error with the first field in which two JSON texts differ, if there is one. */
export function requireSame(one: string, other: string, what: string, message: string): void {
  const path = one === other ? undefined : difference(JSON.parse(one || "{}"), JSON.parse(other || "{}"));
  if (path) throw invalidValue(what, { path, message });
}

function difference(one: unknown, other: unknown): string[] | undefined {
  if (one === other) return undefined;
  if (Object(one) !== one || Object(other) !== other) return [];
  for (const key in { ...Object(one), ...Object(other) }) {
    const path = difference(Object(one)[key], Object(other)[key]);
    if (path) return [key, ...path];
  }
  return undefined;
}

/** Returns a schema for a list of items. It is asynchronous only if the item's schema is. */
export function listSchema(item: StandardSchema): StandardSchema<unknown, unknown[]> {
  const combine = (results: SchemaResult<unknown>[]): SchemaResult<unknown[]> => {
    const issues = results.flatMap(
      (result, i) => result.issues?.map(({ message, path = [] }) => ({ message, path: [i, ...path] })) ?? [],
    );
    if (results.some((result) => result.issues !== undefined)) return { issues };
    return { value: results.map((result) => acceptedValue(result)) };
  };
  const validate = (list: unknown) => {
    if (!Array.isArray(list)) return { issues: [{ message: "the job collects items, so it needs an array" }] };
    const results = list.map((value) => item["~standard"].validate(value));
    const isAsync = results.some((result) => "then" in result);
    return isAsync ? Promise.all(results).then(combine) : combine(results as SchemaResult<unknown>[]);
  };
  return { "~standard": { version: 1, vendor: "corvo", validate } };
}

/** Returns the value of a schema's result, or throws the error that `validated` describes. */
function acceptedValue<Output>(result: SchemaResult<Output>, what = "payload"): Output {
  if (result.issues === undefined) return result.value;
  throw invalidValue(what, result.issues.at(0));
}

function invalidValue(what: string, issue: SchemaIssue | undefined): CorvoError {
  const keys = (issue?.path ?? []).map((part) => String(typeof part === "object" ? part.key : part));
  const field = [what, ...keys].join(".");
  const message = `${field}: ${issue?.message ?? "the value does not match the job's schema"}`;
  return new CorvoError(message, { code: "invalid_argument", reason: "INVALID_VALUE", field });
}
