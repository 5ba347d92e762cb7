// Searches a long history. The clock ticks once for each row that a search visits, so a time limit is a limit on rows.
import { fromBinary } from "@bufbuild/protobuf";
import { CancelJobRequestSchema, DeleteJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { Verb } from "@corvo/protocol";
import Database from "better-sqlite3";
import { afterAll, expect, test, vi } from "vitest";
import { Bench } from "../../engine/test/kit.js";
import { payloadsBySeq, TestView } from "../test/kit.js";
import { BlockWriter } from "./blocks.js";
import type { JobFilter } from "./filter.js";
import { makeIndexes, makeTables } from "./schema.js";
import { type PageQuery, Searcher } from "./search.js";
import { joinedSelection } from "./selection.js";
import { tagPair } from "./tags.js";

const db = new Database(":memory:");
afterAll(() => void db.close());
makeTables(db);
// There are 60,000 jobs in 1,000 queues. The queues up to 100 are no longer used, and a few jobs have run much later than their neighbours.
db.exec(`
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 60000)
  INSERT INTO jobs(seq, queue, state, priority, attempt, max_retries, created, started, expires, errors)
  SELECT i, iif(i <= 3000, 1 + i % 100, 101 + i % 900), iif(i <= 200, 1 + i / 100 % 2, iif(i % 23 = 0, 6, 4)),
    iif(i = 5000, 1, iif(i % 7001 = 0, 0, 2)), iif(i % 9001 = 0, 3, 1), 3, i, i + i % 7 + iif(i % 11003 = 0, 40000, 0),
    iif(i = 4000, 9, NULL), iif(i = 4500, 'refused', iif(i % 23 = 0, 'timeout', NULL)) FROM n;
  UPDATE jobs SET completed = iif(state = 4, started + 1, NULL), started = iif(state = 1, NULL, started);
  INSERT INTO queues SELECT queue, iif(queue <= 100, 'old.', 'new.') || queue, 0,
    ${[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11].map((state) => `sum(state = ${state})`)} FROM jobs GROUP BY queue;
  INSERT INTO tags SELECT '${tagPair("env", "live")}', seq FROM jobs WHERE seq % 2 = 0;
  INSERT INTO tags VALUES('${tagPair("user", "ada")}', 300);
`);
makeIndexes(db);
const blocks = new BlockWriter(db);
const finished = "SELECT seq, state, attempt, started, completed, expires, priority, errors FROM jobs WHERE state > 3";
for (const [seq, state, attempt, started, completed, expires, priority, errors] of db
  .prepare(finished)
  .raw()
  .all() as number[][])
  blocks.jobFinished({ seq, state, attempt, started, completed, expires: expires ?? 0 }, priority, errors !== null);
blocks.flush();

let visits = 0;
const searcher = new Searcher(
  db,
  payloadsBySeq((seq) => Buffer.from(`"<${seq % 2500}>"`)),
  () => visits++,
);
const visitsMax = 12_000;

function page(query: Partial<PageQuery>, max = visitsMax) {
  const bytes = searcher.page({ filter: {}, sort: "", order: "", limit: 5, cursor: "", ...query }, visits + max);
  const { jobs, cursor } = fromBinary(SearchJobsResponseSchema, bytes);
  return { seqs: jobs.map(({ id }) => Number.parseInt(id.slice(-10), 16)), cursor };
}

function expected(where: string, sort: string, order: string, limit = -1): unknown[] {
  const by = `${sort.replace("created_at", "seq").replace("_at", "")} ${order}, seq ${order}`;
  return db.prepare(`SELECT seq FROM jobs WHERE ${where} ORDER BY ${by} LIMIT ${limit}`).pluck().all();
}

const orders = ["created_at", "priority", "started_at", "completed_at", "attempt"].flatMap((sort) => [
  [sort, "asc"],
  [sort, "desc"],
]);
const live = ["env", "live"] as const;

test.each<[JobFilter, string]>([
  [{}, "1"],
  [{ states: ["completed"] }, "state = 4"],
  [{ states: ["active"] }, "state = 2"],
  [{ queue: "new.500" }, "queue = 500"],
  [{ queuePrefix: "old." }, "queue <= 100"],
  [{ priority: "high" }, "priority = 1"],
  [{ attemptMin: 2 }, "attempt >= 2"],
  [{ errorContains: "refused" }, "seq = 4500"],
  [{ createdAfter: 9000, createdBefore: 9500 }, "seq BETWEEN 9001 AND 9499"],
  [{ completedAfter: 51_000, completedBefore: 51_015 }, "completed BETWEEN 51001 AND 51014"],
  [{ startedBefore: 300 }, "started < 300"],
  [{ expiresBefore: 10 }, "seq = 4000"],
  [{ scheduledAfter: 0 }, "0"],
  [{ idPrefix: "order" }, "0"],
  [{ seqs: [7, 30_000] }, "seq IN (7, 30000)"],
  [{ tags: [live] }, "seq % 2 = 0"],
  [{ tags: [live, ["user", "ada"]] }, "seq = 300"],
  [{ tags: [live], states: ["pending"] }, "seq % 2 = 0 AND state = 1"],
])("the first page of %j takes a few blocks in every order", (filter, where) => {
  for (const [sort, order] of orders)
    expect(page({ filter, sort, order }).seqs, `${sort} ${order}`).toEqual(expected(where, sort, order, 5));
});

test("the summaries also spare a search the rows of a state that has few jobs", () => {
  const before = visits;
  expect(page({ filter: { queuePrefix: "new.5", states: ["dead", "cancelled"], priority: "high" } }).seqs).toEqual([]);
  expect(visits - before).toBeLessThan(20);
});

test.each(orders)("cursors lead to every match once, also past empty pages (%s %s)", (sort, order) => {
  // This filter needs a scan, because the summaries know nothing about an error's text.
  const filter = { errorContains: "out", tags: [live], createdBefore: 24_000, createdAfter: 3000 };
  const cases: [JobFilter, string][] = [
    [filter, "seq % 46 = 0 AND seq BETWEEN 3001 AND 23999"],
    [{ errorContains: "refused" }, "seq = 4500"],
  ];
  for (const [filter, where] of cases) {
    const pages = [];
    let cursor = "";
    do {
      pages.push(page({ filter, sort, order, cursor, limit: 150, allowPartial: true }));
      cursor = pages.at(-1)!.cursor;
    } while (cursor !== "");
    expect(pages.flatMap(({ seqs }) => seqs)).toEqual(expected(where, sort, order));
    expect(pages.length).toBeGreaterThan(1);
  }
});

test("a sorted scan of payloads goes on beyond the rows that it keeps in memory", () => {
  const query = { filter: { payloadContains: "<7>", createdBefore: 8000 }, sort: "completed_at", order: "asc" };
  expect(page(query, Infinity).seqs).toEqual([7, 2507, 5007, 7507]);
});

test("a bulk filter on errors continues after parts without a match", () => {
  const parts = [];
  let before: number | undefined;
  do {
    parts.push(searcher.select({ errorContains: "refused" }, 10, visits + visitsMax, before));
    before = parts.at(-1)!.continuesBefore;
  } while (before !== undefined);
  expect([parts[0].seqs.length, ...joinedSelection(parts).seqs]).toEqual([0, 4500]);
});

test("no statement scans a table of jobs or tags where the clock cannot see it", () => {
  const prepare = vi.spyOn(db, "prepare");
  for (const filter of [{ createdAfter: 5 }, { queuePrefix: "old." }, { tags: [live] }, { seqs: [1] }])
    page({ filter });
  new BlockWriter(db);
  const statements = prepare.mock.calls.map(([sql]) => sql.replace(/\?|@\w+/g, "1"));
  prepare.mockRestore();
  for (const sql of statements)
    expect(JSON.stringify(db.prepare(`EXPLAIN QUERY PLAN ${sql}`).all()), sql).not.toMatch(/SCAN (j|jobs|t|tags)\b/);
});

test("a summary follows the finished jobs of its block, and is deleted with the last one", () => {
  const view = new TestView(new Bench({ viewFeed: true }));
  const summaries = view.store.db.prepare("SELECT priorities, priority_min, priority_max FROM blocks").raw();
  const ids = ["critical", "normal"].map((priority) => view.enqueue("q", "1", { priority }));
  const after = (verb: Verb, schema: typeof CancelJobRequestSchema | typeof DeleteJobRequestSchema) =>
    ids.map((jobId) => {
      view.send(verb, schema, { jobId });
      view.follow();
      return summaries.get();
    });
  expect(after(Verb.CANCEL, CancelJobRequestSchema)).toEqual([
    [1, 0, 0],
    [5, 0, 2],
  ]);
  expect(after(Verb.DELETE, DeleteJobRequestSchema)).toEqual([[5, 0, 2], undefined]);
});
