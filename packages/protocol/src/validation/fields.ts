// Checks single values against the options of their fields (`corvo.options.v1.FieldRules`). Each rule is implemented
// once, here. The generated checks of hot requests call these functions, and so does `FieldLimits` for other requests.
import { WireError } from "@corvo/gen/corvo/fast/runtime.js";
import type { FieldChecker } from "@corvo/gen/corvo/field-checks.js";
import type { Rules } from "@corvo/gen/corvo/field-rules.js";
import { Format, Names } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { asciiWord } from "../ascii.js";
import { durationMs } from "../duration.js";
import { isEncoded } from "../encoded-values.js";
import { checkJson, type JsonFault, jsonFaultText } from "../json.js";
import { isBlank, isJsonObject } from "../json-fields.js";
import { limits } from "../limits.js";
import { namespacePattern } from "../namespace-name.js";
import { quoted } from "../refusal.js";
import { isUtf8Range, rangeIs, textOf } from "../utf8.js";
import { type CheckedJson, isCheckedJson, type ValidationOptions } from "./validate-request.js";
import {
  aboutField,
  invalid,
  missing,
  notCanonical,
  tooLarge,
  type Violation,
  violation,
  within,
} from "./violation.js";

/** The argument for the generated functions in `@corvo/gen/corvo/field-checks.js`. */
export const checker: FieldChecker<ValidationOptions, Violation> = {
  notCanonical,
  missing,
  within,
  text: textViolation,
  timestamp: timestampViolation,
  number: numberViolation,
  list: listViolation,
};

/** Throws if a string is not UTF-8, as protobuf-es does. */
export function mustBeUtf8(buf: Uint8Array, start: number, end: number, field: string): void {
  if (!isUtf8Range(buf, start, end)) throw new WireError(start, `${field || "a list entry"} is not UTF-8`);
}

/** Checks a string field that will be written to the log. Its length is measured in bytes. */
export function textViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  field: string,
  rules: Rules,
  options: ValidationOptions,
): Violation | undefined {
  const bytes = end - start;
  if (bytes === 0) return rules.required ? missing(field) : undefined;
  if (isCheckedJson(rules)) return jsonViolation(buf, start, end, field, rules, options);
  mustBeUtf8(buf, start, end, field);
  if (rules.maxLength > 0 && bytes > rules.maxLength) {
    const counted = namespacedNames.includes(rules.names) ? end - skipNamespace(buf, start, end) : bytes;
    if (counted > rules.maxLength) return tooLarge(field, counted, "bytes", rules.maxLength);
  }
  if (rules.truncateBytes > 0 && bytes > rules.truncateBytes) return notCanonical;
  if (rules.format === Format.DURATION) return durationViolation(buf, start, end, field, limits.delayMsMax);
  if (rules.format === Format.SHORT_DURATION) return durationViolation(buf, start, end, field, limits.jitterMsMax);
  if (rules.names === Names.NAMESPACE && !namespacePattern.test(textOf(buf, start, end)))
    return invalid(field, quoted(textOf(buf, start, end)), namespaceRemedy);
  if (rules.words.length === 0 && rules.pattern === "") return undefined;
  // Most jobs have a priority or a backoff, so a known word is recognized without decoding it.
  if (rules.pattern === "") for (const word of rules.words) if (rangeIs(buf, start, end, word)) return undefined;
  if (isKeptAsStored(rules, options)) return undefined;
  return choiceViolation(textOf(buf, start, end), field, rules);
}

function isKeptAsStored({ anyInImport }: Rules, { imported = false }: ValidationOptions): boolean {
  return anyInImport && imported;
}

const namespaceRemedy = "use 1 to 63 lower-case letters, digits or dashes, with no dash at the start or end.";
const patterns = new Map<string, RegExp>();

/** Checks a text against the `words` and `pattern` options. */
export function choiceViolation(text: string, field: string, rules: Rules): Violation | undefined {
  const { words, pattern } = rules;
  const word = rules.ignoreCase ? asciiWord(text) : text;
  if (words.length > 0 && word !== "" && !words.includes(word))
    return notAllowed(field, quoted(text), rules, `use ${alternatives(words)}.`);
  if (pattern === "") return undefined;
  if (!patterns.has(pattern)) patterns.set(pattern, new RegExp(`^(?:${pattern})$`, "u"));
  if (patterns.get(pattern)?.test(text)) return undefined;
  return notAllowed(field, quoted(text), rules, `use a value that matches the pattern ${pattern}.`);
}

/** Joins words as in `a, b or c`. */
export function alternatives(words: readonly string[]): string {
  return words.join(", ").replace(/, (?=[^,]*$)/, " or ");
}

function notAllowed(field: string, value: string, { refusal }: Rules, remedy: string): Violation {
  if (refusal === "") return invalid(field, value, remedy);
  const message = refusal.replace("%", () => value);
  return violation("INVALID_VALUE", field, message);
}

export function numberViolation(value: number, field: string, rules: Rules): Violation | undefined {
  const { min, max, above } = rules;
  const isTooSmall = (min !== undefined && !(value >= min)) || (above !== undefined && !(value > above));
  const isTooLarge = max !== undefined && value > max;
  if (!isTooSmall && !isTooLarge)
    return Number.isFinite(value) ? undefined : invalid(field, value, "use a finite number.");
  const lower = above !== undefined ? `greater than ${above}` : min !== undefined ? `of at least ${min}` : "";
  const range =
    min !== undefined && max !== undefined ? `from ${min} to ${max}` : isTooSmall ? lower : `of at most ${max}`;
  const remedy = `use a number ${range}.`;
  return isTooSmall ? notAllowed(field, `${value}`, rules, remedy) : invalid(field, value, remedy, "TOO_LARGE");
}

