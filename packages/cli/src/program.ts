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
  leaves,
  taughtName,
} from "./core/command.js";
import { chosenContext } from "./core/contexts.js";
import { exitCodes, Failure, usageFailure } from "./core/failure.js";
import type { Io } from "./core/io.js";
import { type CommonFlags, colorsFor, failureText, printFailure, Session } from "./core/session.js";
import { helpTopics } from "./help-topics.js";
import { rejectEmptyValues } from "./input/empty-values.js";
import { overview, suggestCommand, suggestVerb } from "./overview.js";
import { usageMistake } from "./text/foreign-errors.js";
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
/** Flags can also be named after their fields in the REST API, as in Corvo 0.3. The help uses the SDKs' names. */
const flagAliases = new Map([
  ["--max-retries", "--max-attempts"],
  ["--retry-backoff", "--backoff"],
  ["--retry-base-delay", "--backoff-base"],
  ["--retry-max-delay", "--backoff-max"],
]);
/** The width of the first column in a list of commands. */
const termMax = 36;
/** The number of examples in the help of a noun. */
const groupExamplesMax = 10;
const watchFlag = [
  "-w, --watch[=interval]",
  "refresh the output until you press Ctrl-C (default interval: 2s)",
] as const;

/** Runs one command line, given without the program's name, and returns its exit code. It never exits the process. */
export async function run(specs: readonly AnyCommand[], argv: readonly string[], io: Io): Promise<number> {
  const code = await runOnce(specs, normalizeArguments(argv), io);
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
    else if (argv[0] === "help" || argv.length === 0) await printCommandHelp(program, argv[1] ?? "help");
    // With --help, commander would print the overview for an unknown command.
    else if (/^\w/.test(argv[0]) && !findCommand(program, argv[0])) program.error(`unknown command '${argv[0]}'`);
    else await program.parseAsync(argv, { from: "user" });
    return code;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    throw error;
  }
}

const findCommand = (program: Command, name: string) => program.commands.find((each) => each.name() === name);

/** Implements `corvo help COMMAND`. An unknown command is an error. */
async function printCommandHelp(program: Command, name: string): Promise<unknown> {
  if (name === "help" || name.startsWith("-")) return program.outputHelp();
  // Commands such as `server` parse their own flags, so only they can describe them.
  if (findCommand(program, name)) return program.parseAsync([name, "--help"], { from: "user" });
  const topic = closest(name, Object.keys(helpTopics));
  program.error(
    `unknown command '${name}'${
      topic
        ? `
(Did you mean corvo help ${topic}?)`
        : ""
    }`,
  );
}

/**
 * Builds the parser. Only the commands that `argv` names are complete, because declaring the flags of all commands takes 5 ms.
 */
function buildProgram(
  specs: readonly AnyCommand[],
  argv: readonly string[],
  io: Io,
  setCode: (code: number) => void,
): Command {
  const program = new Command("corvo");
  program
    .enablePositionalOptions()
    .helpCommand(true)
    .configureHelp({ formatHelp: () => overview(specs, helpWidth(io)) });
  configureErrors(program, io, "corvo", (word) => suggestCommand(specs, word));
  for (const [flags, description] of [...outputFlags, ...connectionFlags, ...styleFlags])
    program.addOption(new Option(flags, description).hideHelp());
  program.addOption(new Option("--log-level <level>").hideHelp());
  for (const group of specs.filter(isGroup))
    program.addCommand(argv.includes(group.name) ? buildGroup(group, argv, program, io, setCode) : commandStub(group));
  for (const { path, spec } of leaves(specs))
    for (const word of path.length === 1 ? path : [spec.shortName, spec.legacyName])
      if (word !== undefined && argv.includes(word))
        program.addCommand(buildCommand(spec, taughtName({ path, spec }), program, io, setCode).name(word));
  return program;
}

function commandStub(spec: AnyCommand): Command {
  return new Command(spec.name).summary(spec.summary);
}

