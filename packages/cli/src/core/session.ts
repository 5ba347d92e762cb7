// A Session is what a command receives when it runs: the common flags, the API client, and methods for printing and
// prompting that respect those flags. This file also prints the error of a command that has failed.

import { NotUtf8 } from "@corvo/protocol/saved-text";
import pc from "picocolors";
import { escapeControls } from "../text/controls.js";
import { age } from "../text/format.js";
import { indentJson, unescapeHtmlCharacters } from "../text/json.js";
import { yamlOf } from "../text/yaml.js";
import { type ApiResponse, Client } from "./client.js";
import { durationFlagMs } from "./command.js";
import type { Context } from "./contexts.js";
import { exitCodes, Failure, usageFailure } from "./failure.js";
import type { Io } from "./io.js";
import type { SeenJob } from "./seen-job.js";
import { Tokens } from "./sign-ins.js";

/** The flags that every command accepts. A flag that the user did not pass is undefined. */
export interface CommonFlags {
  output?: string;
  outputJson?: boolean;
  server?: string;
  apiKey?: string;
  caCert?: string;
  clientCert?: string;
  clientKey?: string;
  timeout?: string;
  quiet?: boolean;
  yes?: boolean;
  verbose?: boolean;
  logLevel?: string;
  color?: string;
  context?: string;
  namespace?: string;
  dryRun?: boolean;
  fields?: string;
  headers?: boolean;
  watch?: string;
}

const outputs = ["table", "wide", "json", "ndjson", "yaml", "csv", "name"] as const;
export type Output = (typeof outputs)[number];
export type Colors = ReturnType<typeof pc.createColors>;

/** The state of one command invocation: its common flags, its API client and its output methods. */
export class Session {
  /** The jobs that the JSON on standard input has shown, by their IDs. */
  readonly seenJobs = new Map<string, SeenJob>();
  readonly output: Output;
  /** True if `--output-json` was passed, which prints the response as indented JSON. */
  readonly outputJson: boolean;
  readonly quiet: boolean;
  readonly yes: boolean;
  /** True if the server should only validate changes, without applying them. */
  readonly dryRun: boolean;
  /** The fields that the user selected with `--fields`. */
  readonly fields: readonly string[] | undefined;
  readonly noHeaders: boolean;
  /** Colors for standard output. */
  readonly colors: Colors;
  /** Colors for standard error. */
  readonly errorColors: Colors;
  private hasWarnedOfStale = false;
  private readonly warnings = new Set<string>();
  private opened: Client | undefined;

  constructor(
    readonly io: Io,
    /** The common flags, unparsed. */
    readonly flags: CommonFlags,
    /** The selected context, if any. */
    readonly context?: Context,
  ) {
    const output = flags.output ?? io.env.CORVO_OUTPUT ?? "table";
    this.output = outputs.find((known) => known === (output === "ids" ? "name" : output)) ?? unknownOutput(output);
    this.dryRun = flags.dryRun === true;
    this.fields = fieldPaths(flags.fields);
    this.noHeaders = flags.headers === false;
    this.outputJson = flags.outputJson === true && flags.output === undefined;
    this.quiet = flags.quiet === true;
    this.yes = flags.yes === true;
    if (!["auto", "always", "never"].includes(flags.color ?? "auto"))
      throw usageFailure(`--color "${flags.color}" is not valid`, "use auto, always or never");
    this.colors = colorsFor(flags.color, io.stdoutIsTty, io.env);
    this.errorColors = colorsFor(flags.color, io.stderrIsTty, io.env);
  }

