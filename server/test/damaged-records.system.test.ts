// A single server has no second copy of a damaged record. That must cost only the record's own job.
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ArchiveSegments } from "@corvo/storage";
import { expect, onTestFinished, test, vi } from "vitest";
import { restoreDirectory } from "../src/index.js";
import { damageArchive, damageBetween, findInArchive } from "./damage-archive.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";

async function start(flags: Record<string, string> = withoutSearch, dir?: string): Promise<TestServer> {
  const server = await serve({ "erase-within": "20s", ...flags }, dir);
  onTestFinished(() => server.stop());
  return server;
}

/** A backup also writes a snapshot, and puts all records into the archive's files. */
async function backUp({ url }: TestServer, headers = {}): Promise<string> {
  const file = join(temporaryDirectory(), "backup");
  const response = await fetch(`${url}/api/v1/admin/backup?format=archive`, { headers });
  writeFileSync(file, Buffer.from(await response.arrayBuffer()));
  return file;
}

async function addFinished(rest: Rest, ...names: (string | number)[]): Promise<string[]> {
  const ids = [];
  for (const name of names) {
    ids.push(await rest.add("q", { payload: `<job ${name}><secret ${name}>` }));
    await rest.post(`jobs/${ids.at(-1)}/cancel`);
  }
  return ids;
}

const archiveOf = async ({ rest }: TestServer) => (await rest.get("cluster/status")).json.nodes[0].archive;

async function letErasureRun(server: TestServer): Promise<void> {
  for (let second = 0; second < 20; second++) await server.advance(1000);
}

test("the scrub names a damaged job, requests and bulk actions get past it, and it can be deleted", async () => {
  const server = await start({});
  const { rest } = server;
  const ids = await addFinished(rest, 0, 1, 2);
  const lost = ids[1];
  await server.idle(); // The search index must have the job before its record is damaged.
  await backUp(server);
  damageArchive(server.dir, "<job 1>");
  await server.advance(2000);
  await expect.poll(() => archiveOf(server)).toMatchObject({ lost_records: 1, lost_job_ids: [lost] });
  expect((await rest.get("metrics")).text).toContain("\ncorvo_archive_lost_records 1");

  const dependent = { queue: "q", payload: 1, depends_on: [lost] };
  for (const { json } of [
    await rest.get(`jobs/${lost}`),
    await rest.post(`jobs/${lost}/retry`),
    await rest.post("enqueue", dependent),
  ])
    expect(json).toMatchObject({ reason: "DATA_LOST", error: expect.stringContaining(lost) });
  await rest.post("jobs/bulk", { action: "retry", filter: { queue: "q", state: ["cancelled"] }, async: true });
  await server.idle();
  for (const id of [ids[0], ids[2]]) expect(await rest.job(id)).toMatchObject({ state: "pending" });
  expect(server.lines).toContainEqual(expect.stringMatching(`a bulk operation has skipped a job.*${lost}`));

  expect((await rest.call("DELETE", `jobs/${lost}`)).status).toBe(200);
  expect((await rest.get(`jobs/${lost}`)).status).toBe(404);
  await letErasureRun(server);
  expect(findInArchive(server.dir, "<secret 1>")).toBeUndefined();
  expect((await archiveOf(server)).lost_records).toBeUndefined();
});

