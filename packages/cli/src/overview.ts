// Helps people find a command. It writes the text of `corvo --help`, which must fit on one screen, and suggests a
// command for a word that is not one.

import { closest } from "@corvo/sdk/where";
import { type AnyCommand, type CommandGroup, leaves, taughtName, taughtWords } from "./core/command.js";
import { helpTopics } from "./help-topics.js";
import { wrapParagraphs } from "./text/format.js";

/** The commands that get a line of their own. The others are only named. */
const everyday = "enqueue list inspect explain logs wait retry cancel bulk run status doctor dev server".split(" ");

const introduction = `Corvo is a durable job queue.

Usage: corvo <command> [options]

Get started (run each command in its own terminal):
  corvo dev                                 # start a temporary server
  corvo run -q hello -- cat                 # start a worker that echoes jobs
  corvo enqueue hello '{"n": 1}' --wait     # add a job and print its result`;

/** Returns the text of `corvo --help`. */
export function overview(commands: readonly AnyCommand[], width: number): string {
  const words = taughtWords(commands);
  const row = (title: string, text: string): string =>
    `  ${title.padEnd(14)}${wrapParagraphs(text, width - 16).replaceAll("\n", `\n${" ".repeat(16)}`)}`;
  const others = words.filter(({ name }) => !everyday.includes(name));
  const headings = new Set(others.map(({ heading }) => heading!));
  const namesUnder = (heading: string) => others.filter((one) => one.heading === heading).map(({ name }) => name);
  const learnMore = [
    "Run corvo help <command> to see its subcommands, options and examples. Try corvo help job.",
    `There is also help on these topics: ${Object.keys(helpTopics).join(", ")}.`,
    "Commands connect to http://localhost:8080 unless you pass --server or set CORVO_SERVER.",
  ];
  return [
    introduction,
    "\nEveryday commands:",
    ...everyday.map((name) => row(name, words.find((word) => word.name === name)!.summary)),
    "\nMore commands:",
    ...[...headings].map((heading) => row(heading, namesUnder(heading).join(", "))),
    "",
    ...learnMore.map((line) => wrapParagraphs(line, width)),
    "",
  ].join("\n");
}

/** Likely guesses whose command cannot be found by its spelling. */
const guesses: Readonly<Record<string, string>> = {
  deps: "job dependencies",
  get: "inspect",
  "group-depth": "group set-depth",
  op: "operation",
  why: "explain",
  workflows: "job waiting-steps",
};

/** Returns a hint for a first word that is not a command: it may be a plural, lack its noun, or be misspelled. */
export function suggestCommand(commands: readonly AnyCommand[], word: string): string | undefined {
  const names = taughtWords(commands).map(({ name }) => name);
  const singular = names.find((name) => word === `${name}s` || word === `${name}es`);
  const verbs = leaves(commands).filter(({ path }) => path[1] === word || path[1] === `set-${word}`);
  const withNoun = verbs.length <= 3 && verbs.map(taughtName).join(" or corvo ");
  const found = Object.hasOwn(guesses, word) ? guesses[word] : singular || withNoun || closest(word, names);
  return found && `did you mean corvo ${found}?`;
}

const synonyms: Readonly<Record<string, readonly string[]>> = {
  add: ["set", "create", "enqueue"],
  create: ["set", "enqueue"],
  get: ["show"],
  limit: ["rate-limit"],
  remove: ["delete"],
};

/** Returns a hint for a word that is not one of a noun's commands. */
export function suggestVerb({ name, subcommands }: CommandGroup, word: string): string | undefined {
  const verbs = subcommands.map((spec) => spec.name);
  const candidates = [`set-${word}`, ...(Object.hasOwn(synonyms, word) ? synonyms[word] : [])];
  const verb = candidates.find((one) => verbs.includes(one)) ?? closest(word, verbs);
  if (verb !== undefined) return `did you mean corvo ${name} ${verb}?`;
  return verbs.length <= 6 ? `use one of: ${verbs.join(", ")}` : undefined;
}
