// Converts and checks single values on their way between the SDK's types and the API's messages. The generated calls use
// these functions, as tools/protogen/sdk/codecs.mjs specifies, and so does hand-written code.
import type { DescEnum } from "@bufbuild/protobuf";
import type { ApprovalPolicy } from "@corvo/gen/corvo/v1/agent_pb.js";
import { isEncoded } from "../core/codec.js";
import { parseWithBigInts } from "../core/json.js";
import { checkedChoice } from "../core/option-names.js";
import { closest } from "../core/similar.js";
import type { Priority } from "./types.gen.js";

/** Throws if the text cannot be the name of a queue. The server would take `*` literally. */
export function checkedQueue(queue: string): string {
  if (queue.includes("*"))
    throw new RangeError(
      `Invalid queue name "${queue.slice(0, 255)}": wildcards are not supported in a name. Use { pattern } for a handler, or a call such as pauseQueues.`,
    );
  if (queue.length > 0 && queue.length <= 85) return queue; // a UTF-16 unit takes at most 3 bytes
  const bytes = new TextEncoder().encode(queue).length;
  if (bytes === 0 || bytes > 255)
    throw new RangeError(`Invalid queue name "${queue.slice(0, 40)}": it has ${bytes} bytes, and must have 1 to 255.`);
  return queue;
}

/** Rejects `false` and an empty string, list or object as a restriction, because the server would ignore it. */
export function notEmpty<T extends string | number | boolean | object>(name: string, value: T): T {
  if (value !== null && value !== "" && value !== false && (typeof value !== "object" || Object.keys(value).length > 0))
    return value;
  const given = value === false ? "false" : "an empty value";
  throw new RangeError(`Invalid ${name}: ${given} would match everything. Pass a value, or leave ${name} out.`);
}

/** Rejects a filter with a condition that is `undefined`, which usually comes from a variable that was never set. */
export function withoutUndefined<T extends object>(filter: T): T {
  for (const [name, value] of Object.entries(filter ?? {}))
    if (value === undefined)
      throw new RangeError(`Invalid ${name}: undefined would match everything. Pass a value, or leave ${name} out.`);
  return filter;
}

/** Throws unless the value is a whole number from `min` to `max`. */
export function checkedInteger(name: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? `of ${min} or more` : `from ${min} to ${max}`;
  if (typeof value !== "number") throw wrongType(name, value, `a whole number ${range}`);
  throw new RangeError(`Invalid ${name} ${value}: use a whole number ${range}.`);
}

/** Throws unless the value is a finite number. */
export function checkedNumber(name: string, value: number): number {
  if (Number.isFinite(value)) return value;
  if (typeof value !== "number") throw wrongType(name, value, "a number");
  throw new RangeError(`Invalid ${name} ${value}: use a finite number.`);
}

/** Throws unless the value has this type. Plain JavaScript could pass the string `"false"`, which counts as true. */
export function checkedType<T>(name: string, value: T, type: "string" | "boolean"): T {
  if (typeof value === type) return value;
  throw wrongType(name, value, `a ${type}`);
}

/** Throws unless the value is an array. */
export function checkedList<T>(name: string, value: readonly T[]): readonly T[] {
  if (Array.isArray(value)) return value;
  throw wrongType(name, value, "an array");
}

/** Throws unless the value is an object other than an array. */
export function checkedObject<T>(name: string, value: T): T {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw wrongType(name, value, "an object");
}

/** Throws unless the value is one of the allowed words. The server would ignore another word or use its default. */
export function checkedWord(name: string, given: string | number, allowed: readonly string[]): string {
  const value = typeof given === "number" ? String(given) : checkedType(name, given, "string");
  if (allowed.includes(value)) return value;
  const meant = closest(value, allowed);
  const remedy = `use one of ${allowed.filter(Boolean).join(", ")}.${meant ? ` Did you mean "${meant}"?` : ""}`;
  throw new TypeError(`Invalid ${name} "${value.slice(0, 64)}": ${remedy}`);
}

/** The error names only the value's type, because the value could be a secret. */
function wrongType(name: string, value: unknown, expected: string): TypeError {
  if (value === undefined) return new TypeError(`Missing ${name}: pass ${expected}.`);
  const type = value === null ? "null" : Array.isArray(value) ? "array" : typeof value;
  return new TypeError(`Invalid ${name} of type ${type}: use ${expected}.`);
}

/** Throws if a `Date` does not hold a valid time. */
export function validDate(name: string, date: Date): Date {
  if (typeof date?.getTime !== "function") throw wrongType(name, date, "a Date");
  if (Number.isNaN(date.getTime())) throw new RangeError(`Invalid ${name}: the Date does not hold a valid time.`);
  return date;
}

