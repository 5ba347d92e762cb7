import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import type { Json } from "./values.js";

/** One test of what a client may rely on, for every SDK and protocol. */
export interface Case {
  /** `jobs/unique: a duplicate names the holder`. */
  name: string;
  /** Values for `$name` in its steps. */
  given: Record<string, Json>;
  /** Its position in `each`, and the length of that list. */
  row: number;
  rows: number;
  /**
   * `slow`: it waits for about a minute, so only a proof plays it. `streams`: it cannot pass over HTTP/1.1. `sdk`: it is
   * about what an SDK does with an option, so the drivers of single protocols leave it out.
   */
  tags: readonly string[];
  steps: readonly Step[];
}

/** One call with what it must answer, or something that the runner does itself. */
export interface Step {
  verb: string;
  /** Anything but an object reaches the verb as `{ value }`, once `$name` has been replaced. */
  args: Json;
  /** Name for its result in later steps. */
  as?: string;
  /** What the result contains. */
  gives?: Json;
  /** The reason with which it is refused, the field, and what the message matches. */
  fails?: { reason: string; field?: string; message?: string };
  /** Repeats the call until the result is as expected. */
  eventually: boolean;
  /** How long an event or a repeated call may take, for cases about a stall that would end by itself. */
  withinMs?: number;
}

interface Written {
  name: string;
  each?: Record<string, Json>[];
  tags?: string[];
  steps: Record<string, Json>[];
}

const folder = fileURLToPath(new URL("cases", import.meta.url));
const words = new Set(["as", "gives", "fails", "eventually", "withinMs"]);

/** All cases, in the order of their files. A case with `each` is one case per row. */
export function readCases(): Case[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".yaml"))
    .sort()
    .flatMap((name) => casesOf(name.slice(0, -5), parse(readFileSync(`${folder}/${name}`, "utf8")) as Written[]));
}

export function hasStep({ steps }: Case, verb: string): boolean {
  return steps.some((step) => step.verb === verb);
}

export function needsCluster(one: Case): boolean {
  return hasStep(one, "killLeader") || hasStep(one, "follower");
}

/** Whether a case starts processes or addresses of its own (see `deployment.ts`), or is slow. */
export function isAboutDeployment(one: Case): boolean {
  return one.tags.includes("slow") || ["proxy", "process", "serveAt"].some((verb) => hasStep(one, verb));
}

export function casesOf(file: string, written: readonly Written[]): Case[] {
  return written.flatMap(({ name, each = [{}], tags = [], steps }) =>
    each.map((given, row) => ({
      name: `${file}: ${name.replace(/\{(\w+)\}/g, (_, key: string) => shown(given[key]))}`,
      given,
      row,
      rows: each.length,
      tags,
      steps: steps.map((step) => readStep(`${file}: ${name}`, step)),
    })),
  );
}

function readStep(where: string, step: Record<string, Json>): Step {
  const [verb, ...more] = Object.keys(step).filter((key) => !words.has(key));
  if (verb === undefined || more.length > 0) throw new Error(`${where}: a step has one verb: ${JSON.stringify(step)}`);
  const fails = step.fails as string | Step["fails"];
  return {
    verb,
    args: step[verb] ?? {},
    as: step.as as string | undefined,
    gives: step.gives,
    fails: typeof fails === "string" ? { reason: fails } : fails,
    eventually: step.eventually === true,
    withinMs: step.withinMs as number | undefined,
  };
}

function shown(value: Json | undefined): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}