  get client(): Client {
    if (this.opened) return this.opened;
    const timeout = this.flags.timeout ?? this.io.env.CORVO_TIMEOUT ?? "30s";
    const timeoutMs = durationFlagMs("--timeout", timeout);
    if (timeoutMs < 1) throw usageFailure(`--timeout "${timeout}" must be at least 1ms`, "for example --timeout 30s");
    const given = this.flags.server || this.io.env.CORVO_SERVER;
    const tokens = new Tokens(this.io);
    this.opened = new Client({
      servers: given ? given.split(",") : (this.context?.servers ?? ["http://localhost:8080"]),
      apiKey: (this.flags.apiKey || this.io.env.CORVO_API_KEY || this.context?.apiKey || "").trim(),
      token: (server) => tokens.of(server),
      namespace: this.flags.namespace || this.io.env.CORVO_NAMESPACE || this.context?.namespace || "",
      tls: {
        ca: this.flags.caCert || this.io.env.CORVO_CA_CERT,
        cert: this.flags.clientCert || this.io.env.CORVO_CLIENT_CERT,
        key: this.flags.clientKey || this.io.env.CORVO_CLIENT_KEY,
      },
      validateOnly: this.dryRun,
      timeoutMs,
      onWarning: (warning) => this.warnOnce(warning),
      onStale: (server) => this.warnStale(server),
      log:
        this.flags.verbose || this.flags.logLevel === "debug"
          ? (line) => this.io.stderr(`${this.errorColors.dim(line)}\n`)
          : undefined,
    });
    return this.opened;
  }

  private warnOnce(warning: string): void {
    if (!this.warnings.has(warning)) this.note(`warning: ${warning}`);
    this.warnings.add(warning);
  }

  /** Warns that a response may be stale. It warns only once, and even with -q. */
  private warnStale(server: string): void {
    const warning = `stale read: ${server} cannot reach a leader, so its response may be out of date`;
    if (!this.hasWarnedOfStale) this.io.stderr(`${this.errorColors.yellow("warning:")} ${warning}\n`);
    this.hasWarnedOfStale = true;
  }

  close(): void {
    this.opened?.close();
  }

  /** Prints a line to standard output. It escapes control characters, except in a pipe with a format for programs. */
  line(text: string): void {
    const isForPeople = this.output === "table" || this.output === "wide" || this.io.stdoutIsTty;
    this.io.stdout(`${isForPeople ? escapeControls(text) : text}\n`);
  }

  /** Prints each text on its own line. */
  lines(texts: readonly string[]): void {
    for (const text of texts) this.line(text);
  }

  /** Prints a confirmation to standard output, unless -q was passed. */
  success(text: string): void {
    if (!this.quiet) this.line(text);
  }

  /** Prints a note to standard error, unless -q was passed. */
  note(text: string): void {
    if (!this.quiet) this.io.stderr(`${escapeControls(text)}\n`);
  }

  hint(text: string): void {
    this.note(`${this.errorColors.cyan("hint:")}  ${text}`);
  }

  /** The server's response, byte for byte. */
  raw(response: ApiResponse): void {
    this.io.stdout(response.bytes);
    if (response.bytes.length > 0 && response.bytes.at(-1) !== 0x0a) this.io.stdout("\n");
  }

  /** Prints JSON text indented by two spaces, with colors on a terminal. */
  indented(text: string): void {
    const c = this.colors;
    this.line(
      indentJson(
        unescapeHtmlCharacters(text),
        c.isColorSupported ? { key: c.cyan, string: c.green, other: c.yellow } : undefined,
      ),
    );
  }

  /**
   * Prints an object if a JSON or YAML format is selected. Returns false if the caller must print it in another format.
   */
  object(value: string | object): boolean {
    const json = typeof value === "string" ? value.trim().replace(/\n\s*/g, " ") : JSON.stringify(value);
    if (this.output === "json" || this.output === "ndjson") this.line(json);
    else if (this.output === "yaml") this.io.stdout(yamlOf(json));
    else if (this.outputJson) this.line(indentJson(json));
    else return false;
    return true;
  }

  /**
   * Prints one object of a stream, as a line of JSON or a YAML list item. Returns false if another format is selected.
   */
  item(json: string): boolean {
    if (this.output === "json" || this.output === "ndjson") this.line(json.trim().replace(/\n\s*/g, " "));
    else if (this.output === "yaml") this.io.stdout(yamlOf(`[${json}]`));
    else return false;
    return true;
  }

  /**
   * Reports a change in the selected format: as the raw response, as `name`, or as `text`. In a dry run, it reports
   * `forecast` instead.
   */
  printChange(response: ApiResponse, name: string, text: string, forecast = "would succeed"): void {
    if (this.output === "json" || this.output === "ndjson") this.raw(response);
    else if (this.output === "yaml") this.io.stdout(yamlOf(response.text));
    else if (this.dryRun) this.success(`${name ? `${name}: ` : ""}${forecast}; nothing was changed (dry run)`);
    // A text that is only the name is data, such as a new key, so --quiet must not hide it.
    else if (this.output === "name" || text === name) this.line(name);
    else this.success(text);
  }

