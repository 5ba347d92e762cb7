import { type DescField, type DescMessage, getOption, hasOption, type Message } from "@bufbuild/protobuf";
import { type FieldRules, field as fieldOption } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { quoted } from "../refusal.js";
import { type Violation, violation } from "./validate-request.js";

/**
 * Checks the limits in the protos (`corvo.options.v1.FieldRules`), which the OpenAPI document also shows. Used for
 * administration. The frequent requests have their own validation; a test compares it with this one.
 */
export class FieldLimits {
  private readonly plans = new Map<DescMessage, FieldPlan[]>();

  /** `itemsMax`: for lists without a limit in the proto. 0: none. */
  constructor(private readonly itemsMax = 0) {}

  /** Returns the first violation of a request. Undefined: there is none. */
  fault(desc: DescMessage, request: Message): Violation | undefined {
    return this.faultIn(this.planOf(desc), request, "");
  }

  private faultIn(plan: FieldPlan[], message: Message, path: string): Violation | undefined {
    for (const { desc, rules } of plan) {
      const name = path + desc.name;
      const value = (message as unknown as Record<string, unknown>)[desc.localName];
      const fault = Array.isArray(value)
        ? this.listViolation(desc, rules, value, name)
        : this.valueViolation(desc, rules, value, name);
      if (fault !== undefined) return fault;
    }
    return undefined;
  }

  private listViolation(
    desc: DescField,
    rules: FieldRules | undefined,
    list: unknown[],
    name: string,
  ): Violation | undefined {
    if (rules?.required && list.length === 0) return violation("REQUIRED", name, `${name} is required`);
    if (rules !== undefined && list.length < rules.minItems)
      return violation("INVALID_VALUE", name, `${name} must have at least ${rules.minItems} elements`);
    const itemsMax = rules?.maxItems || this.itemsMax;
    if (itemsMax > 0 && list.length > itemsMax)
      return violation("TOO_LARGE", name, `too many ${name}: ${list.length} (max ${itemsMax})`);
    if (rules?.items === undefined && desc.message === undefined) return undefined;
    for (const [i, value] of list.entries()) {
      const fault = this.valueViolation(desc, rules?.items, value, `${name}[${i}]`);
      if (fault !== undefined) return fault;
    }
    return undefined;
  }

  private valueViolation(
    desc: DescField,
    rules: FieldRules | undefined,
    value: unknown,
    name: string,
  ): Violation | undefined {
    if (desc.message !== undefined && desc.fieldKind !== "map") {
      if (value === undefined) return rules?.required ? violation("REQUIRED", name, `${name} is required`) : undefined;
      return this.faultIn(this.planOf(desc.message), value as Message, `${name}.`);
    }
    if (rules === undefined || value === undefined) return undefined;
    if (typeof value === "string") return textViolation(rules, value, name);
    return typeof value === "number" || typeof value === "bigint"
      ? numberViolation(rules, Number(value), name)
      : undefined;
  }

  /** The fields that have limits, or whose messages may have some. */
  private planOf(desc: DescMessage): FieldPlan[] {
    const known = this.plans.get(desc);
    if (known !== undefined) return known;
    const plan: FieldPlan[] = [];
    this.plans.set(desc, plan);
    for (const one of desc.fields) {
      const rules = hasOption(one, fieldOption) ? getOption(one, fieldOption) : undefined;
      const limited = rules !== undefined && isLimited(rules);
      const nested = one.message !== undefined && one.fieldKind !== "map" && this.planOf(one.message).length > 0;
      const counted = one.fieldKind === "list" && this.itemsMax > 0;
      if (limited || nested || counted) plan.push({ desc: one, rules: limited ? rules : undefined });
    }
    return plan;
  }
}

interface FieldPlan {
  desc: DescField;
  rules: FieldRules | undefined;
}

function isLimited(r: FieldRules): boolean {
  const numbers = r.min !== undefined || r.max !== undefined || r.above !== undefined;
  const texts = r.maxLength > 0 || r.words.length > 0 || r.pattern !== "";
  return r.required || numbers || texts || r.minItems > 0 || r.maxItems > 0 || r.items !== undefined;
}

function textViolation(rules: FieldRules, text: string, name: string): Violation | undefined {
  if (text === "") return rules.required ? violation("REQUIRED", name, `${name} is required`) : undefined;
  const length = rules.maxLength > 0 && text.length > rules.maxLength ? lengthOf(text) : 0;
  if (length > rules.maxLength)
    return violation("TOO_LARGE", name, `${name} too long: ${length} characters (max ${rules.maxLength})`);
  if (rules.words.length > 0 && !rules.words.includes(text))
    return wrong(rules, name, text, `${name} must be one of: ${rules.words.join(", ")}`);
  if (rules.pattern !== "" && !matches(rules.pattern, text))
    return wrong(rules, name, text, `invalid ${name}: ${quoted(text)}`);
  return undefined;
}

function numberViolation(rules: FieldRules, value: number, name: string): Violation | undefined {
  const { min, max, above } = rules;
  if (min !== undefined && !(value >= min)) return wrong(rules, name, value, `${name} must be >= ${min}`);
  if (above !== undefined && !(value > above)) return wrong(rules, name, value, `${name} must be > ${above}`);
  return max !== undefined && !(value <= max)
    ? violation("TOO_LARGE", name, `${name} too large: ${value} (max ${max})`)
    : undefined;
}

function wrong(rules: FieldRules, name: string, value: string | number, usual: string): Violation {
  return violation(
    "INVALID_VALUE",
    name,
    rules.refusal === ""
      ? usual
      : rules.refusal.replace("%", () => (typeof value === "string" ? quoted(value) : String(value))),
  );
}

const patterns = new Map<string, RegExp>();

/** True if the whole text matches. The cache has one entry per pattern in the protos. */
function matches(pattern: string, text: string): boolean {
  let compiled = patterns.get(pattern);
  if (compiled === undefined) patterns.set(pattern, (compiled = new RegExp(`^(?:${pattern})$`, "u")));
  return compiled.test(text);
}

/** Number of characters, without the namespace that the server adds to a name. */
function lengthOf(text: string): number {
  let length = text.length - (/^[a-z0-9-]{1,63}::/.exec(text)?.[0].length ?? 0);
  // A character outside the basic plane has two units in a JavaScript string.
  for (let i = 0; i < text.length; i++) if ((text.charCodeAt(i) & 0xfc00) === 0xd800) length--;
  return length;
}
