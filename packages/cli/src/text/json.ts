/**
 * Validates, slices and indents JSON as text. The CLI never parses and prints JSON again, so that payloads stay exactly
 * as they were typed and 64-bit numbers stay exact.
 */

/** Where and why a text is not JSON. */
export class JsonSyntaxError extends Error {
  constructor(
    readonly expected: string,
    /** The position of the error in UTF-16 code units, starting at 0. */
    readonly offset: number,
  ) {
    super(expected);
    this.name = "JsonSyntaxError";
  }
}

/** The server's limit. */
const depthMax = 128;
/** A starting depth that turns the depth limit off. Responses wrap values that have already been validated. */
const unbounded = Number.NEGATIVE_INFINITY;
const numberPattern = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;

/** Valid JSON that is inserted into a request unchanged. */
export class RawJson {
  constructor(readonly text: string) {}
}

/** Throws JsonSyntaxError unless the text is one JSON value. */
export function checkJson(text: string): void {
  const end = skipSpace(text, skipValue(text, skipSpace(text, 0), 1));
  if (end < text.length) throw new JsonSyntaxError("unexpected text after the value", end);
}

/**
 * Returns an object's fields as JSON texts, or undefined if the text is not an object. If a name occurs twice, the last
 * value wins.
 */
export function objectFields(text: string): Map<string, string> | undefined {
  let at = skipSpace(text, 0);
  if (text[at] !== "{") return undefined;
  const found = new Map<string, string>();
  at = skipSpace(text, at + 1);
  while (text[at] !== "}") {
    const keyEnd = skipString(text, at);
    const valueStart = skipSpace(text, skipSpace(text, keyEnd) + 1);
    const valueEnd = skipValue(text, valueStart, unbounded);
    found.set(JSON.parse(text.slice(at, keyEnd)) as string, text.slice(valueStart, valueEnd));
    at = skipSpace(text, valueEnd);
    if (text[at] === ",") at = skipSpace(text, at + 1);
  }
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
  let at = skipSpace(text, 0);
  if (text[at] !== "[") return undefined;
  const found: string[] = [];
  at = skipSpace(text, at + 1);
  while (text[at] !== "]") {
    const end = skipValue(text, at, unbounded);
    found.push(text.slice(at, end));
    at = skipSpace(text, end);
    if (text[at] === ",") at = skipSpace(text, at + 1);
  }
  return found;
}

/** A JSON object with these fields. Leaves out undefined values and inserts RawJson unchanged, at any depth. */
export function encodeObject(fields: Readonly<Record<string, unknown>>): string {
  const parts: string[] = [];
  for (const [name, value] of Object.entries(fields))
    if (value !== undefined) parts.push(`${JSON.stringify(name)}:${encoded(value)}`);
  return `{${parts.join(",")}}`;
}

function encoded(value: unknown): string {
  if (value instanceof RawJson) return value.text;
  if (Array.isArray(value)) return `[${value.map(encoded).join(",")}]`;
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
  let level = 0;
  let at = 0;
  const newline = () => `\n${"  ".repeat(level)}`;
  while ((at = skipSpace(text, at)) < text.length) {
    const c = text[at];
    if (c === "{" || c === "[") {
      const next = skipSpace(text, at + 1);
      if (text[next] === "}" || text[next] === "]") {
        out += c + text[next];
        at = next + 1;
        continue;
      }
      level++;
      out += c + newline();
      at++;
    } else if (c === "}" || c === "]") {
      level--;
      out += newline() + c;
      at++;
    } else if (c === ",") {
      out += `,${newline()}`;
      at++;
    } else if (c === ":") {
      out += ": ";
      at++;
    } else {
      const end = c === '"' ? skipString(text, at) : skipScalar(text, at);
      const token = text.slice(at, end);
      const isKey = c === '"' && text[skipSpace(text, end)] === ":";
      out += paint ? (isKey ? paint.key(token) : c === '"' ? paint.string(token) : paint.other(token)) : token;
      at = end;
    }
  }
  return out;
}

function skipScalar(text: string, start: number): number {
  let at = start;
  while (at < text.length && !" \t\r\n,:]}".includes(text[at])) at++;
  return Math.max(at, start + 1);
}

