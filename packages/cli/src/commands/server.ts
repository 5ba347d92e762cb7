// The command `corvo server`. The server declares its own flags, so this file parses them and prints their help itself.

import { closest } from "@corvo/sdk/where";
import type { ServerFlag } from "@corvo/server";
import type { CommandSpec } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { wrapWords } from "../text/format.js";

/** The values of the flags on the command line, by the flags' names. */
type Given = Record<string, string>;
type Row = [flag: string, description: string];

/** This command checks only the names of the flags. The server validates their values. */
export const server: CommandSpec = {
  name: "server",
  summary: "run a server in the foreground",
  offline: true,
  raw: true,
  examples: [
    "corvo server",
    "corvo server --bind 127.0.0.1:8080 --data-dir /var/lib/corvo",
    "CORVO_BIND=:9090 corvo server --config corvo.yaml",
  ],
  async run(session, args) {
    const { serverFlags, runServer } = await session.io.load.server();
    if (args.includes("--help") || args.includes("-h")) return printHelp(session, serverFlags);
    const level = session.flags.logLevel;
    return await runServer(readFlags(serverFlags, level === undefined ? args : ["--log-level", level, ...args]));
  },
};

/**
 * Parses flags written as `--name value` or `--name=value`. A boolean without a value is true, and the last value wins.
 */
export function readFlags(flags: readonly ServerFlag[], args: readonly string[]): Given {
  const given: Given = {};
  const names = [...flags.map((each) => each.name), "config"];
  for (let i = 0; i < args.length; i++) {
    const match = /^--([^=]+)(?:=(.*))?$/s.exec(args[i]);
    if (!match)
      throw usageFailure(
        `unexpected argument "${args[i]}"`,
        "corvo server accepts only flags; see corvo server --help",
      );
    const [, name, inline] = match;
    const flag = flags.find((each) => each.name === name);
    if (!names.includes(name)) {
      const suggestion = closest(name, names);
      throw usageFailure(
        `unknown flag --${name}`,
        `${suggestion ? `did you mean --${suggestion}?   ·   ` : ""}corvo server --help`,
      );
    }
    const next = args[i + 1];
    if (inline !== undefined) given[name] = inline;
    else if (flag?.kind === "bool") given[name] = next === "true" || next === "false" ? args[++i] : "true";
    // Without quotes, an empty variable disappears, and the next flag would become the password or the directory.
    else if (next === undefined || names.some((each) => next.split("=")[0] === `--${each}`))
      throw usageFailure(
        `--${name} needs a value`,
        flag?.default ? `for example --${name} ${flag.default}` : undefined,
      );
    else given[name] = args[++i];
  }
  return given;
}

function printHelp(session: Session, flags: readonly ServerFlag[]): void {
  const width = session.io.stdoutIsTty ? Math.max(60, Math.min(120, session.io.columns)) : 100;
  const config: Row = [
    "--config <file>",
    "Path to a YAML file with settings, whose keys are the names of these flags. (env: CORVO_CONFIG)",
  ];
  const row = (flag: ServerFlag): Row => [
    `--${flag.name}${flag.kind === "bool" ? "" : ` <${flag.kind}>`}`,
    `${flag.description}${flag.default === "" ? "" : ` (default: ${flag.default})`}${flag.ignored ? ` Ignored, because ${flag.ignored}.` : ""}`,
  ];
  const rows = [config, ...flags.filter((flag) => !flag.ignored && !flag.hidden).map(row)];
  const ignored = flags.filter((flag) => flag.ignored).map(row);
  const left = Math.max(...[...rows, ...ignored].map(([name]) => name.length)) + 4;
  const print = ([name, description]: Row): void =>
    session.line(`  ${name.padEnd(left - 2)}${wrapWords(description, width - left).join(`\n${" ".repeat(left)}`)}`);
  session.line(
    `Examples:\n${server.examples.map((line) => `  ${line}\n`).join("")}\nUsage: corvo server [flags]\n\nRun a server in the foreground.\n\nFlags:`,
  );
  rows.forEach(print);
  session.line(
    "\nEach flag can also be set in the environment: CORVO_ and its name in capitals, for example CORVO_DATA_DIR.",
  );
  if (ignored.length > 0) session.line("\nAccepted, but without effect in this version:");
  ignored.forEach(print);
}
