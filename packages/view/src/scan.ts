// Walks through the rows that a plan selects, in the order of a search, and tests their payloads.

import { isEncoded } from "@corvo/protocol";
import type { Plan } from "./filter.js";
import type { Condition } from "./jq.js";
import type { Payload, PayloadReader } from "./payloads.js";
import type { Db } from "./schema.js";
import { type Candidate, type ReadOptions, SourceReader } from "./source-reader.js";

export interface ScanOptions extends ReadOptions {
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
    /** Is called for a job that counts as not matching, because the scan needs its payload and cannot read it. */
    private readonly onDamaged: (job: Candidate) => void,
    /** Is called for a job whose payload the scan needs, but cannot read because it is encoded. */
    private readonly onEncoded: () => void,
  ) {}

  /**
   * Yields every candidate, also those that do not match, so that the caller knows how far it got when its time is up.
   */
  *scan(plan: Plan, options: ScanOptions = {}): Generator<Visited> {
    const { conditions } = plan.test;
    const { columns, limit } = options;
    const candidates = this.candidates(plan, conditions.length === 0 ? options : { ...options, limit: undefined });
    if (conditions.length === 0 && columns === undefined) {
      for (const [job, payload] of this.payloads.each(candidates, limit))
        yield { job, match: job.isProgress ? undefined : [], payload };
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
      const payload = job.isProgress ? "gone" : read();
      if (payload === "damaged") this.onDamaged(job);
      const isHidden = typeof payload !== "string" && isEncoded(payload);
      const isSkipped = isHidden && conditions.length > 0 && !plan.test.searchesTags;
      if (isHidden) this.onEncoded();
      const row = { payload: isHidden ? "{}" : payload, seq: job.seq };
      const match = typeof payload === "string" || isSkipped ? undefined : test.get(values, row);
      yield { job, match: match as unknown[] | undefined, payload: () => payload };
    }
  }

  /** Merges the sorted rows of the plan's sources. */
  private *candidates(plan: Plan, options: ScanOptions): Generator<Candidate> {
    const sign = options.order === "ASC" ? 1 : -1;
    // One source's progress must not pass another source's job at the same position.
    const isBefore = (a: Candidate, b: Candidate): boolean =>
      (sign * (a.key - b.key || a.seq - b.seq) || (b.isProgress ? -1 : 1)) < 0;
    const opened: Iterator<Candidate>[] = [];
    try {
      for (const source of plan.sources) opened.push(new SourceReader(this.db, plan, source, options).rows());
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
}
