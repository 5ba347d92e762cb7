// Writes the `corvo` commands that the dashboard offers to copy.
import { flagWords, shellQuoted as quoted } from "@corvo/sdk/where";

export { quoted };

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
  const words = flagWords(name.length === 1 ? `-${name}` : `--${name}`, value);
  return words.length === 0 ? [] : [{ words }];
}

export const ifStateFlags = (states: readonly string[]) => states.flatMap((state) => flag("if-state", state));
