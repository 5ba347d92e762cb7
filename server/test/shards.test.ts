import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "@corvo/protocol";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { examineBackupFile, recoverCluster, restoreDirectory } from "../src/index.js";
import { AdminRest, fillEverything, readEverything } from "./everything.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { type OneAndFour, oneAndFour, steady } from "./one-and-four.js";
import { runningClock } from "./running-clock.js";
import { everyRow, hour, queues, searchable } from "./shard-rows.js";

/** The same calls on servers with one and with four shards. Links between shards are in `shard-links.proof.test.ts`. */

/** A restore or recovery writes a log of the default size for each shard, so these tests use few. */
const restoredShards = scaled(2, 4);
const withoutSearch = { "read-view": "false" };

/** A stream pauses after a frame that got no jobs, so time has to pass. */
const clock = runningClock();
let pair: OneAndFour;
beforeAll(async () => {
  pair = await oneAndFour(
    { "idle-fetch-sleep": "20ms", "stream-max-fps": "0", "webhook-allow-private": "true" },
    (flags) => serve(flags, undefined, { clock }),
  );
});

everyRow(() => pair);

test("a bulk operation skips a job that has died again since its preview", async () => {
  await pair.same(async ({ rest }) => {
    const die = async (queue: string) => rest.post(`fail/${(await rest.take(queue, hour)).job_id}`, { error: "no" });
    const names = queues.slice(0, 3).map((queue) => `died-${queue}`);
    const ids: string[] = [];
    for (const queue of names) {
      ids.push(await rest.add(queue, { max_retries: 0 }));
      await die(queue);
    }
    await searchable(rest);
    const { token } = (await rest.post("jobs/bulk/preview", { action: "delete", filter: { queue_prefix: "died-" } }))
      .json;
    await sleep(clock, 1);
    await rest.post(`jobs/${ids[1]}/retry`);
    await die(names[1]);
    const { json } = await rest.post("jobs/bulk", { action: "delete", token, unchanged: true });
    expect([json.affected, (await rest.job(ids[1])).state]).toEqual([2, "dead"]);
    return json;
  });
});

/** Adds each job in a millisecond of its own, because jobs of different shards have no order within one. */
class OneByOne extends AdminRest {
  constructor(private readonly server: TestServer) {
    super(server.port, "secret");
  }

  override async add(queue: string, more?: Record<string, unknown>): Promise<string> {
    this.server.clock.advance(1);
    return super.add(queue, more);
  }
}

test("everything that a server has, and every list of it", async () => {
  const guarded = await oneAndFour({ "admin-password": "secret" });
  onTestFinished(async () => void (await Promise.all([guarded.one.stop(), guarded.four.stop()])));
  await guarded.same(async (server) => {
    const rest = new OneByOne(server);
    const { jobs } = await fillEverything(rest);
    await searchable(rest);
    const all = await readEverything(rest, jobs);
    rest.close();
    return all;
  });
});

test("a directory keeps its number of shards, its jobs and their IDs", async () => {
  const dir = temporaryDirectory();
  const first = await serve({ ...withoutSearch, "raft-shards": "3" }, dir);
  const ids = await Promise.all(queues.map((queue) => first.rest.add(queue)));
  expect(new Set(ids).size).toBe(ids.length);
  await first.stop();
  await expect(serve(withoutSearch, dir)).rejects.toThrow("the data have 3 shards, not 1; use --raft-shards 3");
  const second: TestServer = await serve({ ...withoutSearch, "raft-shards": "3" }, dir);
  for (const [i, id] of ids.entries()) expect((await second.rest.job(id)).queue).toBe(queues[i]);
  await second.stop();
  const single = temporaryDirectory();
  await (await serve(withoutSearch, single)).stop();
  await expect(serve({ ...withoutSearch, "raft-shards": "2" }, single)).rejects.toThrow(
    "the data have one shard, not 2",
  );
});

test.each(["1", "4"])("pages of events miss none after a restart, and come to an end (%s shards)", async (shards) => {
  const [flags, dir] = [{ ...withoutSearch, "raft-shards": shards }, temporaryDirectory()];
  const seen = new Set<string>();
  let after = 0;
  const page = async ({ rest }: TestServer, limit: number): Promise<boolean> => {
    const { json } = await rest.get(`cluster/events?types=enqueued&after_seq=${after}&limit=${limit}`);
    for (const { job_id } of json.events) seen.add(job_id);
    after = json.next_after_seq;
    return after < json.last_seq;
  };
  const first = await serve(flags, dir);
  // Shards apply these in the order of the request. After a start, those of one millisecond are in the order of the shards.
  const jobs = [...queues, ...queues].reverse().map((queue) => ({ queue }));
  const { jobIds } = await first.rpc.worker.enqueueBatch({ jobs });
  await page(first, 5);
  await first.stop();
  const second = await serve(flags, dir);
  for (let pages = 0; await page(second, 2); ) expect(++pages).toBeLessThanOrEqual(jobs.length);
  expect([...seen].sort()).toEqual([...jobIds].sort());
  await second.stop();
});

test("the data of a stopped node with several shards become a cluster of their own", async () => {
  const dir = temporaryDirectory();
  const flags = { ...withoutSearch, "raft-shards": String(restoredShards) };
  const former = await serve(flags, dir);
  const ids = await Promise.all(queues.map((queue) => former.rest.add(queue)));
  expect((await former.rest.post(`ack/${(await former.rest.take(queues[0], hour)).job_id}`)).status).toBe(200);
  await former.stop();
  const counts = { liveJobs: 5, finishedJobs: 1, queues: 6 };
  expect(await recoverCluster(dir, { examine: true })).toMatchObject(counts);
  expect(await recoverCluster(dir)).toMatchObject(counts);
  const { rest, stop } = await serve(flags, dir);
  for (const [i, id] of ids.entries()) expect((await rest.job(id)).queue).toBe(queues[i]);
  const steps = queues.map((queue) => ({ queue: `then-${queue}` }));
  await rest.post("enqueue", { ...steps[0], chain: { steps } });
  for (const { queue } of steps)
    expect((await rest.post(`ack/${(await rest.take(queue, hour)).job_id}`)).status).toBe(200);
  await stop();
});

