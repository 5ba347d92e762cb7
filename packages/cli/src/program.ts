// Builds the command-line parser and the help from the command declarations, runs the selected command, and returns its
// exit code.

import { closest } from "@corvo/sdk/where";
import { Argument, Command, CommanderError, Option } from "commander";
import {
  type AnyCommand,
  type CommandGroup,
  type CommandSpec,
  durationFlagMs,
  type FlagSpec,
  type Flags,
  isGroup,
} from "./core/command.js";
import { chosenContext } from "./core/contexts.js";
import { exitCodes, Failure, usageFailure } from "./core/failure.js";
import type { Io } from "./core/io.js";
import { type CommonFlags, colorsFor, failureText, printFailure, Session } from "./core/session.js";
import { helpTopics } from "./help-topics.js";
import { rejectEmptyValues } from "./input/empty-values.js";
import { wrapParagraphs } from "./text/format.js";

const common = "Common options:";
const outputFlags = [
  [
    "-o, --output <format>",
    "output format: table, wide, json, ndjson, yaml, csv or name (default: table; see corvo help output)",
  ],
  ["--output-json", "print indented JSON, for scripts written for Corvo 0.3; prefer -o json"],
] as const;
const connectionFlags = [
  ["--server <url>", "server URL, or several separated by commas (env: CORVO_SERVER; default: http://localhost:8080)"],
  ["--api-key <key>", "API key to authenticate with (env: CORVO_API_KEY)"],
  [
    "--ca-cert <file>",
    "PEM file with the certificate authorities to trust (env: CORVO_CA_CERT; default: the built-in authorities)",
  ],
  ["--client-cert <file>", "PEM file with a client certificate for mutual TLS (env: CORVO_CLIENT_CERT)"],
  ["--client-key <file>", "PEM file with the client certificate's private key (env: CORVO_CLIENT_KEY)"],
  ["-n, --namespace <name>", "namespace to use (env: CORVO_NAMESPACE; default: the API key's namespace)"],
  ["--context <name>", "saved connection settings to use (env: CORVO_CONTEXT; default: the current context)"],
  ["--timeout <duration>", "how long to wait for the server's response (env: CORVO_TIMEOUT; default: 30s)"],
] as const;
const styleFlags = [
  ["-y, --yes", "skip confirmation prompts"],
  ["-q, --quiet", "print only data and errors"],
  ["-v, --verbose", "log each request to standard error"],
  ["--color <when>", "when to use colors: auto, always or never (default: auto)"],
] as const;

const listFlags = [
  ["--fields <paths>", "fields to show as columns, for example id,state,tags.tenant"],
  ["--no-headers", "omit the table's header row"],
] as const;
const dryRunFlag = ["--dry-run", "check whether the command would succeed, without changing anything"] as const;
const introduction = `Corvo is a durable job queue. Use this command to run a server, to enqueue and inspect jobs, and to manage queues, workers and clusters.`;
const gettingStarted = `Get started (run each command in its own terminal):
  corvo dev                                 # start a temporary server
  corvo run -q hello -- cat                 # start a worker that echoes jobs
  corvo enqueue hello '{"n": 1}' --wait     # add a job and print its result
`;
const learnMore = `Commands connect to http://localhost:8080 unless you pass --server or set CORVO_SERVER. To authenticate, pass --api-key, set CORVO_API_KEY or run corvo login. Most commands that change data accept --dry-run.

Durations need a unit, for example 500ms, 30s, 5m or 2h.`;
const helpIndex = `Learn more:
  corvo help <command>      options and examples for a command
  corvo help output         output formats, such as -o json
  corvo help filters        how to search for jobs
  corvo help environment    environment variables
  corvo help exit-codes     exit codes for scripts`;
/** The width of the first column in a list of commands. */
const termMax = 34;
const watchFlag = [
  "-w, --watch[=interval]",
  "refresh the output until you press Ctrl-C (default interval: 2s)",
] as const;

/** Runs one command line, given without the program's name, and returns its exit code. It never exits the process. */
export async function run(specs: readonly AnyCommand[], argv: readonly string[], io: Io): Promise<number> {
  const code = await runOnce(specs, normalizeArguments(specs, argv), io);
  return code !== exitCodes.ok && io.env.CORVO_EXIT_CODES === "legacy" ? 1 : code;
}

