// Walks through the rows that a plan selects, in the order of a search, and tests their payloads.

import type { Cursor } from "./cursor.js";
import type { Plan, Source } from "./filter.js";
import type { Condition } from "./jq.js";
import { DamagedPayload, type Payload, type PayloadLocation, type PayloadReader, payloadColumns } from "./payloads.js";
import type { Db } from "./schema.js";

/** A row that meets all conditions that do not concern its payload. */
export interface Candidate extends PayloadLocation {
  queue: number;
  state: number;
  /** The value by which the search sorts. */
  key: number;
}

export interface ScanOptions {
  /** The SQL expression to sort by. The default order is newest first. */
  sort?: string;
  order?: "ASC" | "DESC";
  /** The scan starts after this position. */
  after?: Cursor["after"];
  /** The caller needs at most this many matches. */
  limit?: number;
  /** SQL columns to compute for each match. They may use `j.payload`. */
  columns?: Condition;
}

/** One row of a scan. */
export interface Visited {
  job: Candidate;
  /** It is undefined if the job's payload does not match. Otherwise it has the values of `ScanOptions.columns`. */
  match: unknown[] | undefined;
  /** Returns the job's payload, whose bytes are valid until the scan continues. */
  payload(): Payload;
}

/** Runs scans within the caller's transaction. */
export class Scanner {
  constructor(
    private readonly db: Db,
    private readonly payloads: PayloadReader,
  ) {}

  /**
   * Yields every candidate, also those that do not match, so that the caller knows how far it got when its time is up.
   * Throws DamagedPayload if the test or the columns need a payload that is damaged.
   */
  *scan(plan: Plan, options: ScanOptions = {}): Generator<Visited> {
    const { conditions } = plan.test;
    const { columns, limit } = options;
    const candidates = this.candidates(plan, conditions.length === 0 ? options : { ...options, limit: undefined });
    if (conditions.length === 0 && columns === undefined) {
      for (const [job, payload] of this.payloads.each(candidates, limit)) yield { job, match: [], payload };
      return;
    }
    // Each condition can take long for a large payload. SQLite would move a separate `in_time()` before all of them.
    // A condition must stand after WHEN, because after THEN, SQLite evaluates both sides of AND.
    const timed = conditions.map(({ sql }) => `CASE WHEN NOT in_time() THEN 0 WHEN ${sql} THEN 1 END`);
    const where = ["in_time()", ...timed].join(" AND ");
    const from = "(SELECT *, CAST(@payload AS TEXT) AS payload FROM jobs WHERE seq = @seq) j";
    const test = this.db.prepare(`SELECT ${columns?.sql ?? "1"} FROM ${from} WHERE ${where}`).raw();
    const values = [...(columns?.values ?? []), ...conditions.flatMap((condition) => condition.values)];
    for (const [job, read] of this.payloads.each(candidates)) {
      const payload = read();
      if (payload === "damaged") throw DamagedPayload.of(job);
      const match = payload === "gone" ? undefined : test.get(values, { payload, seq: job.seq });
      yield { job, match: match as unknown[] | undefined, payload: () => payload };
    }
  }

  /** Merges the sorted rows of the plan's sources. */
  private *candidates(plan: Plan, options: ScanOptions): Generator<Candidate> {
    const sign = options.order === "ASC" ? 1 : -1;
    const isBefore = (a: Candidate, b: Candidate): boolean => sign * (a.key - b.key || a.seq - b.seq) < 0;
    const opened: Iterator<Candidate>[] = [];
    try {
      for (const source of plan.sources) opened.push(this.rowsOf(source, plan.rest, options));
      const heads = opened.map((rows) => rows.next().value as Candidate | undefined);
      for (;;) {
        let first = -1;
        for (const [at, head] of heads.entries())
          if (head !== undefined && (first === -1 || isBefore(head, heads[first]!))) first = at;
        if (first === -1) return;
        yield heads[first]!;
        heads[first] = opened[first].next().value;
      }
    } finally {
      for (const rows of opened) rows.return?.();
    }
  }

  private rowsOf(source: Source, rest: readonly Condition[], options: ScanOptions): Iterator<Candidate> {
    const { sort = "j.seq", order = "DESC", after, limit = -1 } = options;
    const beyond = order === "ASC" ? ">" : "<";
    const conditions = [...rest];
    if (after !== undefined)
      conditions.unshift(
        sort === "j.seq"
          ? { sql: `${source.seq} ${beyond} CAST(? AS INTEGER)`, values: [after.seq] }
          : { sql: `(${sort}, j.seq) ${beyond} (?, ?)`, values: [after.key, after.seq] },
      );
    const by = sort === "j.seq" ? `${source.seq} ${order}` : `${sort} ${order}, j.seq ${order}`;
    const what = `${payloadColumns}, j.queue, j.state, ${sort} AS key`;
    const [sql, values] = select(what, source, conditions, ` ORDER BY ${by} LIMIT ?`);
    return this.db.prepare(sql).iterate(...values, limit) as Iterator<Candidate>;
  }
}

/** Builds a SELECT in which cheap conditions come first, and the time limit is checked for every row. */
export function select(
  what: string,
  source: Source,
  rest: readonly Condition[],
  tail = "",
): [sql: string, values: Condition["values"]] {
  const where = [source.condition.sql, "in_time()", ...rest.map((one) => `(${one.sql})`)].join(" AND ");
  return [
    `SELECT ${what} FROM ${source.from} WHERE ${where}${tail}`,
    [...source.condition.values, ...rest.flatMap((one) => one.values)],
  ];
}
