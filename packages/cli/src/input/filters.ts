// The job filter flags shared by `corvo search`, `corvo list` and `corvo bulk`, and their conversion to the API's
// filter. Filters are validated strictly, because an ignored condition would make a bulk action affect too many jobs.

import { methods } from "@corvo/gen/corvo/cli.js";
import { closest, WhereError, whereFilter } from "@corvo/sdk/where";
import { type FlagSpec, type Flags, flagValue, flagValues } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { objectFields, type RawJson } from "../text/json.js";
import { type Field, type FieldOverride, RequestFlags } from "./request-flags.js";
import { jobStates, parseChoice, parseTag, priorities, timeOrAgeFlag } from "./values.js";

const fields: readonly Field[] = methods.previewBulk.fields.find((field) => field.name === "filter")!.fields;
const fieldNames = fields.map(({ name }) => name);

const holdKinds = fields.find(({ name }) => name === "hold_kind")!.words!;
const waitKinds = fields.find(({ name }) => name === "waiting_for")!.words!;

const timeOverrides = fields
  .filter(({ kind }) => kind === "time")
  .map(({ name, help }): [string, FieldOverride] => [
    name,
    {
      help: name.endsWith("_after")
        ? [...help, "For example, pass 2026-05-01, 2026-05-01T09:30:00Z, or 2h for two hours ago."]
        : help,
      parse: (given, session, label) => timeOrAgeFlag(label, given, session.io.nowMs()),
    },
  ]);

const conditionFlags = new RequestFlags(fields, {
  omit: ["tags"],
  overrides: {
    ...Object.fromEntries(timeOverrides),
    state: {
      flag: "state <names>",
      description: `matches jobs in any of these states, separated by commas: ${jobStates.join(", ")}`,
      repeated: false,
      parse: (given) => given.split(",").map((state) => parseChoice("--state", state, jobStates)),
    },
    hold_kind: {
      flag: "hold-kind <kinds>",
      description: `matches jobs whose first hold has one of these kinds, separated by commas: ${holdKinds.join(", ")}`,
      repeated: false,
      parse: (given, _session, label) => given.split(",").map((kind) => parseChoice(label, kind, holdKinds)),
    },
    waiting_step: {
      flag: "waiting-step <step>",
      description: "matches jobs that are waiting at the step with this name or pattern (see corvo job waiting-steps)",
    },
    waiting_for: {
      flag: "waiting-for <kinds>",
      description: `matches jobs that are waiting for any of these, separated by commas: ${waitKinds.join(", ")}`,
      repeated: false,
      parse: (given, _session, label) => given.split(",").map((kind) => parseChoice(label, kind, waitKinds)),
    },
    priority: {
      flag: "priority <name>",
      description: "matches jobs with this priority: critical, high, normal, low, or 3 to 9",
    },
    payload_jq: {
      flag: "payload-jq <expression>",
      description: "matches jobs whose payload meets this jq expression, for example '.user.id == 42'",
    },
    agent: {
      description:
        "matches only jobs that run an AI agent loop, which were enqueued with an agent limit such as --agent-max-iterations",
    },
    payload_contains: { description: "matches jobs whose payload contains this text, ignoring case" },
    group: "group <name>",
    sequence: "sequence <key>",
    limit_name: "limit-name <name>",
    error_group: {
      flag: "error-group <id>",
      description: "matches jobs whose last error is in this group (see corvo error list)",
    },
    error_message: {
      flag: "error-message <text>",
      description: "matches jobs whose last error has exactly this message (see corvo error messages)",
    },
  },
});

export const filterFlags: readonly FlagSpec[] = [
  {
    flags: "--where <conditions>",
    description: "filter expression, for example 'state:dead tag.tenant:acme age>1d' (see corvo help filters)",
  },
  { flags: "--tag <key=value>", description: "matches jobs with this tag (can be repeated)", repeated: true },
  ...conditionFlags.specs,
];

/** Builds the API's filter from the flags. Rejects values that the server would ignore. */
export async function readFilter(session: Session, flags: Flags): Promise<Record<string, unknown>> {
  const conditions = await conditionFlags.read(session, flags);
  const tags = flagValues(flags, "tag").map(parseTag);
  if (tags.length > 0) conditions.tags = Object.fromEntries(tags);
  const where = flagValue(flags, "where");
  const more = where === undefined ? {} : parseWhere(where, session.io.nowMs());
  const twice = Object.keys(more).find((name) => conditions[name] !== undefined);
  if (twice !== undefined) throw usageFailure(`--where and a flag both filter by ${twice}; use only one of them`);
  return { ...conditions, ...more };
}

function parseWhere(where: string, nowMs: number): Record<string, unknown> {
  try {
    return whereFilter(where, nowMs);
  } catch (cause) {
    if (cause instanceof WhereError) throw usageFailure(`--where: ${cause.message}`, cause.hint || undefined);
    throw cause;
  }
}

/**
 * Checks a filter that was given as JSON. It rejects an unknown field with a suggestion, which the server would not
 * make. It also rejects unknown states and priorities, which would match nothing.
 */
export function checkFilter(filter: RawJson): void {
  for (const [name, value] of objectFields(filter.text) ?? []) {
    if (!fieldNames.includes(name)) {
      const suggestion = closest(name, fieldNames);
      throw usageFailure(
        `--filter has an unknown field "${name}"`,
        suggestion ? `did you mean "${suggestion}"?` : `valid fields: ${fieldNames.join(", ")}`,
      );
    }
    if (name === "priority") parseChoice("priority", String(JSON.parse(value)), priorities);
    if (name === "state")
      for (const state of [JSON.parse(value)].flat()) parseChoice("state", String(state), jobStates);
  }
}
