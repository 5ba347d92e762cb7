import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { limits } from "@corvo/protocol";
import { transportLimits } from "@corvo/transport";

/** No name, ID, time or word in codeQ's requests is valid with more characters. */
export const shortCharsMax = 256;

const any = Number.POSITIVE_INFINITY;

/** The texts that may be longer, by the name of their field. The code that reads one of any length must limit its work. */
const longer: Readonly<Record<string, number>> = {
  token: transportLimits.headerBytesMax,
  webhook: limits.webhookUrlBytesMax,
  callback_url: limits.webhookUrlBytesMax,
  // Hashed or cut.
  idempotency_key: any,
  trace_state: any,
  reason: any,
  content_type: any,
  // Limited in bytes.
  payload_json: any,
  result_json: any,
  options_json: any,
  policy_json: any,
  content_base64: any,
  // See `checkOutcomes`.
  error: any,
  name: any,
  url: any,
};

type Fields = Record<string, unknown>;

/** A field with a text that is limited, or with a message. */
interface Rule {
  name: string;
  /** The member that has the field, if it is one of several. */
  oneof: string | undefined;
  isList: boolean;
  /** Of a message. */
  inner: readonly Rule[] | undefined;
  /** Has one character more than the field may have. */
  tooLong: string;
}

const rulesByType = new Map<DescMessage, readonly Rule[]>();

/**
 * Replaces each text of a request that is too long for its field by question marks, one more than the field may have. So it is
 * refused in codeQ's words, and only its own item of a batch, but no handler trims, quotes, parses or keeps megabytes. A part of
 * the text would not do: it could be valid, and keeps the whole text in memory. Returns the number of items in all lists.
 */
export function limitTexts(type: DescMessage, request: object): number {
  return apply(rulesOf(type), request as Fields);
}

/** `limitTexts` for the methods of a service. */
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
