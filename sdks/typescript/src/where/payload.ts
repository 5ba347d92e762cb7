// Translates a condition on a payload's field, such as `payload.order.id:42`, to the API's `payload_jq`.
import { quotedText, type Term, unquoted, WhereError } from "./terms.js";

/** A number as JSON allows it. Digits with a leading zero, such as a postal code, are text. */
const jsonNumber = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
const jsonWords = ["true", "false", "null"];

/**
 * People cannot know whether a producer has sent an ID as a number or as a string, so a value without quotes matches
 * both. A value in quotes matches only strings.
 */
export function payloadCondition({ name, sign, value, isQuoted }: Term): string {
  const text = JSON.stringify(value);
  if (sign === "~")
    throw new WhereError(
      `${name} needs the operator :, <, <=, > or >=`,
      `write ${name}:${text} for the whole value, or payload~${text} for text anywhere in the payload`,
    );
  const path = jqPath(name);
  const isNumber = !isQuoted && jsonNumber.test(value);
  if (sign !== ":") return isNumber ? `${path} | tonumber ${sign} ${value}` : `${path} ${sign} ${text}`;
  const isJson = isNumber || (!isQuoted && jsonWords.includes(value));
  return isJson ? `${path} | IN(${value}, ${text})` : `${path} == ${text}`;
}

/** Translates `payload.order-id."a b"[0]` to `."order-id"."a b"[0]`. */
function jqPath(name: string): string {
  const given = name.slice("payload".length);
  const part = new RegExp(String.raw`\.?\[(\d+)\]|\.?\[(${quotedText})\]|\.(${quotedText}|[^.[\]"]+)`, "gy");
  const parts = [...given.matchAll(part)];
  if (parts.map(([text]) => text).join("") !== given)
    throw new WhereError(`${name} is not a path`, `for example payload.user.id, payload.items[0] or payload."a.b"`);
  const path = parts.map(([, index, inBrackets, afterDot]) => {
    if (index !== undefined) return `[${index}]`;
    const key = unquoted(inBrackets ?? afterDot);
    return `.${/^\w+$/.test(key) ? key : JSON.stringify(key)}`;
  });
  return path.join("").replace(/^\[/, ".[");
}