async function runOnce(specs: readonly AnyCommand[], argv: readonly string[], io: Io): Promise<number> {
  let code: number = exitCodes.ok;
  const program = buildProgram(specs, argv, io, (exitCode) => {
    code = exitCode;
  });
  try {
    const topic = argv[0] === "help" && argv.length === 2 ? helpTopics[argv[1]] : undefined;
    if (topic !== undefined) io.stdout(topic);
    else if (argv[0] === "help" && argv[1] !== undefined) printCommandHelp(program, argv[1]);
    else if (argv.length === 0) program.outputHelp();
    else await program.parseAsync(argv, { from: "user" });
    return code;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    throw error;
  }
}

/** Implements `corvo help COMMAND`. An unknown command is an error. */
function printCommandHelp(program: Command, name: string): void {
  const command = program.commands.find((each) => each.name() === name || each.aliases().includes(name));
  if (command && name !== "help") return command.outputHelp();
  if (name === "help" || name.startsWith("-")) return program.outputHelp();
  const words = [...program.commands.map((each) => each.name()), ...Object.keys(helpTopics)];
  const suggestion = closest(name, words);
  const topics = `topics: ${Object.keys(helpTopics).join(", ")}`;
  program.error(`unknown command '${name}'\n${suggestion ? `(Did you mean ${suggestion}?)` : `(${topics})`}`, {
    exitCode: exitCodes.usage,
  });
}

/**
 * Builds the parser. Only the command in use gets its flags, because declaring the flags of all commands takes 5 ms.
 */
function buildProgram(
  specs: readonly AnyCommand[],
  argv: readonly string[],
  io: Io,
  setCode: (code: number) => void,
): Command {
  const program = new Command("corvo");
  program.usage("<command> [options]");
  program
    .enablePositionalOptions()
    .addHelpCommand(
      new Command("help")
        .argument("[command | topic]")
        .summary("show help for a command or topic")
        .helpGroup("Settings and help:"),
    )
    .configureHelp({ helpWidth: helpWidth(io), subcommandTerm: (command) => subcommandTerm(specs, command.name()) });
  program.addHelpText("before", `${wrapParagraphs(introduction, helpWidth(io))}\n\n${gettingStarted}`);
  program.addHelpText("after", `\n${wrapParagraphs(learnMore, helpWidth(io))}\n\n${helpIndex}`);
  configureErrors(program, io, "corvo");
  for (const [flags, description] of [...outputFlags, ...connectionFlags, ...styleFlags])
    program.addOption(new Option(flags, description).hideHelp());
  program.addOption(new Option("--log-level <level>").hideHelp());
  for (const spec of specs) {
    const named = [spec.name, ...(spec.aliases ?? [])].some((name) => argv.includes(name));
    if (!named) program.addCommand(commandStub(spec));
    else
      program.addCommand(
        isGroup(spec) ? buildGroup(spec, argv, program, io, setCode) : buildCommand(spec, "", program, io, setCode),
      );
  }
  return program;
}

function commandStub(spec: AnyCommand): Command {
  return new Command(spec.name)
    .aliases([...(spec.aliases ?? [])])
    .summary(spec.summary)
    .helpGroup(`${spec.heading}:`);
}

function buildGroup(
  group: CommandGroup,
  argv: readonly string[],
  program: Command,
  io: Io,
  setCode: (code: number) => void,
): Command {
  const command = commandStub(group).usage("<command>");
  configureErrors(command, io, `corvo ${group.name}`);
  command.helpCommand(false);
  command.configureHelp({
    helpWidth: helpWidth(io),
    subcommandTerm: (sub) => subcommandTerm(group.subcommands, sub.name()),
  });
  describe(command, io, { ...group, examples: group.subcommands.map((spec) => spec.examples[0]) });
  for (const spec of group.subcommands) {
    const named = [spec.name, ...(spec.aliases ?? [])].some((name) => argv.includes(name));
    const sub = named ? buildCommand(spec, `${group.name} `, program, io, setCode) : commandStub(spec);
    command.addCommand(sub.helpGroup("Commands:"));
  }
  return command;
}

