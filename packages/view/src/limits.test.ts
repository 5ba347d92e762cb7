import { fromBinary } from "@bufbuild/protobuf";
import { CountJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { CompareErrorGroupResponseSchema } from "@corvo/gen/corvo/v1/stats_pb.js";
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { payloadsBySeq } from "../test/kit.js";
import { BlockWriter } from "./blocks.js";
import { makeIndexes, makeTables } from "./schema.js";
import { Searcher, TooSlow } from "./search.js";

/** A view of dead jobs in the group of errors `g`. */
function viewOf(payloads: readonly object[]) {
  const db = new Database(":memory:");
  onTestFinished(() => void db.close());
  makeTables(db);
  makeIndexes(db);
  db.prepare("INSERT INTO queues VALUES(1, 'q', 0, 0, 0, 0, 0, 0, ?, 0, 0, 0, 0, 0)").run(payloads.length);
  const columns = "seq, queue, state, priority, attempt, max_retries, created, cause";
  const blocks = new BlockWriter(db);
  for (const at of payloads.keys()) {
    db.prepare(`INSERT INTO jobs(${columns}) VALUES(?, 1, 6, 2, 1, 1, 1, 'g')`).run(at + 1);
    blocks.jobFinished({ seq: at + 1, state: 6, attempt: 1, started: 0, completed: 0, expires: 0 }, 2, true);
  }
  blocks.flush();
  const reader = payloadsBySeq((seq) => Buffer.from(JSON.stringify(payloads[seq - 1])));
  const clock = { ms: 0 };
  return { db, clock, searcher: new Searcher(db, reader, () => clock.ms) };
}

function counted(payloads: readonly object[], name: string): string[] {
  const bytes = viewOf(payloads).searcher.count({ filter: {}, by: [{ name, prefix: "" }], limit: 10 }, 1);
  const { total, counts } = fromBinary(CountJobsResponseSchema, bytes);
  expect(Number(total)).toBe(payloads.length);
  return counts.map(({ value }) => value);
}

test("a counted name does not end at NUL", () => {
  expect(counted([{ a: 1 }], "payload.a")).toEqual(["1"]);
  expect(counted([{ a: 1 }], "payload.a\0filler")).toEqual([]);
});

test("long values are not listed in counts", () => {
  const longest = "x".repeat(1024);
  expect(counted([{ a: longest }, { a: `${longest}x` }], "payload.a")).toEqual([longest]);
});

test.each([
  [
    "jobs",
    10,
    (searcher: Searcher) =>
      searcher.page({ filter: { payloadContains: "absent" }, sort: "", order: "", limit: 50, cursor: "" }, 250),
  ],
  ["terms of a text", 1, (searcher: Searcher) => searcher.fulltext("a-1 a-2 a-3 a-4 a-5 a-6", 10, undefined, 250)],
])("a search checks its time limit between any two %s", (_, jobs, search) => {
  const { db, clock, searcher } = viewOf(Array(jobs).fill({ text: "a-1 a-2 a-3 a-4 a-5 a-6\n" }));
  db.function("json_has_text", (_json, _text) => {
    clock.ms += 100;
    return 1;
  });
  expect(() => search(searcher)).toThrow(TooSlow);
  expect(clock.ms).toBe(300);
});

test("a comparison leaves out values with long names", () => {
  const longest = "k".repeat(128 - "payload.".length);
  const { db, searcher } = viewOf([{ [longest]: 1, [`${longest}k`]: 1, ["n".repeat(1000)]: { a: 1 } }, {}]);
  db.exec("UPDATE jobs SET state = 4, priority = 1, cause = NULL WHERE seq = 2");
  const { facts } = fromBinary(CompareErrorGroupResponseSchema, searcher.compare("g", "q", 1));
  expect(facts.map(({ name }) => name)).toEqual([`payload.${longest}`, "priority"]);
});

test("the time limit of a comparison includes parsing the payloads", () => {
  const { clock, searcher } = viewOf(Array(10).fill({ slow: true }));
  const { parse } = JSON;
  const spy = vi.spyOn(JSON, "parse").mockImplementation((text, reviver) => {
    if (text === '{"slow":true}') clock.ms += 100;
    return parse(text, reviver);
  });
  onTestFinished(() => spy.mockRestore());
  expect(() => searcher.compare("g", "q", 250)).toThrow(TooSlow);
  expect(clock.ms).toBe(300);
});
