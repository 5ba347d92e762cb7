// Describes what is wrong with one field of a request. The message is built last, when the field's full path is known.
// Messages give the value, the rule and the remedy. The few in another style are texts that clients of Corvo 0.3 expect.
import type { Reason } from "../reasons.js";
import { type Refusal, refuse } from "../refusal.js";

export interface Violation {
  readonly reason: Reason;
  /** The field's path in the request, for example `jobs[3].queue`. */
  readonly field: string;
  /** Returns the error message for the given path. */
  readonly describe: (field: string) => string;
}

/** Returns a violation with a fixed message. */
export function violation(reason: Reason, field: string, message: string): Violation {
  return { reason, field, describe: () => message };
}

/** Returns a violation whose message starts with `The field "<path>"` and continues with `predicate`. */
export function aboutField(reason: Reason, field: string, predicate: string): Violation {
  return { reason, field, describe: (path) => `The field ${quotedPath(path)} ${predicate}` };
}

/**
 * Returns a violation with the message `Invalid value <value> for "<path>": <remedy>`. Quote the value if it is text,
 * and pass an empty string if it must not be shown.
 */
export function invalid(field: string, value: string | number, remedy: string, reason?: Reason): Violation {
  const start = value === "" ? "Invalid value" : `Invalid value ${value}`;
  return {
    reason: reason ?? "INVALID_VALUE",
    field,
    describe: (path) => `${start} for ${quotedPath(path)}: ${remedy}`,
  };
}

/** For these fields, clients of Corvo 0.3 expect exactly the message `<field> is required`. */
const fieldsWithLegacyMessage = ["action", "items", "job_id", "name", "node_id", "q", "queue", "queues", "url"];

export function missing(field: string): Violation {
  const { describe } = aboutField("REQUIRED", field, "is required and must not be empty.");
  return {
    reason: "REQUIRED",
    field,
    describe: (path) => (fieldsWithLegacyMessage.includes(path) ? `${path} is required` : describe(path)),
  };
}

const sizeRemedies = {
  bytes: "Use a shorter value.",
  characters: "Use a shorter value.",
  entries: "Send fewer entries.",
  "bytes in total": "Send fewer or shorter entries.",
};

/** Returns the violation for a value that exceeds a limit. */
export function tooLarge(field: string, size: number, unit: keyof typeof sizeRemedies, max: number): Violation {
  return aboutField("TOO_LARGE", field, `has ${size} ${unit}, but the limit is ${max}. ${sizeRemedies[unit]}`);
}

/** Returns the violation for two fields that exclude each other. */
export function conflict(field: string, other: string): Violation {
  return aboutField("INVALID_VALUE", field, `cannot be combined with "${other}". Remove one of the two fields.`);
}

/** Puts a path in quotes, so that a name such as `chain` does not read as an English word. */
function quotedPath(path: string): string {
  return `"${path.replaceAll('"', "")}"`;
}

/**
 * A check returns this marker if the bytes must not be logged as they are, because a field is repeated, blank or
 * unknown. The caller rejects an unknown field, and otherwise encodes the request again and repeats the check.
 */
export const notCanonical = violation("INTERNAL", "", "The request is not in canonical form.");

/** Moves a violation into the nested message or list entry at `path`. */
export function within(path: string, found: Violation): Violation {
  if (found === notCanonical) return found;
  return { ...found, field: /^(\[|$)/.test(found.field) ? path + found.field : `${path}.${found.field}` };
}

/** Replaces the message of a violation, to keep a text that clients of Corvo 0.3 expect. */
export function withMessage(found: Violation, message: string): Violation {
  return found === notCanonical ? found : violation(found.reason, found.field, message);
}

export function refusalOf({ reason, field, describe }: Violation): Refusal {
  return refuse(reason, describe(field), { field });
}
