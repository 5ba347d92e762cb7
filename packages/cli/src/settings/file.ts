// Reads a file of settings, which is YAML or JSON, and reports all of its mistakes with their lines.

import { closest } from "@corvo/sdk/where";
import { type Document, isNode, isPair, LineCounter, parseDocument, visit, type YAMLError } from "yaml";
import type { z } from "zod";
import { exitCodes, Failure } from "../core/failure.js";
import type { Io } from "../core/io.js";
import { readText } from "../input/json-input.js";
import { isJson } from "../text/json.js";
import type { Entry, Kind } from "./kind.js";
import { kinds } from "./kinds.js";
import { fileSchema } from "./schema.js";
import { exactNumber, normalized } from "./values.js";

export interface Wanted {
  entry: Entry;
  /** The file and line of the entry, such as `corvo.yaml:12`. */
  place: string;
}

export interface Section {
  kind: Kind;
  wanted: readonly Wanted[];
}

/** Returns the sections that the file has. The path `-` means standard input. */
export async function readSettings(io: Io, path: string): Promise<Section[]> {
  const lineCounter = new LineCounter();
  const text = await readText(io, "settings", path === "-" ? path : `@${path}`);
  const document = parseDocument(text, { lineCounter, merge: true, prettyErrors: false });
  const placeAt = (offset: number): string => `${path}:${lineCounter.linePos(offset).line}`;
  const placeOf = (keys: readonly PropertyKey[]): string => {
    const node = document.getIn(keys, true);
    if (isNode(node) && node.range) return placeAt(node.range[0]);
    return keys.length > 0 ? placeOf(keys.slice(0, -1)) : path;
  };

  const syntaxErrors = [...document.errors, ...document.warnings];
  reject([...new Set(syntaxErrors.map((error) => `${placeAt(error.pos[0])}: ${explained(error, text)}`))]);
  keepNumbersOfUsers(document);
  const content = contentOf(document, path);
  const issues = fileSchema.safeParse(content).error?.issues ?? [];
  reject(issues.flatMap((issue) => mistakesOf(issue).map(({ keys, text }) => `${placeOf(keys)}: ${text}`)));

  const sections = kinds.flatMap((kind) => {
    const entries = content[kind.section];
    const wanted = entries?.map((entry, i) => ({ entry: normalized(kind, entry), place: placeOf([kind.section, i]) }));
    return wanted ? [{ kind, wanted }] : [];
  });
  reject(sections.flatMap(repetitions));
  return sections;
}

function explained({ code, message, pos }: YAMLError, text: string): string {
  if (code === "MULTIPLE_DOCS") return "the file has a second YAML document. Remove this --- and join their sections";
  if (!/[*@]/.test(text.charAt(pos[0]))) return message;
  return 'a value that starts with * or @ needs quotes in YAML, as in cron: "*/5 * * * *"';
}

function contentOf(document: Document, path: string): Partial<Record<string, Entry[]>> {
  try {
    return document.toJS();
  } catch (cause) {
    throw invalidSettings([`${path}: ${(cause as Error).message}`]); // An alias has no anchor.
  }
}

export function invalidSettings(mistakes: readonly string[], exitCode: number = exitCodes.usage): Failure {
  const detail = mistakes.map((mistake) => `  ${mistake}`);
  return new Failure(exitCode, "the settings cannot be applied, and nothing was changed", { detail });
}

function reject(mistakes: readonly string[]): void {
  if (mistakes.length > 0) throw invalidSettings(mistakes);
}

/** A handler gets the numbers of a payload or a tag as the file spells them. */
function keepNumbersOfUsers(document: Document): void {
  const isUsers = (node: unknown): boolean => isPair(node) && /^(payload|checkpoint|tags)$/.test(String(node.key));
  visit(document, {
    Scalar(key, node, ancestors) {
      const { value, source = "" } = node;
      const isUsersNumber = typeof value === "number" && key !== "key" && ancestors.some(isUsers);
      if (isUsersNumber && isJson(source)) node.value = exactNumber(value, source);
    },
  });
}

function mistakesOf(issue: z.core.$ZodIssue): { keys: PropertyKey[]; text: string }[] {
  const { path } = issue;
  const name = path.filter((key) => typeof key === "string").join(".") || "the file";
  if (issue.code !== "unrecognized_keys") return [{ keys: path, text: `${name}: ${issue.message}` }];
  return issue.keys.map((key) => {
    const known = namesAt(path);
    const similar = closest(key, known);
    const remedy = similar ? `did you mean "${similar}"?` : `use ${known.join(", ")}`;
    return { keys: [...path, key], text: `${name} has no field "${key}": ${remedy}` };
  });
}

/** Returns the names of the fields that the object at a path may have. */
function namesAt([section, ...keys]: readonly PropertyKey[]): string[] {
  let fields = kinds.find((kind) => kind.section === section)?.fields;
  if (fields === undefined) return kinds.map((kind) => kind.section);
  for (const key of keys) fields = fields.find(({ name }) => name === key)?.fields ?? fields;
  return fields.map(({ name }) => name);
}

function repetitions({ kind, wanted }: Section): string[] {
  const byName = Map.groupBy(wanted, ({ entry }) => kind.nameOf(entry));
  return [...byName].flatMap(([name, [first, ...others]]) =>
    others.map(({ place }) => `${place}: ${kind.noun} ${name} is also at ${first.place}`),
  );
}
