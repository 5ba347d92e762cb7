// Counts the jobs that match a filter, grouped by state, queue, tag or another field.

import { create, toBinary } from "@bufbuild/protobuf";
import { jobStateNames } from "@corvo/engine";
import { CountJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { causeSql, errorMessageSql } from "./error-columns.js";
import type { JobFilter, Plan } from "./filter.js";
import type { Condition } from "./jq.js";
import { priorityName } from "./priorities.js";
import { waitingValues } from "./waiting.js";

/** A field to count by. */
export interface CountedField {
  /** The field's name, as in CountJobsRequest. */
  name: string;
  /** Only values that start with this text are counted. */
  prefix: string;
}

export interface CountQuery {
  filter: JobFilter;
  by: readonly CountedField[];
  /** The most values to return for each field. */
  limit: number;
}

/** Further values of a field are not counted, only those that were found first. */
const valuesMax = 10_000;
/** Longer values are not counted, because a truncated value would not be found by a search. */
const valueCharsMax = 1024;

/** Returns the SQL that selects a field. Values inside JSON are returned as JSON, because numbers can be long. */
function columnsOf(name: string, level: number): { sql: string; values: string[] } {
  const simple = {
    state: "j.state",
    queue: "j.queue",
    priority: "j.priority",
    error_group: causeSql(level),
    error_message: errorMessageSql,
    worker_id: "j.worker",
    group: "j.flow ->> '$.group'",
    sequence: "j.flow ->> '$.sequence.key'",
    hold_kind: "j.hold_kind",
    waiting_step: "j.awaited",
    waiting_for: "j.awaited",
  };
  if (Object.hasOwn(simple, name)) return { sql: simple[name as keyof typeof simple], values: [] };
  // SQLite ends a key at NUL, and would return the value of another one.
  if (name.includes("\0")) return { sql: "NULL", values: [] };
  const at = name.indexOf(".");
  const key = name.slice(at + 1);
  const nested = `$${key
    .split(".")
    .map((part) => `.${JSON.stringify(part)}`)
    .join("")}`;
  if (name.startsWith("payload.")) return { sql: "j.payload -> ?", values: [nested] };
  // If there is no tag with this exact key, its dots separate nested fields.
  return { sql: "coalesce(j.tags -> ?, j.tags -> ?)", values: [`$.${JSON.stringify(key)}`, nested] };
}

/** Returns a value as text, or undefined if the job has none or it is not a scalar. */
function textOf(name: string, value: unknown, queues: ReadonlyMap<number, string>): string | undefined {
  if (value === null) return undefined;
  if (name === "state") return jobStateNames[value as number];
  if (name === "queue") return queues.get(value as number);
  if (name === "priority") return priorityName(value as number);
  const text = String(value);
  if (!name.includes(".")) return text;
  if (text === "null" || text.startsWith("{") || text.startsWith("[")) return undefined;
  return text.startsWith('"') ? (JSON.parse(text) as string) : text;
}

/** Counts jobs by the values of some fields. */
export class Counts {
  private total = 0;
  private readonly found: Map<string, number>[];

  constructor(
    private readonly query: CountQuery,
    private readonly queues: ReadonlyMap<number, string>,
    private readonly level: number,
  ) {
    this.found = query.by.map(() => new Map());
  }

  /** The SQL columns that `add` expects, with their bound values. */
  get columns(): Condition {
    const columns = this.query.by.map(({ name }) => columnsOf(name, this.level));
    return {
      sql: ["1", ...columns.map(({ sql }) => sql)].join(", "),
      values: columns.flatMap(({ values }) => values),
    };
  }

  /** Whether `columns` needs the payload. */
  get readsPayloads(): boolean {
    return this.query.by.some(({ name }) => name.startsWith("payload."));
  }

  /** Takes the counts from the queues' stored totals if those are enough, and reports whether they were. */
  takeKnown({ scope }: Plan): boolean {
    const { by } = this.query;
    if (scope === undefined || by.some(({ name }) => name !== "state" && name !== "queue")) return false;
    for (const { serial, counts } of scope.queues)
      for (const state of scope.states)
        if (counts[state] > 0)
          this.add([1, ...by.map(({ name }) => (name === "state" ? state : serial))], counts[state]);
    return true;
  }

  /** Counts a row that was selected with `columns`. */
  add(row: readonly unknown[], jobs = 1): void {
    this.total += jobs;
    for (const [i, { name, prefix }] of this.query.by.entries()) {
      const values = name.startsWith("waiting_")
        ? waitingValues(name, row[i + 1] as string | null)
        : [textOf(name, row[i + 1], this.queues)];
      const counts = this.found[i];
      for (const value of values) {
        if (value === undefined || value.length > valueCharsMax || !value.startsWith(prefix)) continue;
        const known = counts.get(value);
        if (known !== undefined || counts.size < valuesMax) counts.set(value, (known ?? 0) + jobs);
      }
    }
  }

  /** Returns an encoded CountJobsResponse. */
  response(facts: { logIndex: bigint; atLeast?: boolean; skippedEncoded?: boolean }): Uint8Array {
    const counts = this.query.by.flatMap(({ name }, i) =>
      [...this.found[i]]
        .sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1))
        .slice(0, this.query.limit)
        .map(([value, count]) => ({ by: name, value, count: BigInt(count) })),
    );
    const response = { total: BigInt(this.total), counts, ...facts };
    return toBinary(CountJobsResponseSchema, create(CountJobsResponseSchema, response));
  }
}