function buildCommand(
  spec: CommandSpec,
  prefix: string,
  program: Command,
  io: Io,
  setCode: (code: number) => void,
): Command {
  const command = commandStub(spec);
  configureErrors(command, io, `corvo ${prefix}${spec.name}`);
  command.configureHelp({ helpWidth: helpWidth(io) });
  if (spec.raw) {
    command.argument("[arguments...]").allowUnknownOption().passThroughOptions().helpOption(false);
    command.action(async () => setCode(await runSpec(spec, command, program.opts(), io)));
    return command;
  }
  for (const arg of spec.args?.split(" ") ?? []) command.addArgument(new Argument(arg));
  if (spec.usage) command.usage(spec.usage);
  const ownFlags = spec.flags ?? [];
  for (const flag of ownFlags) {
    const option = new Option(flag.flags, flag.description);
    if (flag.repeated) option.argParser((value: string, before: string[] | undefined) => [...(before ?? []), value]);
    command.addOption(option);
  }
  const more = [spec.mutates && dryRunFlag, spec.watch && watchFlag, ...(spec.list ? listFlags : [])].filter(
    (flag) => flag !== false && flag !== undefined,
  );
  for (const [flags, description] of more) command.addOption(optionOf(flags, description));
  for (const [flags, description] of outputFlags) command.addOption(new Option(flags, description).helpGroup(common));
  const own = (flags: string): boolean => ownFlags.some((flag) => flag.flags === flags);
  if (!spec.offline)
    for (const [flags, description] of connectionFlags.filter(([flags]) => !own(flags)))
      command.addOption(new Option(flags, description).helpGroup(common));
  for (const [flags, description] of styleFlags)
    command.addOption(new Option(dropConflictingShortFlag(flags, ownFlags), description).helpGroup(common));
  command.addOption(new Option("--log-level <level>").hideHelp());
  describe(command, io, spec);
  command.action(async () => {
    const flags = command.opts<Flags>();
    // A command's own --timeout is the time that it waits, not the timeout for a response.
    const common = own("--timeout <duration>") ? { ...flags, timeout: program.opts().timeout } : flags;
    setCode(await runSpec(spec, command, { ...program.opts(), ...common }, io));
  });
  return command;
}

/** Turns `-q, --quiet` into `--quiet` if the command has its own -q. */
function dropConflictingShortFlag(flags: string, ownFlags: readonly FlagSpec[]): string {
  const short = /^-\w, /.exec(flags)?.[0];
  return short !== undefined && ownFlags.some((flag) => flag.flags.startsWith(short))
    ? flags.slice(short.length)
    : flags;
}

/** Runs a command. Prints a failure and returns its exit code. */
async function runSpec(spec: CommandSpec, command: Command, commonFlags: CommonFlags, io: Io): Promise<number> {
  const { args } = command;
  const flags = command.opts<Flags>();
  let session: Session | undefined;
  try {
    rejectEmptyValues(spec, command, io.env);
    const context = spec.offline ? undefined : await chosenContext(io, commonFlags.context, commonFlags.server);
    if (context?.readOnly && (spec.mutatesWithoutDryRun || spec.mutates) && !commonFlags.dryRun)
      throw new Failure(exitCodes.notAllowed, `context ${context.name} is read-only`, {
        hint: `choose another context with --context${spec.mutates ? ", or add --dry-run" : ""}`,
      });
    session = new Session(io, commonFlags, context);
    if (commonFlags.watch !== undefined)
      return await watch(session, commonFlags.watch, () => spec.run(session as Session, args, flags));
    return (await spec.run(session, args, flags)) ?? exitCodes.ok;
  } catch (error) {
    return printFailure(io, error, commonFlags);
  } finally {
    session?.close();
  }
}

/** Builds an option. For `--watch[=interval]`, it stops commander from taking the next word as the interval. */
function optionOf(flags: string, description: string): Option {
  const option = new Option(flags.replace("[=interval]", " <interval>"), description);
  if (flags.includes("[=")) option.flags = flags;
  return option;
}

/** Repeats a command until Ctrl-C: in place on a terminal, appending in a pipe. */
async function watch(session: Session, interval: string, run: () => Promise<number | void>): Promise<number> {
  const intervalMs = durationFlagMs("--watch", interval);
  if (intervalMs < 100) throw usageFailure(`--watch=${interval} is too short`, "use an interval of at least 100ms");
  const end = session.io.interruption();
  for (;;) {
    if (session.io.stdoutIsTty) session.io.stdout("\u001b[H\u001b[2J");
    const code = await run();
    // A cluster without a leader is worth watching.
    if (typeof code === "number" && code !== exitCodes.ok && code !== exitCodes.unreachable) return code;
    await session.io.sleep(intervalMs, end);
    if (end.aborted) return exitCodes.interrupted;
  }
}

