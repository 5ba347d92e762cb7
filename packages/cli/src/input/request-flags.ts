// Turns the fields of an API request into flags, and the values of those flags back into a request. The fields and
// their comments come from the protos, through the generated table, so a new field becomes a flag without a change here.

import { durationFlagMs, type FlagSpec, type Flags } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { shortDuration } from "../text/format.js";
import { readJson, readJsonObject } from "./json-input.js";
import { camelCase, integerFlag, parseChoice, timeFlag } from "./values.js";

/** A field of a request, as the generated table describes it. */
export interface Field {
  /** The field's name in REST. A field of a nested message has a name like `agent.max_iterations`. */
  name: string;
  /** The form in which users type the value. */
  kind: "text" | "bool" | "integer" | "number" | "milliseconds" | "seconds" | "duration" | "time" | "json" | "object";
  repeated?: boolean;
  /** True if the server distinguishes an empty or false value from a missing one. */
  optional?: boolean;
  required?: boolean;
  min?: number;
  max?: number;
  /** The allowed values, if there is a fixed list. */
  words?: readonly string[];
  /** The sentences of the field's comment, in which `{name}` refers to another field. */
  help: readonly string[];
  /** The fields of a nested message. */
  fields?: readonly Field[];
}

/** Changes how one field appears on the command line. */
export interface FieldOverride extends Partial<Field> {
  /** The flag's name without dashes, optionally followed by a placeholder, for example `depends-on <job>`. */
  flag?: string;
  description?: string;
  /** Replaces the default, which the function `mayBeEmpty` gives. */
  mayBeEmpty?: boolean;
  /** Replaces the parser for the field's kind. */
  parse?(given: string, session: Session, label: string): unknown;
}

export interface FlagOptions {
  /** The fields that get no flag. */
  omit?: readonly string[];
  /** Changes to single fields, by name. A string is short for `{ flag }`. */
  overrides?: Readonly<Record<string, string | FieldOverride>>;
  /** The nested messages that get a flag for each of their fields instead of one for JSON, with the flags' prefix. */
  inline?: Readonly<Record<string, string>>;
}

type FlagField = Field & FieldOverride & { flag: string };

export class RequestFlags {
  private readonly fields: readonly FlagField[];

  constructor(fields: readonly Field[], { omit = [], overrides = {}, inline = {} }: FlagOptions = {}) {
    const flagField = (field: Field, name: string, prefix = ""): FlagField => {
      const override = overrides[name];
      const flag = prefix + field.name.replace(/_ms$/, "").replaceAll("_", "-");
      return { ...field, name, flag, ...(typeof override === "string" ? { flag: override } : override) };
    };
    this.fields = fields
      .flatMap((field) =>
        field.name in inline
          ? field.fields!.map((inner) => flagField(inner, `${field.name}.${inner.name}`, inline[field.name]))
          : flagField(field, field.name),
      )
      .filter(({ name }) => !omit.includes(name));
  }

  /** The declarations of the flags, for the parser and the help. */
  get specs(): FlagSpec[] {
    return this.fields.map((field) => ({
      flags: `--${field.flag}${field.flag.includes(" ") ? "" : placeholder(field)}`,
      description: field.description ?? this.describe(field),
      repeated: field.repeated,
      mayBeEmpty: mayBeEmpty(field),
    }));
  }

  /** Parses the flags that the user passed, and returns them as the fields of a request. */
  async read(session: Session, flags: Flags): Promise<Record<string, unknown>> {
    const request: Record<string, unknown> = {};
    for (const field of this.fields) {
      const label = labelOf(field);
      const given = flags[camelCase(label.slice(2))];
      if (given === undefined && field.required) throw usageFailure(`${label} is required`);
      const value = typeof given === "boolean" ? given : await parseField(session, field, label, given);
      if (value === undefined) continue;
      const [outer, inner] = field.name.split(".");
      request[outer] = inner === undefined ? value : { ...(request[outer] as object), [inner]: value };
    }
    return request;
  }

