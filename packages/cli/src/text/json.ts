/**
 * Validates, slices and indents JSON as text, so that payloads stay exactly as they were typed. Parsing and printing
 * them again would move keys such as "2" to the front and drop repeated keys, and `JSON.parse` and `JSON.rawJSON` can
 * keep the text only of scalars.
 */

import { type JsonMistake, syntaxMistake } from "./foreign-errors.js";

/** The server's limit. */
const depthMax = 128;

/** Valid JSON that is inserted into a request unchanged. */
export class RawJson {
  constructor(readonly text: string) {}
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Returns the reason why the server would not accept a text as JSON, if there is one. */
export function jsonMistake(text: string): JsonMistake | undefined {
  const mistake = syntaxMistake(text);
  if (mistake) return mistake;
  for (const { token, offset, depth } of tokensOf(text))
    if (depth === depthMax && opens(token)) return { reason: `expected at most ${depthMax} levels`, offset };
  return undefined;
}

/**
 * Returns an object's fields as JSON texts, or undefined if the text is not an object. If a name occurs twice, the last
 * value wins.
 */
export function objectFields(text: string): Map<string, string> | undefined {
  if (!text.trimStart().startsWith("{")) return undefined;
  const parts = partsOf(text);
  const found = new Map<string, string>();
  for (let i = 0; i < parts.length; i += 2) found.set(JSON.parse(parts[i]) as string, parts[i + 1]);
  return found;
}

const userFields = new Set(["payload", "result", "checkpoint", "progress", "data", "tags"]);
const { rawJSON } = JSON as unknown as { rawJSON(text: string): object };

/** Parses a response so that `JSON.stringify` prints all digits of the integers in its payloads, results and the like. */
export function parseResponse(text: string): unknown {
  if (!/[:,[]\s*-?\d{16}/.test(text)) return JSON.parse(text);
  const fields = objectFields(text);
  if (!fields) return elements(text)?.map(parseResponse) ?? JSON.parse(text);
  return Object.fromEntries(
    [...fields].map(([name, json]) => [
      name,
      userFields.has(name) ? JSON.parse(json, keepDigits) : parseResponse(json),
    ]),
  );
}

function keepDigits(_name: string, value: unknown, context?: { source: string }): unknown {
  const isLarge = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isLarge && context ? rawJSON(context.source) : value;
}

/** Returns the fields of a JSON object as values that `encodeObject` writes back unchanged. */
export function rawFields(text: string): Record<string, RawJson> {
  return Object.fromEntries([...(objectFields(text) ?? [])].map(([name, value]) => [name, new RawJson(value)]));
}

/** Returns an array's elements as JSON texts, or undefined if the text is not an array. */
export function elements(text: string): string[] | undefined {
  return text.trimStart().startsWith("[") ? partsOf(text) : undefined;
}

/** Cuts an array into its elements, or an object into alternating names and values. Throws if it is not valid JSON. */
function partsOf(text: string): string[] {
  JSON.parse(text);
  const parts: string[] = [];
  let start = 0;
  for (const { token, offset, depth } of tokensOf(text)) {
    const isBoundary = depth === 0 || (depth === 1 && (token === "," || token === ":"));
    if (!isBoundary) continue;
    parts.push(text.slice(start, offset).trim());
    start = offset + 1;
  }
  return parts.filter((part) => part !== "");
}

/** A JSON object with these fields. Leaves out undefined values and inserts RawJson unchanged, at any depth. */
export function encodeObject(fields: Readonly<Record<string, unknown>>): string {
  const parts: string[] = [];
  for (const [name, value] of Object.entries(fields))
    if (value !== undefined) parts.push(`${JSON.stringify(name)}:${encodeValue(value)}`);
  return `{${parts.join(",")}}`;
}

export function encodeValue(value: unknown): string {
  if (value instanceof RawJson) return value.text;
  if (Array.isArray(value)) return `[${value.map(encodeValue).join(",")}]`;
  if (typeof value === "object" && value !== null) return encodeObject(value as Record<string, unknown>);
  return JSON.stringify(value);
}

/** The server escapes `<`, `>` and `&` in strings. This restores them for readability; the value is the same. */
export function unescapeHtmlCharacters(text: string): string {
  return text.replace(/\\\\|\\u00(3[cCeE]|26)/g, (whole, digits: string | undefined) =>
    digits === undefined ? whole : String.fromCharCode(Number.parseInt(digits, 16)),
  );
}

export interface JsonPaint {
  key(text: string): string;
  string(text: string): string;
  other(text: string): string;
}

/** Indents valid JSON with two spaces per level. Scalars keep their spelling. */
export function indentJson(text: string, paint?: JsonPaint): string {
  let out = "";
  const tokens = [...tokensOf(text)];
  for (const [i, { token, depth }] of tokens.entries()) {
    const previous = tokens[i - 1]?.token;
    // An empty object or array stays on one line.
    if (previous === "," || opens(previous) !== closes(token)) out += `\n${"  ".repeat(depth)}`;
    if (previous === ":") out += " ";
    if (!paint || "{}[]:,".includes(token)) out += token;
    else if (tokens[i + 1]?.token === ":") out += paint.key(token);
    else out += token.startsWith('"') ? paint.string(token) : paint.other(token);
  }
  return out;
}

const opens = (token: string | undefined): boolean => token === "{" || token === "[";
const closes = (token: string): boolean => token === "}" || token === "]";

/** Yields the punctuation and the scalars of valid JSON. `depth` counts the objects and arrays around a token. */
function* tokensOf(text: string): Generator<{ token: string; offset: number; depth: number }> {
  const pattern = /[{}[\]:,"]|[^\s{}[\]:,]+/g;
  let depth = 0;
  for (let match = pattern.exec(text); match; match = pattern.exec(text)) {
    if (match[0] === '"') pattern.lastIndex = stringEnd(text, match.index);
    const token = text.slice(match.index, pattern.lastIndex);
    if (closes(token)) depth--;
    yield { token, offset: match.index, depth };
    if (opens(token)) depth++;
  }
}

/** Finds the end of a string with a loop, because a regular expression overflows its stack on millions of escapes. */
function stringEnd(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at + 1;
}

/**
 * Guesses what invalid JSON was meant to be, by fixing quotes and trailing commas. Returns undefined if that does not
 * help.
 */
export function guessJson(text: string): string | undefined {
  const guess = text
    .replace(/'([^'"\\]*)'/g, '"$1"')
    .replace(/([{,]\s*)([A-Za-z_$][\w$-]*)\s*:/g, '$1"$2":')
    .replace(/:\s*(True|False|None)\b/g, (_, word: string) => `: ${word === "None" ? "null" : word.toLowerCase()}`)
    .replace(/,(\s*[}\]])/g, "$1")
    .replace(/:(\s*)([A-Za-z_][\w.@-]*)(\s*[,}])/g, (whole: string, space: string, word: string, tail: string) =>
      /^(true|false|null)$/.test(word) ? whole : `:${space}"${word}"${tail}`,
    );
  return jsonMistake(guess) ? undefined : guess;
}
