// Expresses each `corvo.options.v1.Format` as JSON Schema. The server accepts everything that matches these patterns,
// and a little more, such as the duration `1h1h`.
import { eventTypes } from "../../../gen/ts/src/corvo/event-types.ts";
import { bulkActions } from "../../../packages/protocol/src/bulk.ts";
import { limits } from "../../../packages/protocol/src/limits.ts";
import { patterned } from "./limits.mjs";

/**
 * Matches hours, minutes, seconds and milliseconds in this order, with so few digits that the sum stays below 366 days.
 */
const duration = String.raw`(?:[1-7]?[0-9]{1,3}(?:\.[0-9]{1,9})?h)?(?:[0-9]{1,4}(?:\.[0-9]{1,9})?m)?(?:[0-9]{1,6}(?:\.[0-9]{1,9})?s)?(?:[0-9]{1,9}ms)?`;
const shortDuration = String.raw`(?:[1-5]?[0-9]m)?(?:[1-5]?[0-9](?:\.[0-9]{1,9})?s)?|[0-9]{1,3}(?:\.[0-9]{1,9})?s|[0-9]{1,6}ms|60m|1h`;
const period = String.raw`[1-9][0-9]{0,3}d(?:[0-9]{1,3}h)?|[1-9][0-9]{0,5}(?:\.[0-9]{1,9})?[hms](?:[0-9]{1,4}m)?(?:[0-9]{1,4}s)?`;

const byte = "(?:25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])";
const host = String.raw`(?:[A-Za-z0-9_-]{1,63}\.)*[A-Za-z][A-Za-z0-9_-]{0,62}|${byte}(?:\.${byte}){3}`;
const url = `[Hh][Tt][Tt][Pp][Ss]?://(?:${host})(?::[1-5]?[0-9]{1,4})?(?:[/?#][!-~]*)?`;
const issuer = `https://(?:${host})(?::[1-5]?[0-9]{1,4})?(?:/[A-Za-z0-9._~/-]*)?`;

const path = String.raw`(?:\.[A-Za-z0-9_]+|\.\[[0-9]{1,4}\])+`;
const text = String.raw`"[^"\\\u0000-\u001f]*"`;
const number = String.raw`-?(?:0|[1-9][0-9]{0,20})(?:\.[0-9]{1,20})?`;
const comparison = `(?:==|!=|>=|<=|>|<) ?(?:${text}|${number}|true|false)|(?:==|!=) ?null`;
const condition = String.raw`${path} ?(?:${comparison}|\| ?(?:startswith|contains)\(${text}\)|\| ?length ?(?:==|!=|>=|<=|>|<) ?[0-9]{1,9})`;

const role = { type: "string", pattern: "^[^@]+(?:@[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)?$" };

const queueScope = String.raw`[,\t-\r ]*[^,\t-\r ][\s\S]*`;
const countedField = String.raw`state|queue|priority|error_group|error_message|worker_id|group|sequence|hold_kind|waiting_step|waiting_for|(?:tags|payload)\.[\s\S]+`;

/** The schema for each value of the `Format` enum, by its number. */
const formats = {
  1: (required) => ({ pattern: patterned(duration, required) }),
  2: (required) => ({ pattern: patterned(period, required) }),
  3: (required) =>
    required
      ? { format: "date-time" }
      : { type: undefined, anyOf: [{ type: "string", format: "date-time" }, { const: "" }] },
  4: (required) => ({ pattern: patterned(url, required) }),
  5: (required) => ({ pattern: patterned("job_[0-9a-f]{26}", required) }),
  6: () => ({ format: "cron" }),
  7: () => ({ format: "timezone" }),
  8: (required) => ({ pattern: patterned(condition, required) }),
  9: () => ({ enum: Object.keys(bulkActions) }),
  10: (required) => ({ pattern: patterned(shortDuration, required) }),
  11: (required) => ({ pattern: patterned(issuer, required) }),
  12: () => ({ additionalProperties: { anyOf: [role, { type: "array", items: role }] } }),
  13: () => ({ additionalProperties: { type: "string" }, maxProperties: limits.policyTagsMax }),
  14: () => ({
    type: undefined,
    anyOf: [{ type: "string", format: "date-time" }, { type: "string", format: "date" }, { const: "" }],
  }),
  15: (required) => ({ pattern: patterned(queueScope, required) }),
  16: () => ({ pattern: patterned(countedField, true) }),
  17: () => ({ enum: ["*", ...eventTypes, "gap"] }),
};

export const durationOrEmpty = { pattern: patterned(duration, false) };

export function formatted({ format, required }) {
  return formats[format]?.(required) ?? {};
}
