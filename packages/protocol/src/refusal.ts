import { type Code, type Reason, reasons } from "./reasons.js";

/**
 * An error as a value: a code for the transport, a reason for programs, and a sentence for people. The request changed
 * nothing, unless the reason is OUTCOME_UNKNOWN. One place converts it to an exception when the response is sent.
 */
export interface Refusal {
  readonly refused: true;
  readonly code: Code;
  readonly reason: Reason;
  /** The sentence. For errors of Corvo v0.3, the same text as there. */
  readonly message: string;
  /** The field, as it is named in the request, for example `jobs[3].queue`. */
  readonly field?: string;
  /** Recommended delay before a retry. */
  readonly retryAfterMs?: number;
}

/** What a refusal may say besides its reason. */
type More = Pick<Refusal, "field" | "retryAfterMs">;

const messageCharsMax = 2000;
const fieldCharsMax = 400;
const quotedCharsMax = 300;

/** Errors quote the request, whose texts can have megabytes. The end stays, because it says what is wrong. */
function shortened(text: string, charsMax: number): string {
  if (text.length <= charsMax) return text;
  const kept = charsMax / 2 - 1;
  // Without halves of surrogate pairs.
  return `${text.slice(0, kept).replace(/[\ud800-\udbff]$/, "")}…${text.slice(-kept).replace(/^[\udc00-\udfff]/, "")}`;
}

/** The sentence of an error within its limit. */
export function shortMessage(message: string): string {
  return shortened(message, messageCharsMax);
}

/** A text of a request in quotes, for an error. It is cut first: escaping megabytes takes seconds. */
export function quoted(text: string): string {
  return JSON.stringify(shortened(text, quotedCharsMax));
}

/** The facts of an error with the name of its field within its limit. */
export function withShortField<T extends { readonly field?: string | undefined } | undefined>(more: T): T {
  if (more?.field === undefined || more.field.length <= fieldCharsMax) return more;
  return { ...more, field: shortened(more.field, fieldCharsMax) };
}

/** The code follows from the reason. */
export function refuse(reason: Reason, message: string, more?: More): Refusal {
  return { refused: true, code: reasons[reason].code, reason, message: shortMessage(message), ...withShortField(more) };
}

/**
 * For methods of Corvo v0.3, which answer an unknown job and a wrong state with `invalid_argument`. REST does not
 * differ: its status follows from the reason.
 */
export function refuseAsInvalid(reason: "NOT_FOUND" | "WRONG_STATE", message: string, more?: More): Refusal {
  return { refused: true, code: "invalid_argument", reason, message: shortMessage(message), ...withShortField(more) };
}

export function isRefusal(value: unknown): value is Refusal {
  return typeof value === "object" && value !== null && (value as { refused?: unknown }).refused === true;
}
