// Reads the matching rows of one source in the order of a search. A large source is read block by block, which lets it skip the
// blocks that cannot match, and report its progress even while it finds nothing.

import { blockJobs, blockOf } from "./blocks.js";
import { type Position, sortExpression } from "./cursor.js";
import type { Plan } from "./filter.js";
import type { Condition } from "./jq.js";
import { type PayloadLocation, payloadColumns } from "./payloads.js";
import type { Db } from "./schema.js";
import type { Source } from "./sources.js";

/** A row that meets all conditions that do not concern its payload. */
export interface Candidate extends PayloadLocation, Position {
  queue: number;
  state: number;
  holdKind: string | null;
  /** If true, this is not a job. It only says that the source has no more rows up to and including this position. */
  isProgress?: boolean;
}

export interface ReadOptions {
  /** The column to sort by. The default order is newest first. */
  sort?: string;
  order?: "ASC" | "DESC";
  /** The scan starts after this position. */
  after?: Position;
  /** The caller needs at most this many matches. */
  limit?: number;
}

/** A sort without a limit keeps this many rows in memory at a time. */
const sortedAtOnce = 5000;

const noJob = { created: 0, segment: 0, position: 0, reference: null, queue: 0, state: 0, holdKind: null };
const progress = (key: number, seq: number): Candidate => ({ ...noJob, key, seq, isProgress: true });

export class SourceReader {
  private readonly sort: string;
  private readonly order: "ASC" | "DESC";
  /** This is 1 for an ascending order, and -1 for a descending one. */
  private readonly sign: number;

  constructor(
    private readonly db: Db,
    private readonly plan: Plan,
    private readonly source: Source,
    private readonly options: ReadOptions,
  ) {
    this.sort = options.sort ?? "seq";
    this.order = options.order ?? "DESC";
    this.sign = this.order === "ASC" ? 1 : -1;
  }

  *rows(): Generator<Candidate> {
    const { source, sign } = this;
    const { limit } = this.options;
    let { after } = this.options;
    let { low, high } = this.plan.range;
    if (this.sort === "seq") {
      if (after !== undefined && sign > 0) low = Math.max(low, Math.floor(after.seq) + 1);
      if (after !== undefined && sign < 0) high = Math.min(high, Math.ceil(after.seq) - 1);
      yield* source.seek === undefined ? this.prepare(limit)(low, high) : this.bySequence(low, high);
    } else if (!source.sortsByBlock) yield* this.prepare(limit, after)(low, high);
    else
      do after = yield* this.byKey(limit ?? sortedAtOnce, after);
      while (after !== undefined && limit === undefined);
  }

  /** Lets the source's index and the summaries take turns in skipping ahead, and reads the blocks on which they agree. */
  private *bySequence(low: number, high: number): Generator<Candidate> {
    const { db, source, sign, order } = this;
    const from = sign > 0 ? ">=" : "<=";
    const { sql, values } = source.seek!(sign > 0 ? "min" : "max", `${from} ?`);
    const nextRow = db.prepare(sql).pluck();
    const nextBlock =
      source.summarizedState && this.blocks("first", `first ${from} ? ORDER BY first ${order} LIMIT 1`).pluck();
    let read: ReturnType<typeof this.prepare> | undefined;
    let hasFound = false;
    for (let seq: number | null = sign > 0 ? low : high; ;) {
      if (!hasFound) seq = nextRow.get(values, seq) as number | null;
      if (seq === null || seq < low || seq > high) return;
      const first: number | undefined = nextBlock
        ? (nextBlock.get(this.plan.blocks.values, blockOf(seq)) as number | undefined)
        : blockOf(seq);
      if (first === undefined) return;
      const last: number = first + blockJobs - 1;
      read ??= this.prepare(this.options.limit);
      hasFound = false;
      for (const row of read(Math.max(low, first), Math.min(high, last))) {
        hasFound = true;
        yield row;
      }
      const end: number = sign > 0 ? last : first;
      yield progress(end, end);
      seq = end + sign;
    }
  }

