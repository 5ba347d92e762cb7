// Limits the length of every string in a codeQ request before a handler sees it.

import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { limits } from "@corvo/protocol";
import { transportLimits } from "@corvo/transport";

/** The default maximum length of a string field in a codeQ request. No valid name, ID, time or keyword is longer. */
export const shortCharsMax = 256;

const any = Number.POSITIVE_INFINITY;

/**
 * The maximum lengths of the string fields that may exceed `shortCharsMax`, by field name. `any` means that there is no
 * limit here, so the code that reads the field must cope with very long values itself.
 */
const longer: Readonly<Record<string, number>> = {
  token: transportLimits.headerBytesMax,
  webhook: limits.webhookUrlBytesMax,
  callback_url: limits.webhookUrlBytesMax,
  // These fields are hashed or truncated before they are used.
  idempotency_key: any,
  trace_state: any,
  reason: any,
  content_type: any,
  // These fields are not limited here, because their size in bytes is checked elsewhere.
  payload_json: any,
  result_json: any,
  options_json: any,
  policy_json: any,
  content_base64: any,
  // These fields of a task's result have no length limit here, because `checkOutcomes` limits their size.
  error: any,
  name: any,
  url: any,
};

type Fields = Record<string, unknown>;

/**
 * Describes how to check one field of a request. The field holds either a string with a length limit or a nested
 * message.
 */
interface Rule {
  name: string;
  /** The name of the `oneof` that the field belongs to, if any. */
  oneof: string | undefined;
  isList: boolean;
  /** The rules for the fields of the nested message, if the field holds one. */
  inner: readonly Rule[] | undefined;
  /**
   * The placeholder that replaces an overlong value in this field. It is one character longer than the field's limit,
   * so the request handler still rejects it.
   */
  tooLong: string;
}

const rulesByType = new Map<DescMessage, readonly Rule[]>();

/**
 * Replaces each overlong string in a request with a string of question marks that is one character over the field's
 * limit. Returns the total number of items in the request's lists.
 *
 * The handler still sees an invalid value, so it rejects only that item of a batch, with codeQ's own message, but it
 * never has to process megabytes of text. Truncating the string would not work, because the prefix could be a valid
 * value, and V8 would keep the whole original string in memory.
 */
export function limitTexts(type: DescMessage, request: object): number {
  return apply(rulesOf(type), request as Fields);
}

/** The interceptor that applies `limitTexts` to each unary request. */
export const shortFields: Interceptor = (next) => (request) => {
  if (!request.stream) limitTexts(request.method.input, request.message);
  return next(request);
};

function apply(rules: readonly Rule[], message: Fields): number {
  let items = 0;
  for (const rule of rules) {
    const { name, oneof } = rule;
    if (oneof !== undefined) {
      const chosen = message[oneof] as { case?: string; value: unknown };
      if (chosen.case === name) items += applyAt(rule, chosen, "value");
    } else if (rule.isList) {
      const list = message[name] as Record<number, unknown> & unknown[];
      for (let i = 0; i < list.length; i++) items += 1 + applyAt(rule, list, i);
    } else items += applyAt(rule, message, name);
  }
  return items;
}

function applyAt<Key extends string | number>(
  { inner, tooLong }: Rule,
  within: Record<Key, unknown>,
  key: Key,
): number {
  const value = within[key];
  if (value === undefined) return 0;
  if (inner !== undefined) return apply(inner, value as Fields);
  if ((value as string).length >= tooLong.length) within[key] = tooLong;
  return 0;
}

function rulesOf(type: DescMessage): readonly Rule[] {
  let rules = rulesByType.get(type);
  if (rules === undefined) rulesByType.set(type, (rules = type.fields.flatMap(ruleOf)));
  return rules;
}

function ruleOf(field: DescField): Rule[] {
  const place = { name: field.localName, oneof: field.oneof?.localName, isList: field.fieldKind === "list" };
  if (field.message !== undefined) return [{ ...place, inner: rulesOf(field.message), tooLong: "" }];
  const charsMax = longer[field.name] ?? shortCharsMax;
  if (field.scalar !== ScalarType.STRING || charsMax === any) return [];
  return [{ ...place, inner: undefined, tooLong: "?".repeat(charsMax + 1) }];
}
