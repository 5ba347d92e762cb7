import { closeSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { serve } from "./harness.js";

it("the read view can be rebuilt after an error while it indexed words", async () => {
  const first = await serve();
  await first.stop();
  new Database(join(first.dir, "view", "view-1.sqlite"), { fileMustExist: true })
    .exec("CREATE TRIGGER failing BEFORE DELETE ON unindexed BEGIN SELECT RAISE(FAIL, 'disk is full'); END")
    .close();
  const { rest, lines, idle } = await serve({}, first.dir);
  await rest.post("queues/words/text-index", { enabled: true });
  await rest.post("enqueue/batch", { jobs: Array(300).fill({ queue: "words", payload: "needle" }) });
  // Words are indexed in the background, and the first write after the error reports it.
  await expect
    .poll(() =>
      rest
        .add("words")
        .then(idle)
        .then(() => lines.join("\n")),
    )
    .toMatch(/cannot write to the search index.*disk is full/);
  expect((await rest.post("admin/rebuild-sqlite")).json).toMatchObject({ rebuilt: true });
  expect((await rest.get("search/fulltext?q=needle&limit=5")).json.results).toHaveLength(5);
});

it("a start does not read the whole search index, and a search that meets damage has it rebuilt", async () => {
  const first = await serve();
  const tags = { user: "ada" };
  const id = await first.rest.add("q", { tags });
  await first.stop();
  const db = new Database(join(first.dir, "view", "view-1.sqlite"), { fileMustExist: true });
  const offset = db.prepare("SELECT pgoffset FROM dbstat WHERE name = 'jobs_worker'").pluck().get() as number;
  db.close();
  const file = openSync(db.name, "r+");
  writeSync(file, "damage", offset);
  closeSync(file);

  const { rest, lines, idle } = await serve({}, first.dir);
  await idle();
  expect((await rest.post("jobs/search", { tags })).json.jobs).toMatchObject([{ id }]);
  expect(lines.join("\n")).not.toContain("search index");
  expect((await rest.post("jobs/search", { worker_id: "w" })).status).toBe(503);
  expect(lines.join("\n")).toContain("rebuilding the search index reason=the index is damaged");
  await idle();
  expect((await rest.post("jobs/search", { worker_id: "w" })).json.total).toBe(0);
  expect((await rest.post("jobs/search", { tags })).json.jobs).toMatchObject([{ id }]);
});
