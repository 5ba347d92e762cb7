import { fromBinary } from "@bufbuild/protobuf";
import { CancelJobRequestSchema, DeleteJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { CountJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "../../engine/test/kit.js";
import { TestView } from "../test/kit.js";
import { TooSlow } from "./search.js";
import { joinedSelection } from "./selection.js";

const filter = { payloadJq: ".rare == true" };

/** Has 60 finished jobs in two queues, of which every 13th matches `filter`. Reading a payload takes 10 ms. */
function slowView() {
  const view = new TestView(new Bench({ viewFeed: true }));
  const all = Array.from({ length: 60 }, (_, i) => {
    const jobId = view.enqueue(`q.${i % 2}`, `{"rare":${i % 13 === 0}}`, { priority: i % 3 === 0 ? "high" : "" });
    view.send(Verb.CANCEL, CancelJobRequestSchema, { jobId });
    return jobId;
  });
  view.follow();
  view.readMs = 10;
  return { view, all };
}

test("a search that runs out of time fails, unless it may return a partial result", () => {
  const { view } = slowView();
  expect(() => view.page({ filter }, 55)).toThrow(TooSlow);
  expect(view.page({ filter, allowPartial: true }, 55)).toMatchObject({
    jobs: [],
    partial: true,
    hasMore: true,
    totalAtLeast: true,
  });
  expect(view.page({ filter, allowPartial: true }, 5000).durationMs).toBeLessThan(600n);
  view.readMs = 1;
  expect(view.page({ filter, allowPartial: true }, 5000)).toMatchObject({ partial: false, hasMore: false, total: 5n });
});

test.each([
  ["", "desc", 1000],
  ["", "asc", 1],
  ["priority", "desc", 2],
])("the cursors of partial results lead to every match once (sort %j, %s, limit %i)", (sort, order, limit) => {
  const { view } = slowView();
  const query = { filter: { ...filter, queuePrefix: "q.", states: ["cancelled", "pending"] }, sort, order };
  const complete = view.page(query, 5000).jobs;
  const found = [];
  let pages = 0;
  let cursor = "";
  do {
    const page = view.page({ ...query, limit, cursor, allowPartial: true }, 75);
    found.push(...page.jobs);
    cursor = page.cursor;
    pages++;
  } while (cursor !== "");
  expect(found).toHaveLength(5);
  expect(found).toEqual(complete);
  expect(pages).toBeGreaterThan(8);
});

test("a page without a condition on payloads reads only its own", () => {
  const { view } = slowView();
  expect(view.page({ limit: 3 }).jobs.map((job) => job.payloadJson)).toEqual(Array(3).fill('{"rare":false}'));
  expect(view.reads).toEqual([60, 59, 58]);
});

test("a selection continues in parts until it has all jobs", () => {
  const { view } = slowView();
  const parts = [];
  let before: number | undefined;
  do {
    parts.push(view.searcher.select(filter, 100, view.nowMs + 205, before));
    before = parts.at(-1)!.continuesBefore;
  } while (before !== undefined);
  expect(parts.length).toBeGreaterThan(2);
  const { seqs, groups, cut } = joinedSelection(parts);
  expect([[...seqs], cut]).toEqual([[1, 14, 27, 40, 53], false]);
  expect(groups).toEqual([
    ["q.0", 7, 3, ""],
    ["q.1", 7, 2, ""],
  ]);
  view.readMs = 1;
  expect(view.searcher.select(filter, 4, view.nowMs + 5000)).toMatchObject({ cut: true, continuesBefore: undefined });
});

test("a count that runs out of time says that there may be more", () => {
  const { view } = slowView();
  const count = (timeMs: number) => {
    const query = { filter: {}, by: [{ name: "payload.rare", prefix: "t" }], limit: 10 };
    return fromBinary(CountJobsResponseSchema, view.searcher.count(query, view.nowMs + timeMs));
  };
  expect(count(105)).toMatchObject({ total: 10n, atLeast: true });
  expect(count(5000)).toMatchObject({ total: 60n, atLeast: false, counts: [{ value: "true", count: 5n }] });
});

test("a search that needs a damaged payload names its job and goes on, and other searches list the job", () => {
  const { view, all } = slowView();
  view.damaged.add(31);
  view.readMs = 0;
  const damagedJobIds = [all[30]];
  expect(view.page({ filter })).toMatchObject({ total: 5n, totalAtLeast: true, damagedJobIds });
  expect(view.page({ filter, limit: 1 }).damagedJobIds).toEqual([]);
  expect(view.searcher.select(filter, 100, view.nowMs + 5000)).toMatchObject({ seqs: { length: 5 }, damagedJobIds });
  expect(view.page({ filter: { ...filter, queue: "q.1" } }).jobs).toHaveLength(2);
  expect(view.page({ filter: { idPrefix: all[30] } }).jobs).toMatchObject([{ id: all[30], payloadJson: "null" }]);
});

test("a job that was deleted after the index was written is left out, and does not end the pages", () => {
  const view = new TestView(new Bench({ viewFeed: true }));
  const [oldest, jobId] = [view.enqueue("q", "1"), view.enqueue("q", "1")];
  view.follow();
  view.send(Verb.DELETE, DeleteJobRequestSchema, { jobId });
  const { jobs, cursor } = view.page({ limit: 1 });
  expect([jobs, view.page({ limit: 1, cursor }).jobs]).toMatchObject([[], [{ id: oldest }]]);
  expect(view.page({ filter: { payloadContains: "1" } }).jobs).toMatchObject([{ id: oldest }]);
});