/** Checks the upper limits of a list. `bytes` is the total size of its entries. */
export function listViolation(count: number, bytes: number, field: string, rules: Rules): Violation | undefined {
  if (rules.maxItems > 0 && count > rules.maxItems) return tooLarge(field, count, "entries", rules.maxItems);
  return bytes > rules.maxBytes ? tooLarge(field, bytes, "bytes in total", rules.maxBytes) : undefined;
}

function jsonViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  field: string,
  rules: Rules,
  options: ValidationOptions,
): Violation | undefined {
  const bytes = end - start;
  const max = jsonBytesMax(rules, options);
  if (max > 0 && bytes > max)
    return rules.payload ? payloadTooLarge(field, bytes, max) : tooLarge(field, bytes, "bytes", max);
  if (isEncoded(buf, start, end) && (rules.payload || rules.resultOrCheckpoint))
    return envelopeViolation(buf, start + 1, end, field, rules, options);
  const fault = jsonFault(buf, start, end, options.checkedJson);
  if (fault === undefined) {
    if (!rules.jsonObject || isJsonObject(buf, start, end) || isKeptAsStored(rules, options)) return undefined;
    return aboutField("INVALID_JSON", field, 'must contain a JSON object, such as {"key": "value"}.');
  }
  if (isBlank(buf, start, end)) return notCanonical;
  const depthMax = rules.payload ? options.payloadDepthMax : undefined;
  if (depthMax !== undefined && checkJson(buf, start, end, depthMax) === undefined) return undefined;
  return aboutField("INVALID_JSON", field, `must contain valid JSON: ${jsonFaultText(fault)}.`);
}

function envelopeViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  field: string,
  rules: Rules,
  options: ValidationOptions,
): Violation | undefined {
  if (jsonFault(buf, start, end, options.checkedJson) !== undefined || !isJsonObject(buf, start, end))
    return aboutField("INVALID_JSON", field, 'must contain valid JSON, or "#" and the envelope of an encoded value.');
  if (rules.expectsObject)
    return aboutField(
      "INVALID_VALUE",
      field,
      "cannot be encoded, because the server adds fields to it. Use a workflow.",
    );
  if (options.engineLevel === 1)
    return aboutField("INVALID_VALUE", field, "cannot be encoded until the cluster has reached engine level 2.");
  return undefined;
}

/** Returns the size limit of a JSON field, or 0 if it has none. */
function jsonBytesMax(rules: Rules, options: ValidationOptions): number {
  if (rules.resultOrCheckpoint) return options.resultBytesMax ?? options.payloadBytesMax;
  return rules.payload ? options.payloadBytesMax : rules.maxBytes;
}

/** Scanning a shorter text again is as fast as passing its result from one thread to another. */
const rememberedBytesMin = 256;

/** Works like `checkJson`, but uses an earlier result if there is one. */
function jsonFault(buf: Uint8Array, start: number, end: number, checked?: CheckedJson): JsonFault | undefined {
  if (checked?.request !== buf) return checkJson(buf, start, end);
  const { texts } = checked;
  if (texts === "valid") return undefined;
  if (end - start < rememberedBytesMin) return checkJson(buf, start, end);
  if (!texts.has(start)) texts.set(start, checkJson(buf, start, end));
  return texts.get(start);
}

export function payloadTooLarge(field: string, bytes: number, max: number): Violation {
  return violation("PAYLOAD_TOO_LARGE", field, `payload too large: ${bytes} bytes (max ${max})`);
}

function durationViolation(buf: Uint8Array, start: number, end: number, field: string, msMax: number) {
  if (end - start > limits.durationBytesMax) return tooLarge(field, end - start, "bytes", limits.durationBytesMax);
  const ms = durationMs(buf, start, end);
  if (ms >= 0 && ms <= msMax) return undefined;
  const value = quoted(textOf(buf, start, end));
  return ms > msMax
    ? invalid(field, value, `use a duration of at most ${msMax / 3_600_000}h.`, "TOO_LARGE")
    : invalid(field, value, "use a duration such as 90s, 1.5h or 1m30s.");
}

const timestamp = new TimestampReader();

function timestampViolation(buf: Uint8Array, start: number, end: number, field: string): Violation | undefined {
  const { seconds, nanos, hasUnknown } = timestamp.read(buf, start, end);
  if (hasUnknown) return notCanonical;
  const isValid = seconds >= -62_135_596_800 && seconds <= 253_402_300_799 && nanos >= 0 && nanos <= 999_999_999;
  return isValid ? undefined : invalid(field, "", "use a time between the years 1 and 9999.");
}

/** These names may start with a namespace and `::`, which does not count towards their length. */
const namespacedNames = [Names.PARENT, Names.CHAIN, Names.HOST];

/** Returns the position after a name's `namespace::` prefix, or `start` if the name has none. */
export function skipNamespace(buf: Uint8Array, start: number, end: number): number {
  const colon = 58;
  for (let i = start; i + 1 < end && i - start <= limits.namespaceBytesMax; i++) {
    if (buf[i] === colon && buf[i + 1] === colon && i > start) return i + 2;
    const isLetter = (buf[i] >= 97 && buf[i] <= 122) || (buf[i] >= 48 && buf[i] <= 57) || buf[i] === 45;
    if (!isLetter) return start;
  }
  return start;
}