function skipSpace(text: string, start: number): number {
  let at = start;
  while (at < text.length) {
    const c = text.charCodeAt(at);
    if (c !== 0x20 && c !== 0x0a && c !== 0x0d && c !== 0x09) break;
    at++;
  }
  return at;
}

function skipValue(text: string, start: number, depth: number): number {
  if (start >= text.length)
    throw new JsonSyntaxError(
      text.trim() === "" ? "expected a value, found nothing" : "expected a value, found the end",
      start,
    );
  if (depth > depthMax && (text[start] === "{" || text[start] === "["))
    throw new JsonSyntaxError(`expected at most ${depthMax} levels`, start);
  switch (text[start]) {
    case "{":
      return skipObject(text, start, depth);
    case "[":
      return skipArray(text, start, depth);
    case '"':
      return skipString(text, start);
  }
  for (const word of ["true", "false", "null"]) {
    if (text.startsWith(word, start) && !/[A-Za-z0-9_]/.test(text[start + word.length] ?? ""))
      return start + word.length;
  }
  return skipNumber(text, start);
}

function skipObject(text: string, start: number, depth: number): number {
  let at = skipSpace(text, start + 1);
  if (text[at] === "}") return at + 1;
  for (;;) {
    if (at >= text.length) throw new JsonSyntaxError('expected a quoted key or "}", found the end', at);
    if (text[at] !== '"') throw new JsonSyntaxError("expected a quoted key", at);
    at = skipSpace(text, skipString(text, at));
    if (text[at] !== ":") throw new JsonSyntaxError('expected ":" after the key', at);
    at = skipSpace(text, skipValue(text, skipSpace(text, at + 1), depth + 1));
    if (text[at] === "}") return at + 1;
    if (text[at] !== ",") throw new JsonSyntaxError('expected "," or "}"', at);
    at = skipSpace(text, at + 1);
    if (text[at] === "}") throw new JsonSyntaxError('expected a quoted key after ","', at);
  }
}

function skipArray(text: string, start: number, depth: number): number {
  let at = skipSpace(text, start + 1);
  if (text[at] === "]") return at + 1;
  for (;;) {
    if (at >= text.length) throw new JsonSyntaxError('expected a value or "]", found the end', at);
    at = skipSpace(text, skipValue(text, at, depth + 1));
    if (text[at] === "]") return at + 1;
    if (text[at] !== ",") throw new JsonSyntaxError('expected "," or "]"', at);
    at = skipSpace(text, at + 1);
    if (text[at] === "]") throw new JsonSyntaxError('expected a value after ","', at);
  }
}

function skipString(text: string, start: number): number {
  let at = start + 1;
  for (;;) {
    if (at >= text.length) throw new JsonSyntaxError("expected a closing quote for this string", start);
    const c = text[at];
    if (c === '"') return at + 1;
    if (c === "\\") {
      const next = text[at + 1];
      if (next === "u") {
        if (!/^[0-9a-fA-F]{4}$/.test(text.slice(at + 2, at + 6)))
          throw new JsonSyntaxError("expected four hexadecimal digits after \\u", at);
        at += 6;
      } else if (next !== undefined && '"\\/bfnrt'.includes(next)) {
        at += 2;
      } else {
        throw new JsonSyntaxError("unknown escape; a backslash itself must be written as \\\\", at);
      }
    } else {
      if (c < " ")
        throw new JsonSyntaxError(
          c === "\n"
            ? "a line break inside a string must be written as \\n"
            : "a control character inside a string must be written as \\u00xx",
          at,
        );
      at++;
    }
  }
}

function skipNumber(text: string, start: number): number {
  numberPattern.lastIndex = start;
  const match = numberPattern.exec(text);
  if (!match)
    throw new JsonSyntaxError(text[start] === "'" ? "strings must use double quotes" : "expected a value", start);
  const end = start + match[0].length;
  if (/[0-9.eE+_A-Za-z-]/.test(text[end] ?? "")) throw new JsonSyntaxError("invalid number", start);
  return end;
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
  try {
    checkJson(guess);
    return guess;
  } catch (error) {
    if (error instanceof JsonSyntaxError) return undefined;
    throw error;
  }
}
