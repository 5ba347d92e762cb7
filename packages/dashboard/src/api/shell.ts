/** Quotes an argument for POSIX shells and fish, if it needs quotes. */
export function quoted(text: string): string {
  // fish expands `%self`, zsh `=name`.
  if (/^(?![%=])[\w.:/@%+=,-]+$/.test(text)) return text;
  // A terminal takes pasted control characters for keys, also between quotes. fish refuses this form, and runs nothing.
  if (/(?!\n)\p{Cc}/u.test(text)) return `$'${text.replace(/[\p{Cc}'\\]/gu, octal)}'`;
  // Between single quotes, fish takes a backslash before a quote or a backslash for an escape. So these stand outside.
  return `'${text.replace(/'|\\(?=['\\]|$)/g, "'\\$&'")}'`;
}

function octal(character: string): string {
  return Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

/** A flag has its own type, so that a name can never be mistaken for one. */
export interface Flag {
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