test("requests for several jobs serve the intact ones, and name the others", async () => {
  const server = await start({});
  const { rest } = server;
  const [kept, lost] = await addFinished(rest, 0, 1);
  const large = await rest.add("q", { payload: "<large>".repeat(500) });
  const dependent = await rest.add("other", { depends_on: [lost] });
  await server.idle();
  await backUp(server);
  for (const text of ["<job 1>", "<large>"]) damageArchive(server.dir, text);
  await backUp(server);

  expect((await rest.post("jobs/await", { job_ids: [lost, kept] })).json).toMatchObject({
    jobs: [{ id: kept }],
    errors: [{ job_id: lost, reason: "DATA_LOST" }],
  });
  const partial = await rest.post("jobs/bulk-get", { job_ids: [large, lost, kept], partial: true });
  expect(partial.json).toMatchObject({ jobs: [{ id: kept }] });
  const damaged_job_ids = [large, lost];
  const filter = { payload_contains: "secret", state: ["cancelled", "pending"] };
  for (const [path, body, expected] of [
    ["jobs/bulk-get", { job_ids: [large, lost, kept, dependent] }, { jobs: [{ id: kept }, { id: dependent }] }],
    ["jobs/search", filter, { jobs: [{ id: kept }] }],
    ["jobs/bulk/preview", { action: "retry", filter }, { count: 1 }],
    ["jobs/bulk", { action: "retry", filter, request_id: "one" }, { affected: 1 }],
    ["jobs/bulk", { action: "retry", job_ids: [lost] }, { affected: 0, damaged_job_ids: [lost] }],
  ] as const) {
    const { json, headers } = await rest.post(path, body);
    expect(json, path).toMatchObject({ damaged_job_ids, ...expected });
    expect(headers["corvo-warning"]).toContain(lost);
  }
  expect((await rest.get("search/fulltext?q=secret")).json).toMatchObject({ results: [{ id: kept }], damaged_job_ids });
  expect((await rest.post("jobs/count", { filter })).json).toMatchObject({ total: 1, at_least: true });
});

test("a restart, an export, an erasure and a backup keep all other jobs", async () => {
  const first = await start();
  const [deleted, lost, kept] = await addFinished(first.rest, 0, 1, 2);
  await first.rest.add("q", { payload: "<large>".repeat(500) });
  await backUp(first);
  await first.stop();
  for (const text of ["<job 1>", "<large>"]) damageArchive(first.dir, text);

  const server = await start(withoutSearch, first.dir);
  const { json: exported } = await server.rest.get("admin/backup?format=json");
  expect(exported).toMatchObject({ jobs: [{ id: deleted }, { id: kept }], meta: { incomplete: true } });
  await server.rest.call("DELETE", `jobs/${deleted}`);
  await letErasureRun(server);

  const dir = temporaryDirectory();
  await restoreDirectory(await backUp(server), dir);
  const restored = await start(withoutSearch, dir);
  expect(await restored.rest.job(kept)).toMatchObject({ payload: "<job 2><secret 2>" });
  expect((await restored.rest.get(`jobs/${lost}`)).json.reason).toBe("DATA_LOST");
  // Without a search index, the job's creation time is unknown.
  const [named] = (await archiveOf(restored)).lost_job_ids;
  expect(named).toBe(`job_${"0".repeat(16)}${lost.slice(-10)}`);
  expect((await restored.rest.post("jobs/bulk", { action: "delete", job_ids: [named] })).json.affected).toBe(1);
  expect((await restored.rest.get(`jobs/${lost}`)).status).toBe(404);
});

test("a truncated segment costs only its end, and deleted jobs are still erased from its start", async () => {
  const first = await start();
  const [sealing, deleted, kept, lost] = await addFinished(first.rest, 0, 1, 2, 3, 4, 5);
  await first.rest.call("DELETE", `jobs/${sealing}`);
  await letErasureRun(first);
  await addFinished(first.rest, 6);
  await backUp(first);
  await first.stop();
  const { path, at } = findInArchive(first.dir, "<job 3>")!;
  truncateSync(path, at);

  const server = await start(withoutSearch, first.dir);
  for (const id of [lost, deleted]) await server.rest.call("DELETE", `jobs/${id}`);
  await letErasureRun(server);
  expect(readFileSync(path).includes("<secret 1>")).toBe(false);
  expect(await server.rest.job(kept)).toMatchObject({ state: "cancelled" });
  expect(await archiveOf(server)).toMatchObject({ lost_records: 1 });
});

