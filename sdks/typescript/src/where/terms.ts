// Splits a search query into its conditions, without knowing what they mean.

/** An invalid search condition. `message` says what is wrong, and `hint` says what to write instead. */
export class WhereError extends Error {
  constructor(
    message: string,
    readonly hint = "",
  ) {
    super(message);
    this.name = "WhereError";
  }
}

/** A condition: name, operator and value. */
export interface Term {
  /** The name as it was written. The key of a tag or of a payload's field can be in quotes. */
  name: string;
  sign: string;
  value: string;
  /** True if the value was in quotes, where `*` is not a wildcard and digits are not a number. */
  isQuoted: boolean;
  /** The condition's original text. */
  text: string;
}

const example = `state:dead tag.tenant:acme attempt>=3 age>1h error~"timed out"`;

/** The pattern of a text in quotes, in which a backslash protects the next character. */
export const quotedText = String.raw`"(?:[^"\\]|\\.)*"`;
const nameAndSign = String.raw`([A-Za-z_](?:[^\s:~<>="]|(?<=[.[])${quotedText})*)(>=|<=|[:~<>])`;

/** Removes the quotes of a text, if it has any. */
export function unquoted(text: string): string {
  return new RegExp(`^${quotedText}$`).test(text) ? text.slice(1, -1).replace(/\\(.)/g, "$1") : text;
}

/** Reports whether a text starts with a name and an operator. */
export function startsWithCondition(text: string): boolean {
  return new RegExp(`^${nameAndSign}`).test(text);
}

/** Splits a text into its conditions. Throws a WhereError. */
export function termsOf(given: string): Term[] {
  const pattern = new RegExp(String.raw`\s*${nameAndSign}(${quotedText}|[^\s"]+)(?=\s|$)`, "y");
  const terms: Term[] = [];
  while (pattern.lastIndex < given.trimEnd().length) {
    const at = pattern.lastIndex;
    const match = pattern.exec(given);
    if (!match) throw new WhereError(`"${given.slice(at).trim()}" is not a condition`, `for example ${example}`);
    const [text, name, sign, value] = match;
    terms.push({ name, sign, value: unquoted(value), isQuoted: value.startsWith('"'), text: text.trim() });
  }
  if (terms.length === 0)
    throw new WhereError("the search query is empty; add at least one condition", `for example ${example}`);
  return terms;
}
