// Checks the JSON fields of a long request in steps before the request is validated, so that other requests can be
// served in between. Validation then looks up these results and does not scan the JSON again.
import type { DescMessage } from "@bufbuild/protobuf";
import { checkJson, type JsonFault } from "../json.js";
import { rulesOf } from "./validate-request.js";

/** The results of checking a request's JSON fields. They apply only to this exact buffer, not to a copy of it. */
export interface CheckedJson {
  readonly request: Uint8Array;
  /**
   * The result for each checked text by its offset, where undefined means valid. `"valid"` means that all texts are
   * valid.
   */
  readonly texts: ReadonlyMap<number, JsonFault | undefined> | "valid";
}

/** Works like `checkJson`, but uses an earlier result if there is one. */
export function jsonFault(
  buf: Uint8Array,
  start: number,
  end: number,
  checked: CheckedJson | undefined,
): JsonFault | undefined {
  if (checked?.request !== buf) return checkJson(buf, start, end);
  const { texts } = checked;
  if (texts === "valid") return undefined;
  return texts.has(start) ? texts.get(start) : checkJson(buf, start, end);
}

/** Longer texts are skipped here, because validation rejects them for their size without reading them. */
const textBytesMax = 1024 * 1024;

/** Checks the `json_text` fields of a request, and yields after each one. Malformed messages are left to validation. */
export function* checkJsonTexts(schema: DescMessage, request: Uint8Array): Generator<void, CheckedJson> {
  const texts = new Map<number, JsonFault | undefined>();
  for (const { start, end } of textsIn(planOf(schema), request, 0, request.length)) {
    if (end - start > textBytesMax) continue;
    texts.set(start, checkJson(request, start, end));
    yield;
  }
  return { request, texts };
}

/** Says for each field number whether the field holds JSON, a nested message or something else. */
type Plan = Map<number, "text" | "other" | Plan>;

const plans = new Map<DescMessage, Plan>();

function planOf(schema: DescMessage): Plan {
  const known = plans.get(schema);
  if (known !== undefined) return known;
  const plan: Plan = new Map();
  plans.set(schema, plan);
  for (const field of schema.fields) {
    if (rulesOf(field).jsonText) plan.set(field.number, "text");
    else if (field.fieldKind === "map") plan.set(field.number, entryPlan(field.message));
    else plan.set(field.number, field.message === undefined ? "other" : planOf(field.message));
  }
  return plan;
}

/** On the wire, a map entry is a message with a key and a value. */
function entryPlan(value: DescMessage | undefined): Plan {
  return new Map<number, "other" | Plan>([
    [1, "other"],
    [2, value === undefined ? "other" : planOf(value)],
  ]);
}

/** Yields the ranges of a message's JSON texts. Stops at the first malformed byte. */
function* textsIn(plan: Plan, buf: Uint8Array, from: number, to: number): Generator<{ start: number; end: number }> {
  let pos = from;
  const varint = (): number => {
    let value = 0;
    for (let shift = 0; pos < to; shift += 7) {
      const byte = buf[pos++];
      if (shift < 32) value |= (byte & 127) << shift;
      if (byte < 128) break;
    }
    return value >>> 0;
  };
  while (pos < to) {
    const tag = varint();
    const wireType = tag & 7;
    const field = plan.get(tag >>> 3);
    if (wireType === 0) varint();
    else if (wireType === 1) pos += 8;
    else if (wireType === 5) pos += 4;
    else if (wireType === 2) {
      const bytes = varint();
      const start = pos;
      pos += bytes;
      if (pos > to) return;
      if (field === "text") yield { start, end: pos };
      else if (field !== undefined && field !== "other") yield* textsIn(field, buf, start, pos);
    } else return;
  }
}
