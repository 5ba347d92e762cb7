/** Quotes an argument for a POSIX shell, if it needs quotes. */
export function quoted(text: string): string {
  if (/^[\w.:/@%+=,-]+$/.test(text)) return text;
  // A terminal takes pasted control characters for keys, also between quotes.
  if (/(?!\n)\p{Cc}/u.test(text)) return `$'${text.replace(/[\p{Cc}'\\]/gu, octal)}'`;
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

function octal(character: string): string {
  return Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

/** Differs from a text, so that no name can pass for a flag. */
interface Flag {
  readonly words: readonly string[];
}

/**
 * A command line of `corvo`. Words that are absent or empty are left out. Empty: an argument would be read as a flag,
 * like a queue with the name `--server=URL`.
 */
export function corvo(...words: readonly (Flag | string | number | false | undefined)[]): string {
  if (words.some((word) => typeof word === "string" && word.startsWith("-"))) return "";
  const given = words.filter((word) => word !== undefined && word !== false && word !== "");
  const texts = given.flatMap((word) => (typeof word === "object" ? word.words : String(word)));
  return ["corvo", ...texts.map(quoted)].join(" ");
}

/** A flag with its value, or alone for `true`. Nothing if there is no value. */
export function flag(name: string, value: string | number | boolean | undefined): Flag[] {
  if (value === undefined || value === "" || value === false) return [];
  const word = name.length === 1 ? `-${name}` : `--${name}`;
  if (value === true) return [{ words: [word] }];
  return [{ words: String(value).startsWith("-") ? [`${word}=${value}`] : [word, String(value)] }];
}
