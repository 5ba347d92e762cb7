// Makes a job's result of what a program has printed, or of what an HTTP handler has responded.

import { NotUtf8, savedText } from "@corvo/protocol/saved-text";
import { isJson } from "../text/json.js";

export interface HandlerResult {
  resultJson?: string;
  resultError?: string;
  isJsonOutput?: boolean;
}

/** Output that is not JSON becomes a string, so that nothing is lost. `what` names the output in an error. */
export function resultOf(output: Uint8Array, what: string): HandlerResult {
  try {
    const text = savedText(output, what);
    if (text.trim() === "") return {};
    if (isJson(text)) return { resultJson: text.trim(), isJsonOutput: true };
    return { resultJson: JSON.stringify(text.replace(/\r?\n$/, "")) };
  } catch (error) {
    if (error instanceof NotUtf8) return { resultError: `${error.message}.` };
    throw error;
  }
}
