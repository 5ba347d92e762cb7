// Translates the errors of `JSON.parse`, OpenSSL, commander and the database drivers, which describe some problems only
// in their text.

/** Whether a TLS handshake has got a response in plain text. */
export const isWithoutTls = ({ message }: Error): boolean =>
  /wrong version number|packet length too long/.test(message);

/** Whether a query of PostgreSQL or SQLite has not found the outbox table. */
export const isOutboxMissing = (message: string): boolean => /corvo_outbox" does not exist|no such table/.test(message);

/** Splits an error of commander into its message, the command that it does not know, and the name that it suggests. */
export function usageMistake(text: string): { message: string; unknown?: string; similar?: string } {
  const [first, ...rest] = text.trimEnd().split("\n");
  return {
    message: first
      .replace(/^error: /, "")
      .replace(/(but got \d+): .*/, "$1") // An argument in the wrong place may be a secret.
      .replace(/'([^']*)'/g, '"$1"')
      .replace(/\.$/, ""),
    unknown: /unknown command '(.*)'$/.exec(first)?.[1],
    similar: /^\(Did you mean (.*)\?\)$/.exec(rest.join(" "))?.[1],
  };
}

/** Where and why a text is not JSON. */
export interface JsonMistake {
  reason: string;
  /** The position of the mistake in UTF-16 code units, starting at 0. */
  offset: number;
}

/** Returns the first mistake in a text, or undefined if the text is one JSON value. */
export function syntaxMistake(text: string): JsonMistake | undefined {
  const found = reportedMistake(text);
  if (found !== "no position") return found;
  // Node does not say where an unexpected character is. It ends the shortest prefix that fails in the same way.
  let [low, high] = [0, text.length - 1];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (reportedMistake(text.slice(0, middle + 1)) === "no position") high = middle;
    else low = middle + 1;
  }
  return { reason: "unexpected character", offset: low };
}

function reportedMistake(text: string): JsonMistake | "no position" | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    const { message } = error as SyntaxError;
    if (message === "Unexpected end of JSON input") return { reason: "unexpected end", offset: text.length };
    const match = /^(.)(.*?)(?: in JSON)? at position (\d+) \(line \d+ column \d+\)$/.exec(message);
    return match ? { reason: match[1].toLowerCase() + match[2], offset: Number(match[3]) } : "no position";
  }
}
