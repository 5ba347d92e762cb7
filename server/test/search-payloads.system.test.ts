// The search index has no payloads, so searches read them from where the server keeps them.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, it, vi } from "vitest";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";

const large = "x".repeat(5000);
const ids = (jobs: readonly { id: string }[]): string[] => jobs.map(({ id }) => id);
const search = async ({ rest }: TestServer, filter: object = {}) => {
  const { status, text, json } = await rest.post("jobs/search", { ...filter, limit: 1000 });
  expect(status, text).toBe(200);
  return json.jobs;
};

it.each([false, true])(
  "finds small and large payloads of unfinished and finished jobs (text index: %s)",
  async (enabled) => {
    const server = await serve();
    const { rest } = server;
    const wanted: { id: string; payload: object }[] = [];
    for (const filler of ["", large])
      for (const isFinished of [false, true])
        for (const word of ["needle", "hay"]) {
          const payload = { filler, word };
          const id = await rest.add("q", { payload });
          if (isFinished) await rest.post(`jobs/${id}/cancel`);
          if (word === "needle") wanted.unshift({ id, payload });
        }
    // The main thread hands these over in several batches.
    await rest.post("enqueue/batch", { jobs: Array(600).fill({ queue: "q", payload: { word: "hay" } }) });
    expect((await rest.post("queues/q/text-index", { enabled })).json).toEqual({ status: "ok" });
    expect((await rest.get("queues")).json[0].text_index ?? false).toBe(enabled);
    expect(await search(server, { payload_contains: "NEEDLE" })).toMatchObject(wanted);
    expect(await search(server, { payload_jq: '.word == "needle"', order: "asc" })).toMatchObject(wanted.toReversed());
    expect(ids((await rest.get("search/fulltext?q=needle")).json.results)).toEqual(ids(wanted));
    // On a busy machine, a count can run out of time and return a lower bound.
    const count = async () => (await rest.post("jobs/count", { by: ["payload.word"], prefix: "n" })).json;
    const { counts } = await vi.waitUntil(() => count().then((counted) => !counted.at_least && counted), 60_000);
    expect(counts).toMatchObject([{ value: "needle", count: 4 }]);
    const deleted = await rest.post("jobs/bulk", { action: "delete", filter: { payload_contains: "needle" } });
    expect(deleted.json.affected).toBe(4);
    expect(await search(server, { payload_contains: "needle" })).toEqual([]);
    await server.stop();
  },
);

it("names a job that it has left out because its payload is damaged", async () => {
  const server = await serve();
  const id = await server.rest.add("q", { payload: `${large} needle` });
  const archive = join(server.dir, "snapshots", "archive");
  const damage = (): boolean =>
    readdirSync(archive).some((name) => {
      const at = readFileSync(join(archive, name)).indexOf("needle");
      if (at !== -1)
        writeFileSync(join(archive, name), readFileSync(join(archive, name)).fill("N", at, at + 1), { flag: "r+" });
      return at !== -1;
    });
  // A snapshot writes the archive's buffers to its files.
  await server.rest.get("admin/backup");
  expect(damage()).toBe(true);
  const filter = { payload_contains: "needle" };
  for (const [path, body] of [
    ["jobs/search", filter],
    ["jobs/bulk", { action: "cancel", filter }],
  ] as const)
    expect((await server.rest.post(path, body)).json.damaged_job_ids).toEqual([id]);
  expect(await search(server, { queue: "q" })).toMatchObject([{ id, payload: null }]);
  await server.stop();
});

/** Copies a directory of a running server, which gives the files that `kill -9` would leave. */
function copyOf(directory: string): string {
  const copy = temporaryDirectory();
  cpSync(directory, copy, { recursive: true });
  return copy;
}

function replaceIndex(dataDirectory: string, by: string): void {
  rmSync(join(dataDirectory, "view"), { recursive: true });
  cpSync(by, join(dataDirectory, "view"), { recursive: true });
}

it.each([
  ["the log", {}],
  ["a newer snapshot", { "snapshot-threshold": "2" }],
])("an index that a crash has left behind catches up from %s without a rebuild", async (_, flags) => {
  const first = await serve(flags);
  const { rest } = first;
  const add = (queue: string) => rest.add(queue, { payload: `${large} needle`, tags: { of: queue } });
  const [deleted, cancelled, retried, deletedLater] = [await add("q"), await add("q"), await add("q"), await add("q")];
  await Promise.all([add("q"), add("destroyed"), add("cleared")]);
  for (const id of [retried, deletedLater]) await rest.post(`jobs/${id}/cancel`);
  await first.idle();
  const left = copyOf(join(first.dir, "view"));
  await rest.post("queues/q/text-index", { enabled: true });
  await rest.post(`jobs/${cancelled}/cancel`);
  await rest.post(`jobs/${retried}/retry`);
  for (const id of [deleted, deletedLater]) await rest.delete(`jobs/${id}`);
  await rest.delete("queues/destroyed");
  await rest.post("queues/cleared/clear");
  for (let i = 0; i < 3; i++) await add("new").then(first.idle);
  const expected = await search(first);
  expect(expected).toHaveLength(6);
  await first.stop();
  replaceIndex(first.dir, left);
  const second = await serve(flags, first.dir);
  expect(await search(second)).toEqual(expected);
  expect(await search(second, { payload_contains: "needle" })).toEqual(expected);
  expect(second.lines.filter((line) => line.includes("search index"))).toEqual([]);
  await second.stop();
});

it("a restart does not write the finished jobs again that the index already has", async () => {
  const first = await serve();
  const id = await first.rest.add("q");
  await first.rest.post(`jobs/${id}/cancel`);
  await first.idle();
  await first.stop();
  // Writing the job's row again would remove this mark.
  new Database(join(first.dir, "view", "view-1.sqlite")).exec("UPDATE jobs SET worker = 'mark'").close();
  const second = await serve({}, first.dir);
  await second.idle();
  expect(ids(await search(second, { worker_id: "mark" }))).toEqual([id]);
  await second.stop();
});

it("an index with changes that the log has lost is rebuilt", async () => {
  const first = await serve();
  const kept = await first.rest.add("q");
  await first.stop();
  const earlier = copyOf(first.dir);
  const second = await serve({}, first.dir);
  for (let i = 0; i < 3; i++) await second.rest.add("q");
  expect(await search(second)).toHaveLength(4);
  await second.stop();
  replaceIndex(earlier, join(first.dir, "view"));
  const third = await serve({}, earlier);
  expect(ids(await search(third))).toEqual([kept]);
  expect(third.lines.join("\n")).toContain(
    "rebuilding the search index reason=the index has changes that the log has lost",
  );
  await third.stop();
});