test("a backup of all shards is restored with its chains, offline and over HTTP", async () => {
  const flags = { ...withoutSearch, "raft-shards": String(restoredShards) };
  const from = await serve(flags);
  const steps = queues.map((queue) => ({ queue: `saved-${queue}`, payload: { queue } }));
  await from.rest.post("enqueue", { ...steps[0], chain: { steps } });
  const ids = await Promise.all(queues.map((queue) => from.rest.add(queue)));
  const done = await from.rest.take(queues[0], hour);
  await from.rest.post(`ack/${done.job_id}`, { result: { done: true } });
  const read = async ({ rest }: TestServer) => [
    await Promise.all(ids.map(async (id) => (await rest.job(id)).state)),
    steady((await rest.get("queues")).json),
  ];
  const before = await read(from);
  const answer = await fetch(`http://127.0.0.1:${from.port}/api/v1/admin/backup?format=archive`);
  const bytes = Buffer.from(await answer.arrayBuffer());
  await from.stop();

  const dir = temporaryDirectory();
  const file = join(dir, "all.backup");
  writeFileSync(file, bytes);
  const examined = await examineBackupFile(file);
  expect(examined).toMatchObject({ liveJobs: queues.length, finishedJobs: 1 });
  expect(await restoreDirectory(file, join(dir, "data"))).toEqual(examined);
  const offline = await serve(flags, join(dir, "data"));
  const online = await serve(flags);
  expect((await online.rest.post("admin/restore", bytes)).json).toMatchObject({ status: "ok", finished_jobs: 1 });
  for (const server of [offline, online]) {
    expect(await read(server)).toEqual(before);
    for (const { queue, payload } of steps) {
      const { json } = await server.rest.post("fetch", {
        queues: [queue],
        worker_id: "w",
        hostname: "h",
        timeout: hour,
      });
      expect(json.payload).toMatchObject(payload);
      await server.rest.post(`ack/${json.job_id}`);
    }
    await server.stop();
  }
  const single = await serve(withoutSearch);
  const refused = await single.rest.post("admin/restore", bytes);
  expect([refused.status, refused.json.error]).toEqual([
    501,
    expect.stringContaining(`the backup has ${restoredShards} shards`),
  ]);
  await single.stop();
  const firstPartBytes = Number(/CORVOPARTS (\d+)/.exec(bytes.toString("latin1"))![1]);
  for (const end of [firstPartBytes, -5]) {
    writeFileSync(file, bytes.subarray(0, end));
    await expect(examineBackupFile(file)).rejects.toThrow(`its ${restoredShards} shards are incomplete`);
    await expect(restoreDirectory(file, join(dir, "cut"), { shards: restoredShards })).rejects.toThrow(
      "are incomplete",
    );
  }
});

test("a backup of one shard is divided among several, with everything and all IDs", async () => {
  const flags = { "admin-password": "secret" };
  const from = await serve(flags);
  const rest = new OneByOne(from);
  const { jobs } = await fillEverything(rest);
  const keyed = await rest.add("keyed", { idempotency_key: "kept" });
  await rest.post("budgets", { scope: "tag", target: "team=b", daily_usd: 1 });
  await searchable(rest);
  const before = steady(await readEverything(rest, jobs));
  const url = `http://127.0.0.1:${from.port}/api/v1/admin/backup?format=archive`;
  const answer = await fetch(url, { headers: { "x-api-key": "secret" } });
  const bytes = Buffer.from(await answer.arrayBuffer());
  rest.close();
  await from.stop();
  const dir = temporaryDirectory();
  writeFileSync(join(dir, "one.backup"), bytes);
  await restoreDirectory(join(dir, "one.backup"), join(dir, "data"), { shards: restoredShards });
  const to = await serve({ ...flags, "raft-shards": String(restoredShards) }, join(dir, "data"));
  const divided = new AdminRest(to.port, "secret");
  await searchable(divided);
  expect(steady(await readEverything(divided, jobs))).toEqual(before);
  for (const queue of queues)
    expect((await divided.post("enqueue", { queue, idempotency_key: "kept" })).json.job_id).toBe(keyed);
  // What was linked goes on: the next step of a chain, the callback of a batch, a job that waited for another one.
  for (const queue of ["family", "family", "batched", "after", "second"]) {
    const { json } = await divided.post("fetch", { queues: [queue], worker_id: "w2", hostname: "h", timeout: hour });
    expect([queue, (await divided.post(`ack/${json.job_id}`)).status]).toEqual([queue, 200]);
  }
  expect((await divided.post(`jobs/${jobs.dead}/retry`)).status).toBe(200);
  // The budget of a tag counts in every shard.
  for (const queue of queues.slice(0, 4)) {
    await divided.add(queue, { tags: { team: "b" } });
    const { json } = await divided.post("fetch", { queues: [queue], worker_id: "w2", hostname: "h", timeout: hour });
    await divided.post(`ack/${json.job_id}`, { usage: { cost_usd: 0.125 } });
  }
  expect((await divided.get("budgets")).text).toContain('"spent_usd":0.5');
  divided.close();
  await to.stop();
});
