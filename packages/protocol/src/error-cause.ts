// Groups job errors that have the same cause. Two errors belong to the same group if their first lines are equal once
// IDs, addresses and numbers have been replaced by placeholders. The engine and the search index must agree on this.
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { trimAscii } from "./ascii.js";

/** Version of the rule that groups errors. It is part of a group's ID, so that old links stay valid. */
const errorCauseVersion = "v1";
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
export function errorWords(error: string): string {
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

/**
 * Returns the ID of an error group, given its queue, its kind and the result of `errorWords`. All expired leases of a
 * queue are one group, whatever their text.
 */
export function errorCause(queue: string, kind: FailureKind, words = ""): string {
  let low = 0x811c9dc5;
  let high = 0x9e3779b9;
  const add = (code: number): void => {
    low = Math.imul(low ^ code, 0x01000193) >>> 0;
    high = Math.imul(high ^ (code + 0x7f), 0x85ebca6b) >>> 0;
    high = (high ^ (high >>> 13)) >>> 0;
  };
  for (let i = 0; i < queue.length; i++) add(queue.charCodeAt(i));
  add(kind === FailureKind.HANDLER ? 0x1f : kind);
  if (kind !== FailureKind.LEASE_EXPIRED) for (let i = 0; i < words.length; i++) add(words.charCodeAt(i));
  return `${errorCauseVersion}:${high.toString(16).padStart(8, "0")}${low.toString(16).padStart(8, "0")}`;
}

export function firstLine(text: string): string {
  const end = text.search(/[\r\n]/);
  return end < 0 ? text : text.slice(0, end);
}
