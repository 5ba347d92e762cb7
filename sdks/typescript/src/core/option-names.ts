// Rejects misspelled options. The compiler does that for TypeScript, but plain JavaScript would lose them silently.
import { closest } from "./similar.js";

/** The names of all options of a type. The compiler keeps such a list complete. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

/** Throws a `TypeError` if `given` has an option that is not in `names`. `owner` says what the options belong to. */
export function checkOptions(owner: string, given: object | undefined, names: Readonly<Record<string, true>>): void {
  if (given !== undefined && typeof given !== "object")
    throw new TypeError(`The options of ${owner} must be an object, not a ${typeof given}.`);
  for (const name in given) if (names[name] !== true) throw unknownOption(owner, name, Object.keys(names));
}

function unknownOption(owner: string, name: string, names: string[]): TypeError {
  // Other libraries often have a part of our name, such as `attempts` for `maxAttempts`, and call a time limit a timeout.
  const meant =
    closest(name.startsWith("timeout") ? "timeLimitMs" : name, names) ??
    closest(name, names) ??
    names.find((one) => one.toLowerCase().includes(name.toLowerCase()));
  const remedy = meant ? `Did you mean "${meant}"?` : `The options are: ${names.join(", ")}.`;
  return new TypeError(`Unknown option "${name}" of ${owner}. ${remedy}`);
}

/** Returns the value of an option, or throws a `TypeError` if it is not one of the allowed values. */
export function checkedChoice<T extends string>(name: string, value: T, allowed: readonly string[]): T {
  if (allowed.includes(value)) return value;
  const choices = allowed.join(", ").replace(/, (?=[^,]*$)/, " or ");
  throw new TypeError(`Invalid ${name} "${value}": use ${choices}.`);
}