test("erasure continues after a replay of the log has restored the record of a lost and deleted job", async () => {
  const first = await start();
  const lost = await first.rest.add("q", { payload: "x".repeat(2000), tags: { name: "<lost>" } });
  await first.rest.post(`jobs/${lost}/cancel`);
  const [deleted] = await addFinished(first.rest, 0, 1);
  await first.rest.get("admin/backup?format=json"); // This writes the archive's buffers, but no snapshot.
  damageArchive(first.dir, "<lost>");
  for (const id of [lost, deleted]) await first.rest.call("DELETE", `jobs/${id}`);
  await first.stop();

  const server = await start(withoutSearch, first.dir);
  await letErasureRun(server);
  expect((await server.rest.get(`jobs/${lost}`)).status).toBe(404);
  expect([0, 1].map((n) => findInArchive(server.dir, `<secret ${n}>`) !== undefined)).toEqual([false, true]);
  expect(findInArchive(server.dir, "<lost>")).toBeUndefined();
  expect((await archiveOf(server)).lost_records).toBeUndefined();
});

test.each(["comes back", "is deleted"])("an erasure waits until an unreadable job %s", async (ending) => {
  const server = await start();
  const [deleted, , kept] = await addFinished(server.rest, 0, 1, 2, 3);
  await backUp(server);
  const { path, at } = findInArchive(server.dir, "<job 2>")!;
  for (const text of ["<job 0>", "<job 2>"]) damageArchive(server.dir, text);
  expect((await server.rest.call("DELETE", `jobs/${deleted}`)).status).toBe(200);
  await letErasureRun(server);
  await server.advance(3_600_000);
  await letErasureRun(server);
  expect(["<secret 0>", "<secret 2>"].filter((text) => !findInArchive(server.dir, text))).toEqual([]);
  expect(server.lines.join("\n")).toContain("deleted jobs in the same file are not erased");

  if (ending === "is deleted") await server.rest.call("DELETE", `jobs/${kept}`);
  else writeFileSync(path, readFileSync(path).fill("<", at, at + 1), { flag: "r+" });
  await server.advance(300_000);
  await letErasureRun(server);
  expect((await server.rest.get(`jobs/${kept}`)).status).toBe(ending === "is deleted" ? 404 : 200);
  expect(findInArchive(server.dir, "<secret 0>")).toBeUndefined();
});

test("an erasure that a lost record delays is a condition until it has finished", async () => {
  const server = await start();
  const delays = async () => {
    const { conditions = [] } = (await server.rest.get("cluster/status")).json;
    return conditions.filter(({ kind }: { kind: string }) => kind === "erasure_delayed");
  };
  const [deleted, lost] = await addFinished(server.rest, 0, 1, 2);
  await backUp(server);
  damageArchive(server.dir, "<job 1>");
  await server.rest.delete(`jobs/${deleted}`);
  await letErasureRun(server);
  expect(await delays()).toEqual([]);
  await server.advance(2000);
  expect(await delays()).toMatchObject([{ message: expect.stringMatching(/deleted 22s ago.*damaged records/) }]);
  expect(findInArchive(server.dir, "<secret 0>")).toBeDefined();

  await server.rest.delete(`jobs/${lost}`);
  await letErasureRun(server);
  expect(findInArchive(server.dir, "<secret 0>")).toBeUndefined();
  expect(await delays()).toEqual([]);
});

test("damage in a record that no job needs is no loss", async () => {
  const server = await start();
  const [retried] = await addFinished(server.rest, 0, 1, 2);
  await server.rest.post(`jobs/${retried}/retry`);
  await backUp(server);
  damageArchive(server.dir, "<job 0>");
  await backUp(server);
  expect(await archiveOf(server)).toEqual({ repaired_records: 1 });
});

test("a tenant can neither delete nor list a damaged job that may belong to another tenant", async () => {
  const server = await start({ ...withoutSearch, "admin-password": "open sesame" });
  const headers = { "x-api-key": "open sesame" };
  const admin = server.rest.with(headers);
  const { api_key } = (await admin.post("auth/keys", { name: "shop", role: "admin", namespace: "shop" })).json;
  const tenant = server.rest.with({ "x-api-key": api_key });
  const [lost] = await addFinished(admin, 0);
  await backUp(server, headers);
  damageArchive(server.dir, "<job 0>");
  expect((await tenant.call("DELETE", `jobs/${lost}`)).json.error).toContain("Ask an admin");
  expect((await tenant.get("cluster/status")).json.nodes[0].archive).toBeUndefined();
  expect((await admin.call("DELETE", `jobs/${lost}`)).status).toBe(200);
});

