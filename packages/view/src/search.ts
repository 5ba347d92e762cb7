// Runs searches, counts and selections against the database, on a reading thread.

import { create, toBinary } from "@bufbuild/protobuf";
import { SearchFulltextResponseSchema, SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { engineLevel, formatJobId } from "@corvo/protocol";
import { compareGroup } from "./compare.js";
import { type CountQuery, Counts } from "./count.js";
import { orderOf, readCursor, writeCursor } from "./cursor.js";
import { addErrorFunctions } from "./error-columns.js";
import {
  type ExampleQuery,
  type Examples,
  findExamples,
  listStoredErrors,
  type StoredErrorGroup,
} from "./error-groups.js";
import { type JobFilter, type PayloadTest, type Plan, planFilter } from "./filter.js";
import { allWordsTest, anywhereTest } from "./fulltext.js";
import { addNumberFunction, type Condition } from "./jq.js";
import { addTextFunctions } from "./json-text.js";
import { type PayloadReader, textOf } from "./payloads.js";
import { runTimesOf } from "./run-times.js";
import { Scanner, type ScanOptions, type Visited } from "./scan.js";
import { type Db, fact } from "./schema.js";
import { damagedJobsMax, type SelectedRow, type Selection, selectedColumns, selectionOf } from "./selection.js";
import { type Candidate, select } from "./source-reader.js";
import type { QueueFacts } from "./sources.js";
import { type SummaryRow, summaryColumns, summaryOf } from "./summary.js";
import { addTagFunction } from "./tags.js";

/** A request for one page of search results. */
export interface PageQuery {
  filter: JobFilter;
  sort: string;
  order: string;
  limit: number;
  cursor: string;
  /** Whether the search may stop early and return a cursor, instead of throwing TooSlow. */
  allowPartial?: boolean;
}

/** Thrown when a query exceeds its time limit. */
export class TooSlow extends Error {}

/**
 * The most payload bytes in one page, although a page has at least one job. 1,000 jobs can have 256 MB, and the main
 * thread encodes a page in one step while others wait.
 */
const pageBytesMax = 1024 * 1024;
/**
 * Counting stops after this many rows or milliseconds, because a fast response is more important than an exact number.
 */
const countedMax = 100_000;
const countMs = 15;
/** A count without payloads always visits this many rows, so that a small total is exact on a busy machine too. */
const countedMin = 1000;
/** A count that reads payloads gets more time, because it may have to wait for the main thread. */
const payloadCountMs = 100;
/** A scan that can be continued stops after this time, so that it responds within a second and other queries get a turn. */
const partMs = 500;

/** Executes searches on one file, one at a time. For every row, the query checks its time limit. */
export class Searcher {
  /** The engine level when the running query was asked, which decides the IDs of error groups in its result. */
  level = engineLevel;
  private readonly scanner: Scanner;
  private untilMs = 0;
  /** The jobs whose payloads the running query could not read. */
  private readonly damaged = new Set<string>();
  private untimedRows = 0;
  private names = new Map<number, string>();
  /** Whether the running query has needed a payload that is encoded. */
  private skippedEncoded = false;

  constructor(
    private readonly db: Db,
    private readonly payloads: PayloadReader,
    private readonly nowMs: () => number,
    /** Returns true if the query must stop as if its time were up. */
    private readonly isCancelled = (): boolean => false,
  ) {
    const onDamaged = ({ created, seq }: Visited["job"]): void => {
      if (this.damaged.size < damagedJobsMax) this.damaged.add(formatJobId(created, seq));
    };
    this.scanner = new Scanner(db, payloads, onDamaged, () => (this.skippedEncoded = true));
    db.function("in_time", { deterministic: false, directOnly: true }, () => {
      if (this.untimedRows-- <= 0) this.checkTime();
      return 1;
    });
    addTextFunctions(db);
    addNumberFunction(db);
    addTagFunction(db);
    addErrorFunctions(db);
  }

  /** Returns one page as a SearchJobsResponse. */
  page(query: PageQuery, deadlineMs: number): Uint8Array {
    const startMs = this.nowMs();
    return this.reading(deadlineMs, (index) => {
      const limit = query.limit >= 1 && query.limit <= 1000 ? query.limit : 50;
      const { sort, order } = orderOf(query);
      const { after, offset } = readCursor(query);
      const plan = this.plan(query.filter, this.loadQueues());
      const page = this.newPage(limit, offset);
      const options = { sort, order, after, limit: offset + limit + 1 };
      // A cursor cannot say how many of the jobs before an offset are left.
      const end = this.walk(plan, options, page.add, () => query.allowPartial === true && page.hasStarted());
      // Counting also reads the jobs of other pages.
      const damagedJobIds = [...this.damaged];
      const isPaged = query.cursor !== "";
      const isCounted = !(end?.isEarly || (query.allowPartial && plan.test.conditions.length > 0 && isPaged));
      const total =
        plan.known !== undefined || (end === undefined && !isPaged)
          ? { count: plan.known ?? page.jobs.length, atLeast: false }
          : this.total(isCounted ? plan : undefined, page.jobs.length + (end?.isEarly === false ? 1 : 0));
      return toBinary(
        SearchJobsResponseSchema,
        create(SearchJobsResponseSchema, {
          jobs: page.jobs,
          damagedJobIds,
          skippedEncoded: this.skippedEncoded,
          total: BigInt(total.count),
          totalAtLeast: total.atLeast || this.damaged.size > 0,
          hasMore: end !== undefined,
          partial: end?.isEarly && page.jobs.length < limit,
          cursor: end && writeCursor(sort, order, end.last.key, end.last.seq),
          durationMs: BigInt(Math.round(this.nowMs() - startMs)),
          logIndex: BigInt(index),
        }),
      );
    });
  }

  /** Collects the jobs of a page, after skipping `offset` of them. `add` returns false if a job does not fit any more. */
  private newPage(limit: number, offset = 0) {
    const rowOf = this.db.prepare(`SELECT ${summaryColumns(this.level)} FROM jobs j WHERE seq = ?`);
    const jobs: ReturnType<typeof summaryOf>[] = [];
    let seen = 0;
    let bytes = 0;
    const add = ({ job, payload: read }: Visited): boolean => {
      if (++seen <= offset) return true;
      if (seen > offset + limit) return false;
      const payload = read();
      if (payload === "gone") return true;
      // A damaged payload must not hide its job, which an operator wants to find and delete.
      const text = payload === "damaged" ? "null" : textOf(payload);
      if (payload !== "damaged" && (bytes += payload.length) > pageBytesMax && jobs.length > 0) return false;
      jobs.push(summaryOf(rowOf.get(job.seq) as SummaryRow, this.names.get(job.queue) ?? "", text));
      return true;
    };
    return { jobs, add, hasStarted: () => seen >= offset };
  }

  /**
   * Passes the matching jobs to `take` until it returns false, or until the time is up and `mayStop` agrees. Returns the
   * last row that is done, or undefined if the scan has reached its end. Throws TooSlow if it cannot stop.
   */
  private walk(
    plan: Plan,
    options: ScanOptions,
    take: (visited: Visited) => boolean,
    mayStop = (): boolean => false,
  ): { last: Candidate; isEarly: boolean } | undefined {
    let last: Candidate | undefined;
    let stopMs: number | undefined;
    try {
      for (const visited of this.scanner.scan(plan, options)) {
        if (visited.match !== undefined && !take(visited)) return last && { last, isEarly: false };
        last = visited.job;
        if (last.isProgress) this.checkTime();
        stopMs ??= this.nowMs() + partMs;
        if (mayStop() && this.nowMs() > stopMs) return { last, isEarly: true };
      }
      return undefined;
    } catch (cause) {
      if (cause instanceof TooSlow && last !== undefined && mayStop()) return { last, isEarly: true };
      throw cause;
    }
  }

  /** Counts jobs, as a CountJobsResponse. After the time limit, it returns the numbers so far. */
  count(query: CountQuery, deadlineMs: number): Uint8Array {
    return this.reading(deadlineMs, (index) => {
      const plan = this.plan(query.filter, this.loadQueues());
      const counts = new Counts(query, this.names, this.level);
      if (counts.takeKnown(plan)) return counts.response({ logIndex: BigInt(index) });
      let isCut = false;
      try {
        for (const row of this.matches(plan, counts.columns, counts.readsPayloads)) counts.add(row);
      } catch (cause) {
        if (!(cause instanceof TooSlow)) throw cause;
        isCut = true;
      }
      const { skippedEncoded } = this;
      return counts.response({ logIndex: BigInt(index), atLeast: isCut || this.damaged.size > 0, skippedEncoded });
    });
  }

  /** Yields some columns of the matching jobs, in any order. */
  private *matches(plan: Plan, columns: Condition, readsPayloads = false): Generator<unknown[]> {
    if (readsPayloads || plan.test.conditions.length > 0) {
      for (const { match } of this.scanner.scan(plan, { columns })) if (match !== undefined) yield match;
      return;
    }
    for (const source of plan.sources) {
      const { sql, values } = select(columns.sql, source, plan.rest);
      yield* this.db.prepare(sql).raw().iterate(columns.values, values, plan.range) as Iterable<unknown[]>;
    }
  }

  /** Compares the jobs of a group of errors with completed ones, as a CompareErrorGroupResponse. */
  compare(group: string, queue: string, deadlineMs: number): Uint8Array {
    return this.reading(deadlineMs, (index) =>
      compareGroup({ db: this.db, payloads: this.payloads, checkTime: () => this.checkTime() }, group, queue, index),
    );
  }

  /** See `runTimesOf`. */
  runTimes(queue: string, deadlineMs: number): Uint8Array {
    return this.reading(deadlineMs, () => runTimesOf(this.db, queue));
  }

  /** See `findExamples`. */
  examples(query: ExampleQuery, deadlineMs: number): Examples {
    return this.reading(deadlineMs, () => findExamples(this.db, query));
  }

  /** See `listStoredErrors`. */
  storedErrors(after: string, deadlineMs: number): StoredErrorGroup[] {
    return this.reading(deadlineMs, () => listStoredErrors(this.db, after));
  }

  /**
   * Returns the matching jobs, up to `max`. A filter on more than queues and states may stop early. Pass the selection's
   * `continuesBefore` as `before` to get the next part.
   */
  select(filter: JobFilter, max: number, deadlineMs: number, before?: number): Selection {
    return this.reading(deadlineMs, (index) => {
      const plan = this.plan(filter, this.loadQueues());
      const rows: SelectedRow[] = [];
      const columns = { sql: selectedColumns, values: [] };
      if (plan.known !== undefined && before === undefined) {
        for (const row of this.matches(plan, columns)) if (rows.push(row as SelectedRow) > max) break;
        return selectionOf(index, rows, max, this.names);
      }
      const after = before === undefined ? undefined : { key: before, seq: before };
      const take = ({ job }: Visited): boolean =>
        rows.push([job.seq, job.created, job.queue, job.state, job.holdKind]) <= max;
      const end = this.walk(plan, { after }, take, () => true);
      return {
        ...selectionOf(index, rows, max, this.names),
        damagedJobIds: [...this.damaged],
        skippedEncoded: this.skippedEncoded,
        continuesBefore: end?.isEarly ? end.last.seq : undefined,
      };
    });
  }

  /**
   * Returns the jobs with all the words of a text or, if there are none, those that have the text anywhere, as a
   * SearchFulltextResponse. `onlyQueues` restricts the search if it is set.
   */
  fulltext(q: string, limit: number, onlyQueues: readonly string[] | undefined, deadlineMs: number): Uint8Array {
    return this.reading(deadlineMs, (index) => {
      const find = (queues: readonly QueueFacts[], test: PayloadTest) => {
        const page = this.newPage(limit);
        this.walk(this.plan({ onlyQueues }, queues, test), {}, (one) => page.add(one) && page.jobs.length < limit);
        return page.jobs;
      };
      const queues = this.loadQueues();
      const words = allWordsTest(q);
      let jobs = words === undefined ? [] : find(queues, words);
      if (jobs.length === 0) {
        // All jobs of a queue match if its name does, so its text index must not rule any out.
        const isNamed = ({ name }: QueueFacts): boolean => name.toLowerCase().includes(q.toLowerCase());
        const named = queues.filter(isNamed).map(({ serial }) => serial);
        const searched = queues.map((queue) => (isNamed(queue) ? { ...queue, hasTextIndex: false } : queue));
        jobs = find(searched, anywhereTest(q, named));
      }
      const results = jobs.map(({ id, queue, state, payloadJson, tagsJson, createdAt }) => ({
        id,
        queue,
        state,
        payload: payloadJson,
        tags: tagsJson,
        createdAt,
      }));
      const gaps = { damagedJobIds: [...this.damaged], skippedEncoded: this.skippedEncoded };
      const response = create(SearchFulltextResponseSchema, { q, logIndex: BigInt(index), results, ...gaps });
      return toBinary(SearchFulltextResponseSchema, response);
    });
  }

  /** Throws TooSlow if the running query must stop. */
  checkTime(): void {
    if (this.nowMs() > this.untilMs || this.isCancelled()) throw new TooSlow("the search took too long");
  }

  /** Runs in one transaction, so that the result and the log index match. */
  private reading<T>(deadlineMs: number, run: (index: number) => T): T {
    this.untilMs = deadlineMs;
    this.damaged.clear();
    this.skippedEncoded = false;
    this.untimedRows = 0;
    this.db.exec("BEGIN");
    try {
      return run(fact(this.db, "index"));
    } finally {
      this.db.exec("COMMIT");
    }
  }

  private loadQueues(): QueueFacts[] {
    const queues = (this.db.prepare("SELECT * FROM queues").raw().all() as [number, string, ...number[]][]).map(
      ([serial, name, hasTextIndex, ...counts]) => ({
        serial,
        name,
        hasTextIndex: hasTextIndex === 1,
        counts: [0, ...counts],
      }),
    );
    this.names = new Map(queues.map((queue) => [queue.serial, queue.name]));
    return queues;
  }

  private plan(filter: JobFilter, queues: readonly QueueFacts[], test?: PayloadTest): Plan {
    // Creation times are ascending, except where the clock was set back, by at most this value.
    const putBackMs = fact(this.db, "putBackMs");
    const seqRange = (after: number, before: number) => ({
      low: this.firstLater(after - putBackMs),
      high: this.firstLater(before - 1 + putBackMs) - 1,
      exact: putBackMs === 0,
    });
    return planFilter(this.db, filter, queues, seqRange, test);
  }

  /** Returns the sequence of the first job that was created after this time. */
  private firstLater(ms: number): number {
    // SQLite would read the whole table to compute both in one SELECT.
    const edge = this.db
      .prepare("SELECT (SELECT min(seq) FROM jobs) AS low, (SELECT max(seq) FROM jobs) AS high")
      .get() as {
      low: number | null;
      high: number | null;
    };
    if (edge.low === null || edge.high === null) return 1;
    const at = this.db.prepare("SELECT seq, created FROM jobs WHERE seq >= ? ORDER BY seq LIMIT 1");
    let low = edge.low;
    let high = edge.high + 1;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const row = at.get(middle) as { seq: number; created: number } | undefined;
      if (row === undefined || row.created > ms) high = middle;
      else low = row.seq + 1;
    }
    return low;
  }

  /**
   * Counts the jobs of a plan for a short time, and returns a lower bound if that is not enough or there is no plan.
   * `known` jobs are known to match.
   */
  private total(plan: Plan | undefined, known: number): { count: number; atLeast: boolean } {
    if (plan === undefined) return { count: known, atLeast: true };
    let count = 0;
    if (plan.test.conditions.length === 0) this.untimedRows = countedMin;
    this.untilMs = Math.min(this.untilMs, this.nowMs() + (plan.test.conditions.length > 0 ? payloadCountMs : countMs));
    try {
      for (const _ of this.matches(plan, { sql: "1", values: [] }))
        if (++count > countedMax) return { count: countedMax, atLeast: true };
      return { count, atLeast: false };
    } catch (cause) {
      if (!(cause instanceof TooSlow)) throw cause;
      return { count: Math.max(count, known), atLeast: true };
    }
  }
}
