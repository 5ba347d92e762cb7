// Lets a deploy add fields to the input of a call, such as a child's payload. The call's record has the names of the
// fields beside its fingerprint, and a replay compares only those. conformance/sdks/STEPS.md describes the format.
import { jsonText } from "../core/json.js";
import { type Call, fingerprintOf, sortedJson } from "./step-call.js";
import type { Start } from "./step-journal.js";

/** The fields of an object, or of all objects in a list. 0 stands for a value that is compared as a whole. */
type Fields = 0 | { [name: string]: Fields };

const fieldsBytesMax = 1024;

/** Returns the fingerprint for the start with this full name, and the names of the fields if it has no record yet. */
export function describeInput(
  call: Call,
  name: string,
  input: unknown,
): Pick<Start, "fingerprint" | "fingerprintFields"> {
  const value: unknown = JSON.parse(jsonText(input, "input"));
  const record = call.execution.journal.records.byName.get(name);
  if (record) return { fingerprint: fingerprintOf(restricted(value, JSON.parse(record.fingerprintFields || "0"))) };
  return { fingerprint: fingerprintOf(value), fingerprintFields: fieldsText(value) };
}

/** If the names do not fit, only the outermost ones are recorded, or none. */
function fieldsText(value: unknown): string {
  for (const depth of [Infinity, 1]) {
    const fields = withFieldsOf(0, value, depth);
    if (fields === 0) break;
    const text = sortedJson(fields);
    if (Buffer.byteLength(text) <= fieldsBytesMax) return text;
  }
  return "";
}

/** Adds the names in a value to `known`, down to a depth of objects. */
function withFieldsOf(known: Fields, value: unknown, depth: number): Fields {
  if (typeof value !== "object" || value === null || depth === 0) return known;
  if (Array.isArray(value)) return value.reduce<Fields>((all, item) => withFieldsOf(all, item, depth), known);
  const fields: Record<string, Fields> = known || Object.create(null);
  for (const [name, part] of Object.entries(value)) fields[name] = withFieldsOf(fields[name] ?? 0, part, depth - 1);
  return fields;
}

/** Returns a value without the fields that are not among `fields`. */
function restricted(value: unknown, fields: Fields): unknown {
  if (typeof value !== "object" || value === null || fields === 0) return value;
  if (Array.isArray(value)) return value.map((item) => restricted(item, fields));
  const kept = Object.entries(value).filter(([name]) => Object.hasOwn(fields, name));
  return Object.fromEntries(kept.map(([name, part]) => [name, restricted(part, fields[name])]));
}
