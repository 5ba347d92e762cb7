// Checks a decoded request against the options of its fields, which the API reference and the OpenAPI document also
// show. Hot requests are not decoded, and use the generated checks instead.
import type { DescEnum, DescField, DescMessage, Message } from "@bufbuild/protobuf";
import { nothing } from "@corvo/gen/corvo/fast/runtime.js";
import { noRules, type Rules } from "@corvo/gen/corvo/field-rules.js";
import { lowerAscii } from "../ascii.js";
import { alternatives, choiceViolation, listViolation, numberViolation, textViolation } from "./fields.js";
import { rulesOf, type ValidationOptions } from "./validate-request.js";
import { aboutField, invalid, missing, tooLarge, type Violation, within } from "./violation.js";

export class FieldLimits {
  /** `itemsMax` limits the lists that have no limit in the proto. The default, 0, leaves them unlimited. */
  constructor(private readonly itemsMax = 0) {}

  /**
   * Returns the first violation in a request, if there is one. Pass `logged` for a request that will be written to the
   * log. Lengths are then measured in bytes instead of characters, and JSON, durations and optional enums are
   * checked too.
   */
  fault(desc: DescMessage, request: Message, logged?: ValidationOptions): Violation | undefined {
    for (const field of desc.fields) {
      const value = (request as unknown as Record<string, unknown>)[field.localName];
      const found = Array.isArray(value)
        ? this.listFault(field, value, logged)
        : this.valueFault(field, rulesOf(field), value, logged);
      if (found !== undefined) return within(field.name, found);
    }
    return undefined;
  }

  private listFault(field: DescField, list: unknown[], logged?: ValidationOptions): Violation | undefined {
    const rules = rulesOf(field);
    if (rules.required && list.length === 0) return missing("");
    if (list.length < rules.minItems) return invalid("", "", `provide at least ${rules.minItems} entries.`);
    if (rules.maxItems === 0 && this.itemsMax > 0 && list.length > this.itemsMax)
      return tooLarge("", list.length, "entries", this.itemsMax);
    const tooMany = listViolation(list.length, 0, "", rules);
    if (tooMany !== undefined || (rules.items === undefined && field.message === undefined)) return tooMany;
    for (const [i, value] of list.entries()) {
      const found = this.valueFault(field, rules.items ?? noRules, value, logged);
      if (found !== undefined) return within(`[${i}]`, found);
    }
    return undefined;
  }

  private valueFault(
    field: DescField,
    rules: Rules,
    value: unknown,
    logged?: ValidationOptions,
  ): Violation | undefined {
    if (value === undefined) return rules.required ? missing("") : undefined;
    if (field.fieldKind === "map") return undefined;
    if (field.message !== undefined) return this.fault(field.message, value as Message, logged);
    if (typeof value === "string") {
      if (logged === undefined) return characterViolation(value, rules);
      const bytes = value === "" ? nothing : Buffer.from(value);
      return textViolation(bytes, 0, bytes.length, "", rules, logged);
    }
    if (typeof value !== "number" && typeof value !== "bigint") return undefined;
    if (field.enum !== undefined && (logged !== undefined || rules.required))
      return enumViolation(field.enum, Number(value), rules);
    return numberViolation(Number(value), "", rules);
  }
}

function enumViolation(desc: DescEnum, value: number, { required }: Rules): Violation | undefined {
  if (value === 0 ? !required : desc.value[value] !== undefined) return undefined;
  const names = alternatives(desc.values.slice(1).map(({ localName }) => lowerAscii(localName)));
  return value === 0 ? aboutField("REQUIRED", "", `is required. Use ${names}.`) : invalid("", value, `use ${names}.`);
}

function characterViolation(text: string, rules: Rules): Violation | undefined {
  if (text === "") return rules.required ? missing("") : undefined;
  const length = rules.maxLength > 0 && text.length > rules.maxLength ? countCharacters(text) : 0;
  return length > rules.maxLength
    ? tooLarge("", length, "characters", rules.maxLength)
    : choiceViolation(text, "", rules);
}

/** Counts the characters of a text, without a leading `namespace::`. */
function countCharacters(text: string): number {
  let length = text.length - (/^[a-z0-9-]{1,63}::/.exec(text)?.[0].length ?? 0);
  // A character outside the basic plane takes two units in a JavaScript string.
  for (let i = 0; i < text.length; i++) if ((text.charCodeAt(i) & 0xfc00) === 0xd800) length--;
  return length;
}
