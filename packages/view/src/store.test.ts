import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DeleteJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { ClearQueueRequestSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import { Verb } from "@corvo/protocol";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { Bench } from "../../engine/test/kit.js";
import { TestView } from "../test/kit.js";

function viewInFile() {
  const directory = mkdtempSync(join(tmpdir(), "corvo-view-"));
  const path = join(directory, "view.sqlite");
  const view = new TestView(new Bench({ viewFeed: true }), path);
  onTestFinished(() => {
    view.store.db.close();
    rmSync(directory, { recursive: true });
  });
  const content = (): string =>
    readdirSync(directory)
      .map((name) => readFileSync(join(directory, name), "latin1"))
      .join("");
  return { view, store: view.store, path, content };
}

test("the write-ahead log is emptied between two queries, and not during one", () => {
  const { store, path } = viewInFile();
  const reader = new Database(path, { readonly: true });
  onTestFinished(() => void reader.close());
  reader.exec("BEGIN; SELECT * FROM facts");
  expect(store.shortenLog()).toBe(false);
  reader.exec("COMMIT");
  expect(store.shortenLog()).toBe(true);
  expect(statSync(`${path}-wal`).size).toBe(0);
});

test("the file has no payloads, and shrinks after a backlog is gone", () => {
  const { view, store, path, content } = viewInFile();
  for (let i = 0; i < 2000; i++) view.enqueue("q", '"confidential"', { tagsJson: `{"t":"${"x".repeat(3000)}"}` });
  view.follow();
  store.shortenLog();
  expect(content()).not.toContain("confidential");
  expect(statSync(path).size).toBeGreaterThan(6_000_000);
  view.send(Verb.CLEAR_QUEUE, ClearQueueRequestSchema, { name: "q" });
  view.follow();
  while (store.shrink());
  expect(statSync(path).size).toBeLessThan(100_000);
});

test.each([1, 50])(
  "erasing leaves no tags or words of deleted jobs in the files (index built in %i steps)",
  (steps) => {
    const { view, store, content } = viewInFile();
    view.setTextIndex("q", true);
    // FTS5 leaves out the start that a term shares with the previous one, so the marks are at the end.
    const jobs = Array.from({ length: 500 }, (_, i) => {
      const mark = i % 3 === 0 ? "secret" : "public";
      return view.enqueue("q", `"${i}${mark}word"`, { tagsJson: `{"t":"${(i * 7919) % 500}${mark}tag"}` });
    });
    view.follow();
    while (store.text.step(view.payloads, 500 / steps));
    for (const jobId of jobs.filter((_, i) => i % 3 === 0)) view.send(Verb.DELETE, DeleteJobRequestSchema, { jobId });
    view.follow();
    const found = () => [...new Set(content().match(/(?:ecret|ublic)(?:word|tag)/g))].sort();
    expect(found()).toEqual(["ecrettag", "ecretword", "ublictag", "ublicword"]);
    while (store.erase());
    store.shortenLog();
    expect(found()).toEqual(["ublictag", "ublicword"]);
    expect(view.fulltext("499publicword")).toMatchObject([{ id: jobs[499] }]);
  },
);