test("a retried parent does not wait for a child whose record is lost", async () => {
  const server = await start();
  const { rest } = server;
  await rest.add("order");
  const { job_id: parent, fence } = await rest.take("order");
  const steps = [{ name: "pay", kind: "call", child: { queue: "pay" } }];
  await rest.post("steps", { updates: [{ job_id: parent, fence, start: steps }] });
  const { job_id: child } = await rest.take("pay");
  await rest.post(`fail/${child}`, { error: "no stock", final: true });
  await rest.post(`fail/${parent}`, { error: "no stock", reason: "exhausted", failed_steps: ["pay"] });
  await backUp(server);
  damageArchive(server.dir, "no stock");
  await rest.post(`jobs/${parent}/retry`);
  await rest.take("order");
  for (let second = 0; second < 3; second++) await server.advance(1000);
  // The record may still become readable, and the step must not fail before that is ruled out.
  expect((await rest.get(`jobs/${parent}/steps`)).json.steps).toMatchObject([{ state: "open" }]);
  await server.advance(60_000);
  for (let second = 0; second < 4; second++) await server.advance(1000);
  await expect
    .poll(async () => (await rest.get(`jobs/${parent}/steps`)).json.steps)
    .toMatchObject([{ state: "failed", child_job_id: child, error: expect.stringContaining("damaged") }]);
});

test("an export leaves out and names a job that has died of a lost payload", async () => {
  const server = await start();
  const { rest } = server;
  const lost = await rest.add("q", { payload: "<large>".repeat(500) });
  await backUp(server);
  damageArchive(server.dir, "<large>");
  await backUp(server);
  await server.advance(60_000);
  await rest.post("fetch", { queues: ["q"] });
  await server.idle();
  expect(await rest.job(lost)).toMatchObject({ state: "dead" });
  expect((await rest.get("admin/backup?format=json")).json).toMatchObject({ jobs: [], meta: { incomplete: true } });
  expect(server.lines).toContainEqual(expect.stringMatching(`the export leaves out a damaged job.*${lost}`));
});

test("a large payload that is unreadable for half a minute costs neither the job nor an attempt", async () => {
  const server = await start();
  const { rest } = server;
  const payload = "<large>".repeat(500);
  const id = await rest.add("q", { payload });
  await backUp(server);
  const { path, at } = findInArchive(server.dir, "<large>")!;
  damageArchive(server.dir, "<large>");
  for (let round = 0; round < 6; round++) {
    expect((await rest.get("queues/q")).json.dead).toBeFalsy();
    expect((await rest.post("fetch", { queues: ["q"] })).status).toBe(204);
    await server.advance(5000);
  }
  writeFileSync(path, readFileSync(path).fill("<", at, at + 1), { flag: "r+" });
  await server.idle();
  await server.advance(2000);
  expect(await rest.job(id)).toMatchObject({ state: "pending" });
  expect((await rest.post("fetch", { queues: ["q"] })).json).toMatchObject({ payload, attempt: 1 });
});

test("a backup does not count as the last one while it leaves out records that may still be repaired", async () => {
  const server = await start();
  await addFinished(server.rest, 0, 1);
  await backUp(server);
  const timeFile = join(server.dir, "last-backup");
  rmSync(timeFile);
  await server.advance(1);
  damageArchive(server.dir, "<job 0>");
  const check = vi.spyOn(ArchiveSegments.prototype, "check").mockRejectedValue(new Error("the repair must wait"));
  await backUp(server).finally(() => check.mockRestore());
  expect(existsSync(timeFile)).toBe(false);
  await backUp(server);
  expect(existsSync(timeFile)).toBe(true);
});

