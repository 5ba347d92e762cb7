// Extracts a single value from a JSON document.

import { describeEncoded } from "@corvo/protocol/encoded-values";
import { valueText } from "./untrusted.js";

/** Longer documents would slow down a list that shows a value of each. */
const lengthMax = 65_536;

/**
 * Returns the value at a path in a JSON document, shortened to fit a cell, or undefined if there is none. Numbers keep
 * their digits.
 */
export function valueAt(json: string, path: readonly string[]): string | undefined {
  if (json === "") return undefined;
  const encoded = describeEncoded(json);
  if (encoded) return encoded;
  if (json.length > lengthMax) return "too large";
  const quoted = json.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.eE+-]*)/g, (all, number) => (number ? `"${all}"` : all));
  let value: unknown = JSON.parse(quoted);
  for (const key of path) {
    if (!isObject(value) || !Object.hasOwn(value, key)) return undefined;
    value = value[key];
  }
  return valueText(value);
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;
