// The types with which commands declare their arguments, flags and help, and the functions that read a flag's value.
// program.ts builds the parser from these declarations.

import { parseDurationMs } from "@corvo/sdk/where";
import { usageFailure } from "./failure.js";
import type { Session } from "./session.js";

export interface FlagSpec {
  /** The flag in commander's syntax, for example `--max-attempts <n>`. */
  flags: string;
  description: string;
  /** True if the flag can be repeated, so that its value is a list. */
  repeated?: boolean;
  /** True if an empty value has a meaning, or is harmless and accepted by Corvo 0.3. Otherwise it is a usage error. */
  mayBeEmpty?: boolean;
}

/** The values of a command's own flags, by their names in camel case. */
export type Flags = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

interface Named {
  /** The word that selects the command. */
  name: string;
  /** Other verbs that select the command under its noun. The help does not show them. */
  aliases?: readonly string[];
  summary: string;
  /** The heading under which the help lists the command. commands/index.ts sets it. */
  heading?: string;
}

export interface CommandSpec extends Named {
  /** The one word by which a noun's command is taught, such as `retry`. commands/index.ts sets it. */
  shortName?: string;
  /** The one word that selected the command in Corvo 0.3, and still does. commands/index.ts sets it. */
  legacyName?: string;
  /** The command that this one adds flags to, and replaces. */
  extends?: CommandSpec;
  /** The positional arguments, for example `<queue> [payload]`. */
  args?: string;
  /** The names of the arguments for which an empty value has a meaning. For all others, it is a usage error. */
  argsMayBeEmpty?: readonly string[];
  /** The arguments as the usage line shows them, if `args` would be misleading there. */
  usage?: string;
  /** Examples for the help, which a test runs. If there are fewer than three, variants of the first are added. */
  examples: readonly string[];
  /** The paragraphs that follow the summary in the help. */
  notes?: readonly string[];
  flags?: readonly FlagSpec[];
  /** The command does not use the API client, so it has no connection flags. */
  offline?: boolean;
  /** The command changes something, so a read-only context rejects it. It gets the flag --dry-run. */
  mutates?: boolean;
  /** The command changes something, so a read-only context rejects it, but it does not support dry runs. */
  mutatesWithoutDryRun?: boolean;
  /** The command only reads, and gets the flag --watch, which repeats it. */
  watch?: boolean;
  /** The command prints a table, and gets the flags --fields and --no-headers. */
  list?: boolean;
  /** The command receives its arguments unparsed, and prints its own help. */
  raw?: boolean;
  /** Runs the command and returns its exit code. Returning nothing means success. */
  run(session: Session, args: readonly string[], flags: Flags): Promise<number | void>;
}

/** Several commands under one noun, such as `corvo budget set`. Without a subcommand, the group prints its help. */
export interface CommandGroup extends Named {
  subcommands: readonly CommandSpec[];
}

export type AnyCommand = CommandSpec | CommandGroup;

export function isGroup(command: AnyCommand): command is CommandGroup {
  return "subcommands" in command;
}

/** Returns every executable command with the words that select it, such as `["budget", "set"]`. */
export function leaves(commands: readonly AnyCommand[]): { path: readonly string[]; spec: CommandSpec }[] {
  return commands.flatMap((command) =>
    isGroup(command)
      ? command.subcommands.map((spec) => ({ path: [command.name, spec.name], spec }))
      : [{ path: [command.name], spec: command }],
  );
}

/** Returns the words after `corvo` by which the help, messages and documentation call a command. */
export const taughtName = ({ path, spec }: { path: readonly string[]; spec: CommandSpec }): string =>
  spec.shortName ?? path.join(" ");

/** Returns what the help offers as the first word: the nouns and other commands, and then the short names. */
export function taughtWords(commands: readonly AnyCommand[]): AnyCommand[] {
  const short = commands.flatMap((noun) =>
    leaves([noun]).flatMap(({ spec }) =>
      spec.shortName === undefined ? [] : copy(spec, { name: spec.shortName, heading: noun.heading }),
    ),
  );
  return [...commands, ...short];
}

/** Copies a command with some changes. Unlike spreading, this does not evaluate the getter of its flags. */
export function copy<T extends AnyCommand>(command: T, changes: Partial<CommandSpec>): T {
  return Object.assign(Object.defineProperties({} as T, Object.getOwnPropertyDescriptors(command)), changes);
}

/** Returns the value of a flag, or undefined if it was not passed. */
export function flagValue(flags: Flags, name: string): string | undefined {
  const value = flags[name];
  return typeof value === "string" ? value : undefined;
}

/** Returns all values of a flag that can be repeated. */
export function flagValues(flags: Flags, name: string): readonly string[] {
  const value = flags[name];
  return Array.isArray(value) ? (value as readonly string[]) : [];
}

export const requestIdFlag: FlagSpec = {
  flags: "--request-id <id>",
  description:
    "ID that makes it safe to retry this command: the server executes requests with the same ID only once within an hour",
};

/** Parses a duration such as `1m30s` into milliseconds. */
export function durationFlagMs(flag: string, text: string): number {
  const ms = parseDurationMs(text);
  if (ms !== undefined) return ms;
  const bare = /^[0-9]+$/.test(text);
  const days = /^([0-9]+)d$/.exec(text);
  throw usageFailure(
    `${flag} "${text}" is not a duration`,
    bare
      ? `add a unit: ${text}s or ${text}ms`
      : days
        ? `use hours instead of days: ${Number(days[1]) * 24}h`
        : "for example 500ms, 30s, 1m30s or 2h",
  );
}
