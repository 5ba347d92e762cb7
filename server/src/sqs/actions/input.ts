// Reads the parameters of a request, and rejects those of a wrong type. In AWS's JSON, `null` means that one is absent.

import { SqsError } from "@corvo/transport";

/** Each attribute of each message is compared with a list of names, so such a list must be short. */
const namesMax = 1000;

export type Input = Readonly<Record<string, unknown>>;

export function invalidParameter(name: string, rule: string): SqsError {
  return new SqsError("InvalidParameterValue", `Invalid value for the parameter ${name}: ${rule}.`);
}

export function missingParameter(name: string): never {
  throw new SqsError("MissingParameter", `The request must contain the parameter ${name}.`);
}

export function isObject(value: unknown): value is Input {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** An empty text counts as absent, because some clients send one for a parameter that is not set. */
export function optionalText(input: Input, name: string): string | undefined {
  const value = input[name] ?? "";
  if (typeof value !== "string") throw invalidParameter(name, "use a string");
  return value || undefined;
}

export function requiredText(input: Input, name: string): string {
  return optionalText(input, name) ?? missingParameter(name);
}

/** Reads an ID that the client has chosen, such as that of a message group. */
export function optionalToken(input: Input, name: string): string | undefined {
  const token = optionalText(input, name);
  if (token === undefined || /^[!-~]{1,128}$/.test(token)) return token;
  throw invalidParameter(name, "use 1 to 128 ASCII letters, digits and punctuation marks");
}

export function optionalInteger(input: Input, name: string, min: number, max: number): number | undefined {
  const value = input[name] ?? undefined;
  if (value === undefined) return undefined;
  if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalidParameter(name, `use a whole number from ${min} to ${max}`);
}

export function textList(input: Input, name: string): string[] {
  const value = input[name] ?? [];
  if (Array.isArray(value) && value.length <= namesMax && value.every((item) => typeof item === "string")) return value;
  throw invalidParameter(name, `use a list of up to ${namesMax} strings`);
}

/** Returns the entries of a map. PHP writes an empty map as an empty list. */
export function mapEntries(input: Input, name: string): [string, unknown][] {
  const value = input[name] ?? [];
  if (isObject(value) || (Array.isArray(value) && value.length === 0)) return Object.entries(value);
  throw invalidParameter(name, "use a JSON object");
}

export function textMap(input: Input, name: string): Record<string, string> {
  const entries = mapEntries(input, name);
  if (entries.some(([, value]) => typeof value !== "string"))
    throw invalidParameter(name, "each value must be a string");
  return Object.fromEntries(entries) as Record<string, string>;
}
