// Limits how much text the task results in one request may contain.

import { invalidRequest } from "./create.js";

/** The fields of a task's result that `checkOutcomes` needs in order to measure the result's size. */
interface Reported {
  status: string;
  error: string;
  resultJson: string | Uint8Array;
  artifacts?: readonly { name: string; url: string }[];
}

/**
 * The maximum total length, in characters, of the results in one request. It equals the maximum size of a message on
 * codeQ's streams.
 */
const outcomesCharsMax = 4 * 1024 * 1024;

/**
 * Throws if the task results in a request are so long that encoding them would block the event loop. Only text that
 * must be escaped for JSON counts: error messages, artifact names and URLs, and the results of failed tasks. A control
 * character counts as six characters, which is its escaped length.
 */
export function checkOutcomes(all: readonly Reported[]): void {
  let left = outcomesCharsMax;
  const spend = (text: string): void => {
    left -= text.length;
    for (let i = 0; i < text.length && left >= 0; i++) if (text.charCodeAt(i) < 0x20) left -= 5;
  };
  for (const { status, error, resultJson, artifacts } of all) {
    if (status === "FAILED") left -= resultJson.length;
    spend(error);
    if (artifacts === undefined) continue;
    for (const { name, url } of artifacts) {
      spend(name);
      spend(url);
    }
  }
  if (left < 0)
    throw invalidRequest(
      `the errors and artifacts in this batch are longer than ${outcomesCharsMax} characters in total; send fewer results at a time`,
    );
}
