import type { Surroundings } from "../../packages/cli/test/support/run-cli.js";
import type { Values, World } from "../rest/row.js";
import type { Shape } from "../rest/shape.js";

/** One CLI command, with the invocations that test it. */
export interface CliRow {
  /** The command's synopsis, such as `budget set <scope> <target>`. */
  command: string;
  cases: readonly CliCase[];
}

export interface CliCase {
  /** Arguments of `corvo`. ` | corvo ` pipes the output into another command. `given` fills `{names}`. */
  line: string;
  given?(world: World): Promise<Values>;
  around?: Surroundings;
  /** Exit code. Default: 0. */
  code?: number;
  /** Standard output: the exact text, or a pattern. */
  out?: string | RegExp;
  err?: RegExp;
  /** Expected shape of the JSON on standard output. */
  json?: Shape;
  ours?: string;
}

/** A line that prints exactly `out`. */
export const done = (line: string, given: CliCase["given"], out: string): CliCase => ({ line, given, out: `${out}\n` });
