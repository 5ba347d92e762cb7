// Turns whatever a handler threw into the message and stack trace that the server stores.
import { inspect, types } from "node:util";
import { JobCancelled, StepFailed } from "./step-api.js";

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
  // Its message already says what its fields would add.
  if (thrown instanceof StepFailed || thrown instanceof JobCancelled) return String(thrown.stack);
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
