// The common steps of validating a request before it is written to the log. The log must contain only canonical bytes:
// no repeated fields, no blank JSON and no overlong text. A request with an unknown field is rejected, so a later version
// of the server cannot give that field a meaning and replay the log differently.
import {
  type DescField,
  type DescMessage,
  fromBinary,
  getOption,
  type Message,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { WireError } from "@corvo/gen/corvo/fast/runtime.js";
import type { Rules } from "@corvo/gen/corvo/field-rules.js";
import { type FieldRules, field as fieldOption } from "@corvo/gen/corvo/options/v1/options_pb.js";
import type { JsonFault } from "../json.js";
import { limits } from "../limits.js";
import { malformedText, partsRefusal } from "../message-guard.js";
import { isRefusal, type Refusal, refuse } from "../refusal.js";
import { requestHash } from "../request-id.js";
import { textOf } from "../utf8.js";
import { unknownFieldRefusal } from "./unknown-fields.js";
import { notCanonical, refusalOf, type Violation } from "./violation.js";

export interface ValidationOptions {
  /** The maximum size of a payload in bytes (`--max-payload-size`). With 0, only the size of a message is limited. */
  readonly payloadBytesMax: number;
  /** The maximum size of a job's result or checkpoint, if that differs from a payload's. */
  readonly resultBytesMax?: number;
  /** The cluster's engine level. By default it is the latest. */
  readonly engineLevel?: number;
  /** How deeply a payload may be nested, if that differs from other JSON. */
  readonly payloadDepthMax?: number;
  /** True if the request came over REST, which has its own limits and error messages. */
  readonly rest: boolean;
  /** True if the jobs come from an import, which restores them as they were instead of merging them. */
  readonly imported?: boolean;
  /** Who has sent the request. Without it, no job can have a `creator`. */
  readonly sender?: { readonly callerId: string } | undefined;
  /** Returns why the server will not send requests to a host, or undefined if it will. By default all hosts are allowed. */
  readonly checkHost?: ((host: string) => string | undefined) | undefined;
  /** The JSON texts of the request that have already been checked. */
  readonly checkedJson?: CheckedJson | undefined;
}

/** The results of checking a request's JSON fields. They apply only to this exact buffer, not to a copy of it. */
export interface CheckedJson {
  readonly request: Uint8Array;
  /**
   * The result for each long text by its offset, where undefined means valid. Validation adds those that it finds.
   * `"valid"` means that all texts are valid.
   */
  readonly texts: Map<number, JsonFault | undefined> | "valid";
}

export const defaultOptions: ValidationOptions = { payloadBytesMax: limits.payloadBytesMax, rest: false };

/** A valid request, with the facts that later steps need. */
export interface ValidRequest extends Readonly<Findings> {
  /** The bytes to write to the log. */
  readonly body: Uint8Array;
  /** The result of `requestHash`, or undefined if the request has no request ID. */
  readonly requestHash: Uint8Array | undefined;
  /** True if the request sets `validate_only`, so that it must not change anything. */
  readonly dryRun: boolean;
}

/** What a check learns about the jobs in a request. */
export interface Findings {
  addsJobs: boolean;
  /** True if one of the jobs depends on other jobs. */
  dependsOn: boolean;
  /** Says why the request will probably not do what its sender expects. */
  warning?: string | undefined;
}

export type Validator = (bytes: Uint8Array, options?: ValidationOptions) => ValidRequest | Refusal;

interface RequestReader {
  read(buf: Uint8Array, start: number, end: number): unknown;
  requestIdStart?: number;
  requestIdEnd?: number;
  validateOnly?: boolean;
}

/**
 * Returns the validator of a hot request. It works on the bytes and returns them without copying, unless `check`
 * returns `notCanonical`. In that case it decodes the request, applies `normalize` and checks the result.
 */
export function hotValidator<R extends RequestReader, Desc extends DescMessage>(
  reader: R,
  schema: Desc,
  check: (reader: R, options: ValidationOptions, findings: Findings) => Violation | undefined,
  normalize?: (message: MessageShape<Desc>, options: ValidationOptions) => void,
): Validator {
  const validate = (body: Uint8Array, options: ValidationOptions): ValidRequest | Refusal | undefined => {
    const findings: Findings = { addsJobs: false, dependsOn: false, warning: undefined };
    try {
      reader.read(body, 0, body.length);
      const found = check(reader, options, findings);
      if (found !== undefined) return found === notCanonical ? undefined : refusalOf(found);
    } catch (error) {
      return malformed(schema, error);
    }
    const { requestIdStart = 0, requestIdEnd = 0, validateOnly = false } = reader;
    const hash = requestIdEnd > requestIdStart ? requestHash(schema, body) : undefined;
    return {
      body,
      requestHash: hash,
      dryRun: validateOnly,
      addsJobs: findings.addsJobs,
      dependsOn: findings.dependsOn,
      warning: findings.warning,
    };
  };
  return (bytes, options = defaultOptions) => {
    const first = validate(bytes, options);
    if (first !== undefined) return first;
    const canonical =
      unknownFieldRefusal(schema, bytes) ?? rewrite(schema, bytes, (message) => normalize?.(message, options));
    const second = isRefusal(canonical) ? canonical : validate(canonical, options);
    if (second === undefined) throw new Error(`${schema.typeName} is still not canonical after it was encoded again`);
    return second;
  };
}

/** Decodes a request without its blank JSON, and truncates text as the field options ask. It keeps unknown fields. */
export function decodeRequest<Desc extends DescMessage>(schema: Desc, bytes: Uint8Array): MessageShape<Desc> | Refusal {
  const refusal = partsRefusal(schema, bytes);
  if (refusal !== undefined) return refusal;
  try {
    const message = fromBinary(schema, bytes);
    normalizeFields(schema, message);
    return message;
  } catch (error) {
    return malformed(schema, error);
  }
}

/** Returns the canonical bytes of a request, after `normalize` has made any further changes to it. */
export function rewrite<Desc extends DescMessage>(
  schema: Desc,
  bytes: Uint8Array,
  normalize?: (message: MessageShape<Desc>) => void,
): Uint8Array | Refusal {
  const message = decodeRequest(schema, bytes);
  if (isRefusal(message)) return message;
  try {
    normalize?.(message);
    return toBinary<DescMessage>(schema, message);
  } catch (error) {
    return malformed(schema, error);
  }
}

function normalizeFields(schema: DescMessage, message: Message): void {
  const values = message as unknown as Record<string, unknown>;
  for (const field of schema.fields) {
    const value = values[field.localName];
    if (!value) continue;
    if (field.message !== undefined) {
      const nested = field.fieldKind === "message" ? [value] : Object.values(value);
      for (const one of nested) normalizeFields(field.message, one);
    } else if (typeof value === "string") {
      const rules = rulesOf(field);
      if (isCheckedJson(rules) && isBlankText(value)) values[field.localName] = "";
      if (rules.truncateBytes > 0) values[field.localName] = truncate(value, rules.truncateBytes);
    }
  }
}

const rulesByField = new Map<DescField, FieldRules>();

/** Returns the options of a field. They are cached because protobuf-es decodes them on every access. */
export function rulesOf(field: DescField): FieldRules {
  let rules = rulesByField.get(field);
  if (rules === undefined) rulesByField.set(field, (rules = getOption(field, fieldOption)));
  return rules;
}

/** Reports whether the server checks that a field contains valid JSON. */
export function isCheckedJson(rules: Rules): boolean {
  return rules.jsonText && (rules.payload || rules.resultOrCheckpoint || rules.maxBytes > 0);
}

export function isBlankText(text: string): boolean {
  return /^[ \t\r\n]*$/.test(text);
}

/** Truncates a text without splitting a character. */
function truncate(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= bytesMax) return text;
  let end = bytesMax;
  while ((bytes[end] & 0xc0) === 0x80) end--;
  return textOf(bytes, 0, end);
}

/** Returns the error for bytes that are not a valid message. Programming errors are thrown again. */
export function malformed(schema: DescMessage, error: unknown): Refusal {
  if (!(error instanceof Error)) throw error;
  const isBug =
    error instanceof TypeError && !(error as { code?: unknown }).code?.toString().startsWith("ERR_ENCODING");
  if (isBug) throw error;
  const detail = error instanceof WireError ? ` (${error.message})` : "";
  return refuse("INVALID_MESSAGE", malformedText(schema, detail));
}
