// The rule by which engine level 1 groups errors: their first lines are equal once IDs, addresses, quoted text and long
// numbers have been replaced. It stays so that old logs replay, and so that an old group's ID still selects its jobs.
import type { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { trimAscii } from "./ascii.js";
import { causeDigest, firstLine } from "./error-cause.js";

const prefix = "v1:";
const inspectedCharsMax = 400;
const wordsMax = 200;
/** A number that is followed by one of these units is replaced, however few digits it has. */
const units = ["ms", "s", "m", "h", "%", "bytes", "kb", "mb", "seconds?", "minutes?", "attempts?", "times"];
const anyCase = (word: string): string =>
  word.replace(/[a-z]/g, (letter) => `[${letter}${String.fromCharCode(letter.charCodeAt(0) - 32)}]`);
const unitNumbers = new RegExp(`\\b\\d+(\\.\\d+)?(?= ?(${units.map(anyCase).join("|")})\\b)`, "g");

/**
 * Returns the text that errors with the same cause share. This is the first line, with placeholders such as `<uuid>`
 * for identifiers, addresses, paths, quoted text and numbers of more than three digits.
 */
export function errorWordsOfLevel1(error: string): string {
  const line = firstLine(error)
    .slice(0, inspectedCharsMax)
    .replace(/"[^"]*"|'[^']*'|`[^`]*`/g, "<text>");
  const words = withoutAddresses(line)
    .replace(/\b[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}\b/g, "<uuid>")
    .replace(/\b\d{1,3}(\.\d{1,3}){3}\b/g, "<ip>")
    .replace(/\b(job|batch|chn|budget|sched|bulk|wh)_[0-9a-z_]+\b/g, "<id>")
    .replace(/(^|[ \t-\r(=:])(\/[\w.@-]+)+\/?/g, "$1<path>")
    .replace(/\b0[xX][0-9a-fA-F]+\b/g, "<hex>")
    .replace(/\b(?=[0-9a-fA-F]*\d)(?=[0-9a-fA-F]*[a-fA-F])[0-9a-fA-F]{6,}\b/g, "<hex>")
    .replace(/<ip>:\d+/g, "<ip>:<port>")
    .replace(/\d{4,}(\.\d+)?/g, "<n>")
    .replace(unitNumbers, "<n>")
    .replace(/[ \t-\r]+/g, " ");
  return trimAscii(words).slice(0, wordsMax);
}

/**
 * Replaces email addresses and URLs. Both patterns also match plain words, because otherwise the regular expression
 * would try again from every letter of a word, which takes quadratic time.
 */
function withoutAddresses(line: string): string {
  const as = (kind: string) => (word: string, rest: string | undefined) => (rest === undefined ? word : kind);
  const text = line.includes("@") ? line.replace(/[\w.+-]+(@[\w-]+(?:\.[\w-]+)+)?/g, as("<email>")) : line;
  return text.includes("://") ? text.replace(/\b[a-zA-Z][a-zA-Z0-9+.-]*(:\/\/[^ \t-\r<>]+)?/g, as("<url>")) : text;
}

/** Returns the ID of an error group, given its queue, its kind and the result of `errorWordsOfLevel1`. */
export function errorCauseOfLevel1(queue: string, kind: FailureKind, words = ""): string {
  return prefix + causeDigest(queue, kind, words);
}

export function isCauseOfLevel1(id: string): boolean {
  return id.startsWith(prefix);
}