/**
 * Makes commander format usage errors like all other errors, print help to standard output, and throw instead of
 * exiting.
 */
function configureErrors(command: Command, io: Io, name: string): void {
  command.exitOverride();
  command.configureOutput({
    writeOut: (text) => io.stdout(text),
    writeErr: (text) => io.stderr(text),
    outputError: (text) => {
      const [first, ...rest] = text.trimEnd().split("\n");
      const suggestion = /^\(Did you mean (.*)\?\)$/.exec(rest.join(" "))?.[1];
      const colors = colorsFor(undefined, io.stderrIsTty, io.env);
      const message = first
        .replace(/^error: /, "")
        .replace(/'([^']*)'/g, '"$1"')
        .replace(/\.$/, "");
      io.stderr(
        failureText(
          new Failure(exitCodes.usage, message, {
            hint: `${suggestion ? `did you mean ${suggestion}?   ·   ` : ""}${name} --help`,
          }),
          colors,
        ),
      );
    },
  });
}

/**
 * Rewrites alternative spellings into those that the parser knows. For example, Corvo 0.3 accepts `--confirm=true` for
 * `--confirm`.
 */
function normalizeArguments(specs: readonly AnyCommand[], argv: readonly string[]): string[] {
  if (argv[0] === "--version") return ["version", ...argv.slice(1)];
  if (argv[0] === "help" && argv.length > 2) return [...argv.slice(1), "--help"];
  if (argv[0] === "context" && argv[1] === "-") return ["context", "use", ...argv.slice(1)];
  const end = argv.indexOf("--");
  return stripNoun(specs, argv).flatMap((arg, i) => {
    if (end >= 0 && i > end) return [arg];
    if (arg === "-w" || arg === "--watch") return ["--watch=2s"];
    const bool = /^(--output-json|--confirm|--disabled)=(true|false)$/.exec(arg);
    if (!bool) return [arg];
    return bool[2] === "true" ? [bool[1]] : [];
  });
}

/**
 * Removes an optional noun, so that `corvo job retry` means `corvo retry`, and `corvo queue list` means `corvo queues`.
 */
function stripNoun(specs: readonly AnyCommand[], argv: readonly string[]): readonly string[] {
  const [noun, verb] = argv;
  const heading = noun === "job" || noun === "jobs" ? "Jobs" : noun === "queue" ? "Queues" : undefined;
  if (heading === undefined || verb === undefined) return argv;
  if (heading === "Queues" && verb === "list") return ["queues", ...argv.slice(2)];
  const known = specs.some((spec) => spec.heading === heading && [spec.name, ...(spec.aliases ?? [])].includes(verb));
  return known ? argv.slice(1) : argv;
}

/** Puts a command's description above its usage and options, and its examples below them. */
function describe(command: Command, io: Io, help: Pick<CommandSpec, "summary" | "notes" | "examples">): void {
  const { summary, notes = [], examples } = help;
  const paragraphs = [`${summary[0].toUpperCase()}${summary.slice(1)}.`, ...notes];
  command.addHelpText("before", `${wrapParagraphs(paragraphs.join("\n\n"), helpWidth(io))}\n`);
  command.addHelpText("after", `\nExamples:\n${examples.map((line) => `  ${line}`).join("\n")}`);
}

/** The text to the left of a summary, shortened so that the summary fits into 80 columns. */
function subcommandTerm(specs: readonly AnyCommand[], name: string): string {
  const spec = specs.find((each) => each.name === name);
  if (!spec) return `${name} [command]`;
  const usage = isGroup(spec)
    ? spec.subcommands.map((sub) => sub.name).join("|")
    : spec.usage?.replace("[options] ", "");
  const forms = [usage, isGroup(spec) ? undefined : (spec.args ?? (spec.raw ? "[flags]" : ""))].filter(
    (form) => form !== undefined,
  );
  const fitting = forms.find((form) => name.length + 1 + form.length <= termMax);
  if (fitting !== undefined) return `${name} ${fitting}`.trim();
  const term = `${name} ${forms[0]}`;
  return `${term.slice(0, term.slice(0, termMax).search(/[ |][^ |]*$/))}${isGroup(spec) ? "|" : " "}…`;
}

/** Returns the width of the help. It follows the terminal from 60 to 120 columns, and is always 100 in a pipe. */
function helpWidth(io: Io): number {
  return io.stdoutIsTty ? Math.max(60, Math.min(120, io.columns)) : 100;
}
