// Reduces an error's message to the words that errors with the same cause share. It replaces values, such as IDs,
// addresses and counts, and keeps words and status codes. A person retries a whole group, so in doubt it keeps a text:
// two groups for one cause cost a second click, whereas one group for two causes repeats work.
//
// The engine's state depends on this rule, so a change needs a new engine level. For the same reason the patterns use no
// Unicode properties, which differ between versions of Node. Each starts only at the beginning of a word, so that a
// long word does not take quadratic time.

/** A longer message is judged by its start and its end, because a Python traceback has the error in its last line. */
const headCharsMax = 1500;
const tailCharsMax = 500;

const anyOf = (words: string): string => `(?:${words.match(/[^ \n]+/g)!.join("|")})`;
const pattern = (source: string, flags = "g"): RegExp => new RegExp(source, flags);

/** Lines that say where an error has happened, or with which data. */
const detailLine = /^(?:[ \t]+at |[ \t]+File "|[ \t]*\^+$|DETAIL: |LINE \d|CONTEXT: |\[SQL: |\[parameters: )/;

const letter = String.raw`\w\u00c0-\u1fff\u3040-\ud7ff`;
const domainEnd = anyOf(`com net org io dev app co ai cloud edu gov biz eu de uk fr nl ch ca au jp br cn us
  internal local svc example test invalid`);
const fileEnd = anyOf("pdf csv tsv json xml txt html png jpe?g gif webp svg zip gz xlsx? docx? mp[34] parquet tmp");
const month = anyOf("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec");
const hex = "[0-9a-fA-F]";

/** Values that have a recognizable form, in the order in which they are replaced. */
const forms: readonly RegExp[] = [
  // URLs, Amazon's resource names, paths and email addresses.
  /(?<![\w+.-])[a-zA-Z][a-zA-Z0-9+.-]*:\/\/[^ \t-\r<>"'`]*[^ \t-\r<>"'`:,.;)]/g,
  /\barn:[^ \t-\r"']*[^ \t-\r"',.;)]/g,
  /(?<=^|[ \t-\r(=:'"`])(?:\/|[A-Z]:\\)[^ \t-\r"'`<>]*[^ \t-\r"'`<>:,.;)]/g,
  pattern(`(?<![${letter}.+-])[${letter}.+-]+(?:(?<=\\b[a-zA-Z])'[${letter}.+-]+)?@[${letter}.-]*[${letter}]`),
  // UUIDs and dates.
  pattern(`\\b${hex}{8}(?:-${hex}{4}){3}-${hex}{12}\\b`),
  /\b\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z| ?[+-]\d\d:?\d\d)?)?/g,
  pattern(`\\b(?:[A-Z][a-z]{2},? )?(?:\\d\\d? ${month}|${month} \\d\\d?,?) \\d{4}\\b`),
  // IP addresses, hosts and files.
  /\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?\b/g,
  pattern(`(?<![\\w:])\\[?(?:(?:${hex}{1,4}:)+|:):[0-9a-fA-F:]*(?:\\]:\\d+|\\])?(?!\\w)`),
  pattern(`(?<![\\w:])\\[?(?:${hex}{1,4}:){7}${hex}{1,4}(?:\\]:\\d+|\\]|:\\d+)?`),
  pattern(`(?<![\\w.-])(?:[a-z0-9-]+\\.)+${domainEnd}(?::\\d+)?(?![\\w(-]|\\.\\w)(?:/[\\w./-]*)?`),
  pattern(`(?<![${letter}./-])[${letter}./-]+\\.${fileEnd}(?![\\w(]|\\.\\w)`),
  // Whatever is called an ID, as in `"request_id": "abc"`, and a key as PostgreSQL quotes it in `Key (name)=(Ada)`.
  /(?<=(?:\b[iI][dD]|_id|[a-z]I[dD])["']?(?:: ?|=)["']?)[\w+/=.:-]*[\w=]/g,
  /(?<=\)=\()[^)]{1,200}/g,
];

/** A word with its digits, dots and dashes, such as `cus_NffrFeUfNV2Hib`, `5.1.1` or `INV-17`. */
const token = /[A-Za-z0-9]+(?:[-_.]+[A-Za-z0-9]+)*/g;

/** A decimal number, a size, or a duration such as `1m30.5s`. */
const amount = /^\d[\d.]*(?:[hm]\d[\d.]*){0,2}(?:[nmu]?s|m|h|[kKMG]i?B)?$/;

/** The statuses with which HTTP and SMTP report failures. */
const status = /^(?:30[1-478]|4[01]\d|42[1-689]|431|45[0-5]|499|50\d|51[01]|52\d|53[05]|55[0-4])$/;
/** An enhanced status of SMTP, or a class of statuses. */
const dottedStatus = /^(?:[45]\.[0-7]\.\d{1,3}|[345]xx)$/;
/** After one of these words, a number says what has happened. */
const codeWord = anyOf("code status statuscode state sqlstate errno err error http exit signal ora");
const beforeCode = pattern(`(?:^|[^a-z])${codeWord}(?:["']?(?: ?[:=] ?| |-|_)["']?| ?[([]|)-?$`, "i");
/** After one of these, a number names or counts something, even if it looks like a status. */
const thingWord = anyOf(`id no number invoice order user customer account tenant item product job task record row line
  column position offset page batch attempt process pid port key document file message ticket payment shipment`);
const beforeValue = pattern(`(?:\\b${thingWord}[:=]? ?["']?|\\b(?:for|of) [a-z]+ |[#$/]|\\d[,:])$`, "i");
const unit = anyOf("ms s sec m h kb mb gb bytes? milliseconds? seconds? minutes? attempts? times rows? items? tokens?");
const beforeUnit = pattern(`^ ?(?:%|${unit}\\b)`, "i");
/** How far the rule looks to each side of a number. */
const contextChars = 32;

/** Returns the text that errors with the same cause share. It is on one line, and has `*` in place of each value. */
export function errorWords(error: string): string {
  let text = shortened(error)
    .split(/\r?\n/)
    .filter((line, i) => i === 0 || !detailLine.test(line))
    .join(" ")
    .replace(/[ \t-\r]+/g, " ");
  for (const form of forms) text = text.replace(form, "*");
  return text
    .replace(token, (word: string, at: number) => (mayVary(word) ? withoutValue(word, text, at) : word))
    .replace(/\*(?:(?:, ?|[-_.:/])?\*)+/g, "*")
    .replace(/^ | $/g, "");
}

/** Cuts between words, because a part of an ID can look like a word. */
function shortened(error: string): string {
  if (error.length <= headCharsMax + tailCharsMax) return error;
  const head = error.slice(0, headCharsMax);
  const tail = error.slice(-tailCharsMax);
  const lineEnd = head.lastIndexOf("\n");
  // Where one long line is cut depends on the lengths of its values, so only the start of such a line counts.
  if (lineEnd === -1) return head.split(" ", 40).join(" ");
  return `${head.slice(0, lineEnd)}\n${tail.slice(tail.indexOf("\n") + 1)}`;
}

function mayVary(word: string): boolean {
  return word.length >= 8 || /\d/.test(word);
}

/** Returns a token of `text` as it is if it is a word or a code, and otherwise with `*` for its values. */
function withoutValue(word: string, text: string, at: number): string {
  const before = text.slice(Math.max(0, at - contextChars), at);
  const after = text.slice(at + word.length, at + word.length + contextChars);
  if (dottedStatus.test(word)) return word;
  if (/^\d+$/.test(word)) return isCode(word, before, after) ? word : "*";
  if (amount.test(word)) return "*";
  if (/^[A-Z\d]{1,6}$/.test(word) && (before === "" || beforeCode.test(before))) return word;
  // Numbers are replaced one by one, so that the words of `card_declined_17` stay.
  const parts = word.split(/([-_.]+)/);
  if (parts.some(isRandom) || hasRandomSuffix(word)) return "*";
  return word.replace(/\d+/g, (digits: string, i: number) =>
    beforeCode.test(word.slice(Math.max(0, i - contextChars), i)) ? digits : "*",
  );
}

function isCode(digits: string, before: string, after: string): boolean {
  if (digits.length > 6 || beforeUnit.test(after)) return false;
  return beforeCode.test(before) || (status.test(digits) && !beforeValue.test(before));
}

/** Reports whether letters and digits are neither a number, nor a word or name such as `user42` or `Http2Error`. */
function isRandom(part: string): boolean {
  if (!/\d/.test(part)) return /^[a-f]{8,}$/.test(part) || changesCaseOften(part);
  if (/^\d+$/.test(part)) return part.length >= 8;
  if (/^[0-9a-fA-F]{4,}$/.test(part)) return true;
  return !/^(?:[A-Z]*[a-z]*|(?:[A-Z]+[a-z]{2,})+)\d+(?:[A-Z][a-z]{2,})*$/.test(part);
}

/** The words of a name in camel case are longer than the runs of small letters in a random text. */
function changesCaseOften(letters: string): boolean {
  const runs = letters.match(/[a-z]+/g) ?? [];
  const meanMax = letters.length >= 20 ? 3 : 2.1;
  return letters.length >= 12 && runs.length >= 3 && runs.join("").length <= meanMax * runs.length;
}

/** Recognizes IDs such as `cus_NffrFeUfNVxHib`, which need not have a digit. */
function hasRandomSuffix(word: string): boolean {
  const suffix = /^(?:[a-z]{2,8}_)+([A-Za-z\d]{10,})$/.exec(word)?.[1] ?? "";
  return /[A-Z]/.test(suffix) && /[a-z]/.test(suffix) && !/^[a-z]+(?:[A-Z][a-z]{2,})+$/.test(suffix);
}