  /**
   * Reads the blocks in the order of the earliest position that each can contain, and yields a row once no unread block can
   * precede it. Returns the last row if it has reached the limit.
   */
  private *byKey(limit: number, after: Position | undefined): Generator<Candidate, Position | undefined> {
    const { sign } = this;
    const { low, high } = this.plan.range;
    const read = this.prepare(limit, after);
    let waiting: Candidate[] = [];
    let left = limit;
    for (const block of this.sortedBlocks(after)) {
      while (waiting.length > 0 && this.compare(waiting[0], block) < 0) {
        const row = waiting.shift()!;
        yield row;
        if (--left === 0) return row;
      }
      // A search that stopped among the blocks around its cursor would have to read them again, and might never get past them.
      if (block.isUntouched) yield progress(block.key, block.seq - sign);
      const first = blockOf(block.seq);
      const rows = [...read(Math.max(low, first), Math.min(high, first + blockJobs - 1), waiting[left - 1])];
      if (rows.length > 0) waiting = waiting.concat(rows).sort(this.compare).slice(0, left);
    }
    yield* waiting;
    return waiting.length === left ? waiting.at(-1) : undefined;
  }

  /** Returns the earliest position after the cursor that each block can contain. An untouched block lies wholly after it. */
  private sortedBlocks(after: Position | undefined): (Position & { isUntouched: boolean })[] {
    const { sort, sign, plan } = this;
    const ends = [`${sort}_min, first`, `${sort}_max, first + ${blockJobs - 1}`];
    const rows = this.blocks((sign > 0 ? ends : ends.reverse()).join(), "first BETWEEN ? AND ?")
      .raw()
      .all(plan.blocks.values, blockOf(plan.range.low), plan.range.high) as number[][];
    const blocks = rows.flatMap(([key, seq, endKey, endSeq]) => {
      if (after === undefined || this.compare({ key, seq: seq - sign }, after) > 0)
        return { key, seq, isUntouched: true };
      if (this.compare({ key: endKey, seq: endSeq }, after) <= 0) return [];
      return { key: sign * (endSeq - after.seq) > 0 ? after.key : after.key + sign, seq, isUntouched: false };
    });
    return blocks.sort(this.compare);
  }

  private readonly compare = (a: Position, b: Position): number => this.sign * (a.key - b.key || a.seq - b.seq);

  /** Prepares a query of the source's blocks that can have matches. */
  private blocks(what: string, where: string) {
    const { source, plan } = this;
    return this.db.prepare(
      `SELECT ${what} FROM blocks WHERE state = ${source.summarizedState} AND ${plan.blocks.sql} AND ${where}`,
    );
  }

  /** Returns a function that reads the rows in a range of sequences. `after` and `before` apply only to a sort by another column. */
  private prepare(limit = -1, after?: Position) {
    const { source, sort, order, sign } = this;
    const key = sortExpression(sort);
    const [later, earlier] = sign > 0 ? [">", "<"] : ["<", ">"];
    const between = `(${key}, j.seq) ${later} (@afterKey, @afterSeq) AND (${key}, j.seq) ${earlier} (@key, @seq)`;
    const tail =
      sort === "seq" ? `ORDER BY ${source.seq} ${order}` : `AND ${between} ORDER BY ${key} ${order}, j.seq ${order}`;
    const what = `${payloadColumns}, j.queue, j.state, j.hold_kind AS holdKind, ${key} AS key`;
    const { sql, values } = select(what, source, this.plan.rest);
    const statement = this.db.prepare(`${sql} ${tail} LIMIT ${limit}`);
    const { key: afterKey, seq: afterSeq } = after ?? { key: -sign * Infinity, seq: 0 };
    return (low: number, high: number, before: Position = { key: sign * Infinity, seq: 0 }) =>
      statement.iterate(values, {
        low,
        high,
        afterKey,
        afterSeq,
        key: before.key,
        seq: before.seq,
      }) as Iterable<Candidate>;
  }
}

/** Builds a SELECT of the sequences from `@low` to `@high`, which checks the time limit for every row that it visits. */
export function select(what: string, source: Source, rest: readonly Condition[]): Condition {
  const inRange = `${source.seq} BETWEEN CAST(@low AS INTEGER) AND CAST(@high AS INTEGER)`;
  const where = [source.condition.sql, inRange, "in_time()", ...source.checks, ...rest.map((one) => `(${one.sql})`)];
  return {
    sql: `SELECT ${what} FROM ${source.from} WHERE ${where.join(" AND ")}`,
    values: [...source.condition.values, ...rest.flatMap((one) => one.values)],
  };
}