  /** A time in a table: an age on a terminal, RFC 3339 in a pipe. */
  time(time: string | undefined): string {
    if (!time) return "-";
    return this.io.stdoutIsTty ? age(time, this.io.nowMs()) : time;
  }

  /** True if the command can prompt the user. */
  get canAsk(): boolean {
    return this.io.stdinIsTty && this.io.stderrIsTty && !this.yes && !this.io.env.CORVO_NO_PROMPT;
  }

  /**
   * Asks the user to confirm an irreversible change. Without a terminal, it requires --yes. Set `inScripts` if the
   * command line already names exactly what is affected: scripts then need --yes only in a production context.
   */
  async confirm(question: string, { inScripts = false, preview = "--dry-run" } = {}): Promise<boolean> {
    if (this.yes || this.dryRun) return true;
    const { context } = this;
    const production = context?.production ? `production: ${context.name}` : "";
    if (!this.canAsk) {
      if (inScripts && !production) return true;
      const where = production ? ` (${production})` : "";
      throw usageFailure(
        `${question}${where} This needs confirmation, but prompts are not available`,
        `pass --yes to confirm, or preview the change with ${preview}`,
      );
    }
    const place = production ? `${this.errorColors.red(`[${production}]`)} ` : "";
    if (/^y(es)?$/i.test((await this.io.ask(`${place}${escapeControls(question)} [y/N] `)).trim())) return true;
    this.note("nothing was changed");
    return false;
  }
}

function unknownOutput(output: string): never {
  throw usageFailure(`--output "${output}" is not valid`, `use one of: ${outputs.join(", ")}`);
}

/**
 * Decides whether to use colors. The flag has the highest precedence, followed by FORCE_COLOR and CLICOLOR_FORCE,
 * NO_COLOR, and whether the stream is a terminal.
 */
export function colorsFor(flag: string | undefined, isTty: boolean, env: Io["env"]): Colors {
  const forced = [env.FORCE_COLOR, env.CLICOLOR_FORCE].some(
    (value) => value !== undefined && value !== "" && value !== "0",
  );
  const wanted =
    flag === "always" || flag === "never"
      ? flag === "always"
      : forced || (!env.NO_COLOR && isTty && env.TERM !== "dumb");
  return pc.createColors(wanted);
}

/** Prints a failure on stderr and returns its exit code. */
export function printFailure(io: Io, error: unknown, flags: CommonFlags): number {
  const colors = colorsFor(flags.color, io.stderrIsTty, io.env);
  // The server's code is in another bundle, so only the name identifies this error.
  if (error instanceof Error && error.name === "OtherVersion")
    return printFailure(io, new Failure(exitCodes.wrongState, error.message, error as { hint?: string }), flags);
  if (error instanceof NotUtf8) return printFailure(io, usageFailure(error.message), flags);
  if (!(error instanceof Failure)) {
    io.stderr(`${colors.red("error:")} ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
    io.stderr(`${colors.cyan("hint:")}  this is a bug in corvo; please report it with the lines above\n`);
    return exitCodes.failed;
  }
  io.stderr(failureText(error, colors));
  return error.exitCode;
}

export function failureText(failure: Failure, colors: Colors): string {
  const lines = [`${colors.red("error:")} ${failure.message}`, ...failure.detail];
  if (failure.hint) lines.push(`${colors.cyan("hint:")}  ${failure.hint}`);
  return lines.map((line) => `${escapeControls(line)}\n`).join("");
}

/** Splits the value of `--fields`, such as `id,state,tags.tenant`. */
function fieldPaths(text: string | undefined): readonly string[] | undefined {
  if (text === undefined) return undefined;
  const paths = text
    .split(",")
    .map((path) => path.trim())
    .filter((path) => path !== "");
  if (paths.length === 0)
    throw usageFailure("--fields must name at least one field", "for example --fields id,state,tags.tenant");
  return paths;
}