function buildGroup(
  group: CommandGroup,
  argv: readonly string[],
  program: Command,
  io: Io,
  setCode: (code: number) => void,
): Command {
  const command = commandStub(group).usage("<command>");
  configureErrors(command, io, `corvo ${group.name}`, (word) => suggestVerb(group, word));
  command.helpCommand(false);
  command.configureHelp({
    helpWidth: helpWidth(io),
    subcommandTerm: (sub) => subcommandTerm(group.subcommands.find(({ name }) => name === sub.name())!),
  });
  const short = group.subcommands.flatMap(({ shortName }) => (shortName ? `corvo ${shortName}` : []));
  describe(command, io, {
    summary: group.summary,
    notes: short.length > 0 ? [`The most common commands have a short name: ${short.join(", ")}.`] : [],
    examples: group.subcommands.slice(0, groupExamplesMax).map((spec) => spec.examples[0]),
  });
  for (const spec of group.subcommands) {
    const named = [spec.name, ...(spec.aliases ?? [])].some((name) => argv.includes(name));
    const name = taughtName({ path: [group.name, spec.name], spec });
    const sub = named ? buildCommand(spec, name, program, io, setCode) : commandStub(spec);
    command.addCommand(sub.aliases([...(spec.aliases ?? [])]).helpGroup(`${spec.heading ?? "Commands"}:`));
  }
  return command;
}

/** Builds a command. Its help and errors call it by `taught`, whichever of its names the user has typed. */
function buildCommand(
  spec: CommandSpec,
  taught: string,
  program: Command,
  io: Io,
  setCode: (code: number) => void,
): Command {
  const command = commandStub(spec);
  configureErrors(command, io, `corvo ${taught}`);
  command.configureHelp({ helpWidth: helpWidth(io), commandUsage: () => `corvo ${taught} ${command.usage()}` });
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
 * exiting. `suggest` returns the hint for an unknown subcommand.
 */
function configureErrors(command: Command, io: Io, name: string, suggest?: (word: string) => string | undefined): void {
  command.exitOverride();
  command.configureOutput({
    writeOut: (text) => io.stdout(text),
    writeErr: (text) => io.stderr(text),
    outputError: (text) => {
      const { message, unknown, similar } = usageMistake(text);
      const suggestion = (unknown && suggest?.(unknown)) || (similar && `did you mean ${similar}?`);
      const colors = colorsFor(undefined, io.stderrIsTty, io.env);
      io.stderr(
        failureText(
          new Failure(exitCodes.usage, message, {
            hint: `${suggestion ? `${suggestion}   ·   ` : ""}${name} --help`,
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
function normalizeArguments(argv: readonly string[]): string[] {
  if (argv[0] === "--version") return ["version", ...argv.slice(1)];
  if (argv[0] === "help" && argv.length > 2) return [...argv.slice(1), "--help"];
  if (argv[0] === "context" && argv[1] === "-") return ["context", "use", ...argv.slice(1)];
  const end = argv.indexOf("--");
  return argv.flatMap((arg, i) => {
    if (end >= 0 && i > end) return [arg];
    if (arg === "-w" || arg === "--watch") return ["--watch=2s"];
    const [flag] = arg.split("=");
    if (flagAliases.has(flag)) return [flagAliases.get(flag) + arg.slice(flag.length)];
    const bool = /^(--output-json|--confirm|--disabled)=(true|false)$/.exec(arg);
    if (!bool) return [arg];
    return bool[2] === "true" ? [bool[1]] : [];
  });
}

/** Puts a command's description above its usage and options, and its examples below them. */
function describe(command: Command, io: Io, help: Pick<CommandSpec, "summary" | "notes" | "examples">): void {
  const { summary, notes = [], examples } = help;
  const paragraphs = [`${summary[0].toUpperCase()}${summary.slice(1)}.`, ...notes];
  command.addHelpText("before", `${wrapParagraphs(paragraphs.join("\n\n"), helpWidth(io))}\n`);
  command.addHelpText("after", `\nExamples:\n${examples.map((line) => `  ${line}`).join("\n")}`);
}

/** The text to the left of a summary, shortened so that the summary fits into 80 columns. */
function subcommandTerm({ name, usage, args = "" }: CommandSpec): string {
  const forms = usage === undefined ? [args] : [usage.replace("[options] ", ""), args];
  const fitting = forms.find((form) => name.length + 1 + form.length <= termMax);
  if (fitting !== undefined) return `${name} ${fitting}`.trim();
  const term = `${name} ${forms[0]}`;
  return `${term.slice(0, term.slice(0, termMax).lastIndexOf(" "))} …`;
}

/** Returns the width of the help. It follows the terminal from 60 to 120 columns, and is always 100 in a pipe. */
function helpWidth(io: Io): number {
  return io.stdoutIsTty ? Math.max(60, Math.min(120, io.columns)) : 100;
}
