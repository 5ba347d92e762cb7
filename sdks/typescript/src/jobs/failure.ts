// Turns whatever a handler threw into the message and stack trace that the server stores.
import { inspect, types } from "node:util";

/** The server truncates longer text. */
const textLengthMax = 64 * 1024;

/** Returns the error message and the stack trace for anything that a handler threw. */
export function describe(thrown: unknown): { error: string; backtrace: string } {
  const isError = thrown instanceof Error || types.isNativeError(thrown);
  const shown = shownAs(thrown);
  const message =
    isError && typeof thrown.message === "string" && thrown.message !== ""
      ? thrown.message
      : typeof thrown === "string"
        ? thrown
        : shown;
  return { error: fit(message), backtrace: isError ? fit(shown) : "" };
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