/** Rejects a limit that the server would silently replace with its default. */
export function checkedLimit(name: string, limit: number, max: number, min = 1): number {
  return checkedInteger(name, limit, min, max);
}

/**
 * Checks a string. The fast codec would silently leave out a value of another type, and replace half of a surrogate
 * pair, so that two different keys could become equal.
 */
export function checkedText(value: string, name: string): string {
  if (!/\p{Surrogate}/u.test(checkedType(name, value, "string"))) return value;
  throw new RangeError(`Invalid ${name}: it contains half of a surrogate pair. Use valid Unicode.`);
}

/** The server cannot tell an empty key from no key, so it would accept every duplicate. */
export function checkedKey(key: string, name: string): string {
  if (key === "") throw new RangeError(`Invalid ${name}: it is empty. Pass a key, or leave ${name} out.`);
  return checkedText(key, name);
}

/** Validates a duration and rounds it up to whole units. */
export function checkedDuration(name: string, value: number, max: number, unit: string): number {
  if (value >= 0 && value <= max) return Math.ceil(value);
  throw new RangeError(`Invalid ${name} ${value}: use 0 to ${max} ${unit}.`);
}

/** The server reads 0 as no limit, but a caller who has computed it means that no time is left. */
export function timeAllowed(name: string, value: number): number {
  const remedy = "Skip a job that has no time left, or omit the option for no limit.";
  if (value <= 0) throw new RangeError(`Invalid ${name} ${value}: it must be more than 0. ${remedy}`);
  return value;
}

/** The server reads 0 as no limit, which is the opposite of what a caller would mean by it. */
export function longestBackoff(name: string, ms: number): string {
  if (ms === 0)
    throw new RangeError(`Invalid ${name} 0: use the backoff "none" to retry at once, or Infinity for no limit.`);
  return ms === Number.POSITIVE_INFINITY ? "0s" : `${checkedDelayMs(name, ms)}ms`;
}

/** The longest delay that the server accepts, which is 366 days. */
const delayMsMax = 31_622_400_000;

/** Validates a delay and rounds it up to whole milliseconds. The error names the option. */
export function checkedDelayMs(name: string, ms: number): number {
  return checkedDuration(name, ms, delayMsMax, "ms (366 days)");
}

/** A delay that is computed from a date, such as one in `Retry-After`, is negative once that date has passed. */
export const remainingMs = (name: string, ms: number): number => checkedDelayMs(name, ms < 0 ? 0 : ms);

/** Returns when a job was enqueued. The made-up IDs of tests contain no time, so those jobs were enqueued just now. */
export function timeInId(id: string): Date {
  const nanoseconds = /^job_([0-9a-f]{16})/.exec(id)?.[1];
  return nanoseconds ? new Date(Number(BigInt(`0x${nanoseconds}`) / 1_000_000n)) : new Date();
}

/** Parses JSON text. The API uses an empty string for a missing value, for which this returns `empty`. */
export function parseJson(text: string, empty?: unknown): unknown {
  if (isEncoded(text)) return undefined;
  return text === "" ? empty : parseWithBigInts(text);
}

/** Returns all tag conditions of an approval policy, including the single tag that REST clients can set separately. */
export function policyTags({ tagsJson, tagKey, tagValue }: ApprovalPolicy): Record<string, string> {
  return { ...(parseJson(tagsJson, {}) as Record<string, string>), ...(tagKey && { [tagKey]: tagValue }) };
}

const priorities = ["critical", "high", "normal", "low", ..."3456789"];

/** Throws unless the value is the name of a priority. The server would take any other word for `normal`. */
export function checkedPriority(priority: Priority): string {
  return checkedWord("priority", priority, priorities);
}

/** Converts the server's priority number to its name. */
export function priorityName(priority: number): Priority {
  return (["critical", "high", "normal"][priority] ?? String(priority)) as Priority;
}

/** Returns the lower-case name of an enum value. A value that only a newer server knows is `unknown`. */
export function enumWord(schema: DescEnum, number: number): string {
  return schema.value[number]?.localName.toLowerCase() ?? "unknown";
}

/** Returns the enum value with this lower-case name, or throws an error that lists the valid names. */
export function enumNumber(name: string, schema: DescEnum, word: string): number {
  const values = schema.values.filter(({ number }) => number > 0);
  const words = values.map(({ localName }) => localName.toLowerCase());
  return values[words.indexOf(checkedChoice(name, word, words))].number;
}

/** Returns an object without its undefined properties. */
export function defined<T extends object>(all: T): T {
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined)) as T;
}

export function mapValues<From, To>(map: Record<string, From>, convert: (value: From) => To): Record<string, To> {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, convert(value)]));
}