  /** Words a field's comment like the other flags. Sentences about fields that have no flag are left out. */
  private describe({ help, kind, repeated, required, words }: FlagField): string {
    const flagFor = (name: string) => this.fields.find((field) => field.name === name);
    const sentences = help
      .filter((sentence, i) => i === 0 || [...sentence.matchAll(/\{(\w+)\}/g)].every(([, name]) => flagFor(name)))
      .map((sentence) => sentence.replace(/\{(\w+)\}/g, (_, name) => (flagFor(name) ? labelOf(flagFor(name)!) : name)));
    const isDefault = (sentence: string) => /^The default is [^,]+\.$/.test(sentence);
    const remarks = [
      words && !words.every((word) => /^\d$/.test(word) || help.join().includes(word)) && `one of: ${words.join(", ")}`,
      (kind === "json" || kind === "object") && "accepts @file",
      repeated && "can be repeated",
      required && "required",
      sentences.find(isDefault)?.replace(/^The default is (.*)\.$/, "default: $1"),
    ].filter(Boolean);
    const text = sentences.filter((sentence) => !isDefault(sentence)).join(" ");
    return `${text[0].toLowerCase()}${text.slice(1, -1)}${remarks.length > 0 ? ` (${remarks.join("; ")})` : ""}`;
  }
}

/** A text may be empty if the server distinguishes that from a missing value, or if it is only a remark for people. */
export function mayBeEmpty(field: Field & FieldOverride): boolean {
  const isRemark = /^(note|error|backtrace|(hold_)?reason)$/.test(field.name);
  return field.mayBeEmpty ?? (field.kind === "text" && (field.optional || isRemark));
}

const labelOf = ({ flag }: FlagField): string => `--${flag.split(" ")[0]}`;

function placeholder({ flag, name, kind, optional }: FlagField): string {
  if (kind === "bool") return optional ? " <true|false>" : "";
  if (kind === "text") return ` <${/(?:^|_)(id|key|url|queue|name|state|mode|prefix)s?$/.exec(name)?.[1] ?? "text"}>`;
  if (kind === "json" || kind === "object") return " <json>";
  if (kind === "integer" || kind === "number" || flag.endsWith("seconds")) return /usd$/.test(name) ? " <usd>" : " <n>";
  return kind === "time" ? " <time>" : " <duration>";
}

/** Parses what the user typed for a field. `label` names the flag or argument in errors. */
export async function parseField(
  session: Session,
  field: Field & FieldOverride,
  label: string,
  given: string | readonly string[] | undefined,
): Promise<unknown> {
  if (given === undefined) return undefined;
  if (typeof given !== "string") {
    const values: unknown[] = [];
    for (const one of given) values.push(await parseField(session, { ...field, optional: true }, label, one));
    return values.length > 0 ? values : undefined;
  }
  if (given === "" && !field.optional && ["text", "duration", "time"].includes(field.kind)) return undefined;
  if (field.parse) return await field.parse(given, session, label);
  const { min = 0, max = Number.MAX_SAFE_INTEGER } = field;
  switch (field.kind) {
    case "text":
      return field.words ? parseChoice(label, given, field.words) : given;
    case "bool":
      return parseChoice(label, given, ["true", "false"]) === "true";
    case "integer":
      return integerFlag(label, given, min, max);
    case "number":
      if (/^(\d+(\.\d*)?|\.\d+)$/.test(given)) return Number(given);
      throw usageFailure(`${label} "${given}" must be a number, 0 or more`, `for example ${label} 2.50`);
    case "milliseconds":
    case "seconds": {
      const unitMs = field.kind === "seconds" ? 1000 : 1;
      if (unitMs === 1000 && /^-?\d+$/.test(given)) return integerFlag(label, given, min, max);
      const value = Math.ceil(durationFlagMs(label, given) / unitMs);
      if (value >= min && value <= max) return value;
      const limit = (value < min ? min : max) * unitMs;
      const text = limit >= 3_600_000 ? `${limit / 3_600_000}h` : shortDuration(limit);
      throw usageFailure(`${label} "${given}" must be at ${value < min ? "least" : "most"} ${text}`);
    }
    case "duration":
      durationFlagMs(label, given);
      return given;
    case "time":
      return timeFlag(label, given);
    case "json":
      return await readJson(session.io, label, given);
    case "object":
      return await readJsonObject(session.io, label, given);
  }
}
