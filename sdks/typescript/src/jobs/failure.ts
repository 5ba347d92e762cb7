// Turns whatever a handler threw into the message and stack trace that the server stores.
import { inspect, types } from "node:util";
import { CorvoError } from "../core/errors.js";

/** The server truncates longer text. */
const textLengthMax = 64 * 1024;
const causesMax = 8;

/** Returns the error message, with those of its causes, and the stack trace for anything that a handler threw. */
export function describe(thrown: unknown): { error: string; backtrace: string } {
  const isError = isAnyError(thrown);
  const shown = shownAs(thrown);
  const message =
    isError && typeof thrown.message === "string" && thrown.message !== ""
      ? withCauses(thrown)
      : typeof thrown === "string"
        ? thrown
        : shown;
  return { error: fit(message), backtrace: isError ? fit(shown) : "" };
}

/** Returns the name of an error's class if it says more than `Error`. Some libraries tell their errors apart only by it. */
export function typeOf(thrown: unknown): string {
  const name = isAnyError(thrown) && !(thrown instanceof CorvoError) ? thrown.name : "";
  return typeof name === "string" && name !== "Error" ? fit(name) : "";
}

const isAnyError = (value: unknown): value is Error => value instanceof Error || types.isNativeError(value);

/** Appends the messages of an error's causes, as in "fetch failed: connect ECONNREFUSED", unless it repeats them already. */
function withCauses(error: Error): string {
  let text = error.message;
  let at: unknown = error;
  // The message of a `CorvoError` explains its cause.
  for (let depth = 0; depth < causesMax && isAnyError(at) && !(at instanceof CorvoError); depth++) {
    at = at.cause ?? (at as AggregateError).errors?.[0];
    const message = isAnyError(at) ? at.message : at;
    if (typeof message === "string" && !text.includes(message)) text += `: ${message}`;
  }
  return text;
}

function shownAs(thrown: unknown): string {
  try {
    return inspect(thrown);
  } catch {
    return `A value of type ${typeof thrown} was thrown, and it cannot be shown as text.`;
  }
}

/** Truncates the text, and replaces lone surrogates, which protobuf cannot encode. */
function fit(text: string): string {
  return Buffer.from(text.slice(0, textLengthMax)).toString();
}