test.each([false, true])("damaged headers of large payloads name every job (after a restart: %s)", async (restarts) => {
  let server = await start({});
  const ids = [];
  for (let n = 0; n < 5; n++) ids.push(await server.rest.add("q", { payload: `<large ${n}>`.repeat(200) }));
  for (const id of ids) await server.rest.post(`jobs/${id}/cancel`);
  await backUp(server);
  if (restarts) await server.stop();
  damageBetween(server.dir, "<large 1>", "<large 3>");
  if (restarts) server = await start({}, server.dir);
  await backUp(server);

  for (const lost = ids.slice(1, 4); lost.length > 0;) {
    await expect.poll(async () => (await archiveOf(server)).lost_job_ids.sort()).toEqual(lost);
    await server.rest.call("DELETE", `jobs/${lost.pop()}`);
    await server.advance(1000);
  }
  await expect.poll(() => archiveOf(server)).toEqual({ checked_at: expect.any(String) });
  for (const id of [ids[0], ids[4]]) expect(await server.rest.job(id)).toMatchObject({ state: "cancelled" });
});

test.each([false, true])(
  "lost jobs are named, and erased with their payloads (after a restart: %s)",
  async (restarts) => {
    let server = await start({});
    const ids = [];
    for (let n = 0; n < 5; n++)
      ids.push(await server.rest.add("q", { payload: `<large ${n}>`.repeat(200), tags: { name: `<job ${n}>` } }));
    for (const id of ids) await server.rest.post(`jobs/${id}/cancel`);
    await server.idle();
    await backUp(server);
    // The open segment has its index only in memory, so a restart forgets which jobs the damaged headers belong to.
    if (restarts) await server.stop();
    damageBetween(server.dir, "<job 1>", "<job 3>");
    if (restarts) server = await start({}, server.dir);
    await backUp(server);

    const lost = ids.slice(1, 4);
    await expect.poll(async () => (await archiveOf(server)).lost_job_ids.sort()).toEqual(lost);
    for (const id of lost) {
      expect((await server.rest.get(`jobs/${id}`)).json.reason).toBe("DATA_LOST");
      expect((await server.rest.call("DELETE", `jobs/${id}`)).status).toBe(200);
    }
    await letErasureRun(server);
    await expect.poll(() => archiveOf(server)).toEqual({ checked_at: expect.any(String) });
    expect([0, 1, 2, 3, 4].filter((n) => findInArchive(server.dir, `<large ${n}>`))).toEqual([0, 4]);
    for (const n of [0, 4])
      expect(await server.rest.job(ids[n])).toMatchObject({ payload: `<large ${n}>`.repeat(200) });
  },
);

test("deleting a job whose payload is lost does not count as a repair", async () => {
  const server = await start();
  await addFinished(server.rest, 0);
  const lost = await server.rest.add("q", { payload: "<large>".repeat(500) });
  await backUp(server);
  damageArchive(server.dir, "<large>");
  await backUp(server);
  await server.rest.call("DELETE", `jobs/${lost}`);
  await server.advance(1000);
  expect(await archiveOf(server)).toEqual({});
});

test("a backup ends only when the IDs of the jobs that it lacks are known", async () => {
  const server = await start({});
  const [lost] = await addFinished(server.rest, 0, 1);
  await server.idle();
  await backUp(server);
  damageArchive(server.dir, "<job 0>");
  // The first search has to start a thread, which takes longer than the rest of this backup.
  await backUp(server);
  expect((await archiveOf(server)).lost_job_ids).toEqual([lost]);
});

test("a search index that has skipped a damaged job gets it when it is readable after a restart", async () => {
  const first = await start();
  const ids = await addFinished(first.rest, 0, 1);
  await backUp(first);
  await first.stop();
  const { path, at } = findInArchive(first.dir, "<job 0>")!;
  damageArchive(first.dir, "<job 0>");
  const searchAfterStart = async (): Promise<string[]> => {
    const server = await start({}, first.dir);
    await server.idle();
    const { jobs } = (await server.rest.post("jobs/search", { order: "asc" })).json;
    await server.stop();
    return jobs.map(({ id }: { id: string }) => id);
  };
  expect(await searchAfterStart()).toEqual([ids[1]]);
  writeFileSync(path, readFileSync(path).fill("<", at, at + 1));
  expect(await searchAfterStart()).toEqual(ids);
});
