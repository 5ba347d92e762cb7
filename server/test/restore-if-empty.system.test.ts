// How a server with a continuous backup starts on an empty, outdated or restored data directory.
import { cpSync, readdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ManualClock } from "@corvo/protocol";
import { beforeEach, expect, test, vi } from "vitest";
import { TemporaryFailure } from "../src/backup/continuous/errors.js";
import { recoverCluster } from "../src/index.js";
import { addAndUpload, backupStatus, dayMs, TestBucket } from "./backup-bucket.js";
import { cleanUpFromHere, cleanUps } from "./clean-up.js";
import { isInLog } from "./damage-archive.js";
import { serve, temporaryDirectory } from "./harness.js";
import { Receiver } from "./receiver.js";
import { complete } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const restoring = { "restore-if-empty": "true" };

/** Runs a server while the bucket is down, until it has five more jobs and has erased their log entries. */
async function runIntoGap(bucket: TestBucket, dir: string): Promise<void> {
  bucket.failing = /./;
  const server = await bucket.serve({ "erase-within": "10s" }, { dir });
  await addAndUpload(server, 5);
  await server.rest.delete(`jobs/${await server.rest.add("mail", { payload: "a secret" })}`);
  while (isInLog(dir, "a secret")) await server.advance(2000);
  await server.stop();
  bucket.failing = undefined;
}

test("an empty directory gets the backup or no server at all", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve(restoring);
  const id = await first.rest.add("mail");
  await first.stop();
  const dir = temporaryDirectory();
  await expect(bucket.serve({}, { dir })).rejects.toThrow("is empty, but s3://test contains a backup");
  await expect(bucket.serve({ ...restoring, "raft-shards": "2" }, { dir })).rejects.toThrow("--raft-shards 1");
  const start = (fault: Partial<TestBucket>) => Object.assign(bucket.copy(), fault).serve(restoring, { dir });
  await expect(start({ failing: /./ })).rejects.toThrow("is down");
  await expect(start({ failing: /log\/./ })).rejects.toThrow("is down");
  await expect(start({ keys: ["cd".repeat(32)] })).rejects.toThrow("a different key");
  await expect(start({ ignoresConditions: true })).rejects.toThrow("ignores conditional writes");
  expect(readdirSync(dir)).toEqual(["lock"]);

  const second = await bucket.serve(restoring, { dir });
  expect(await bucket.periods()).toMatchObject([{ timeline: 1, end: "stopped" }, { timeline: 2 }]);
  await second.stop();
  bucket.failing = /./;
  expect((await (await bucket.serve(restoring, { dir })).rest.job(id)).state).toBe("pending");
});

test("a takeover fails instead of waiting if the bucket goes down after the restore", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  const get = bucket.get.bind(bucket);
  let hasReadBase = false;
  bucket.get = (path) => {
    hasReadBase ||= path.includes("/parts/");
    return hasReadBase && path === "timelines" ? Promise.reject(new TemporaryFailure("503")) : get(path);
  };
  const pausesToRetry = bucket.clock.whenTimerIsSet(3000);
  await expect(Promise.race([bucket.serve(restoring), pausesToRetry])).rejects.toThrow("503");
  expect(bucket.paths("timelines/")).toHaveLength(1);
});

test("a disk that was rolled back does not start, even once its log is as long as the bucket's", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  await first.stop();
  const dir = temporaryDirectory();
  cpSync(first.dir, dir, { recursive: true });
  const second = await bucket.serve({}, { dir: first.dir });
  await addAndUpload(second);
  await second.stop();
  for (let i = 0; i < 3; i++) await expect(bucket.serve({}, { dir })).rejects.toThrow("rolled back");

  // It waits for a bucket that is only slow.
  const get = bucket.get.bind(bucket);
  const slow = vi.spyOn(bucket, "get").mockImplementationOnce(async (path) => {
    await nextTurn();
    bucket.clock.advance(30_000);
    await nextTurn();
    return get(path);
  });
  await expect(bucket.serve({}, { dir })).rejects.toThrow("rolled back");
  slow.mockRestore();

  // If it starts while the bucket is down, it rejects writes as soon as it finds out.
  bucket.failing = /./;
  const server = await bucket.serve({}, { dir });
  bucket.failing = undefined;
  for (let i = 0; i < 2; i++) await server.advance(5000);
  const { json } = await server.rest.post("enqueue", { queue: "mail" });
  expect(json).toMatchObject({ reason: "READ_ONLY", error: expect.stringContaining("rolled back") });
});

test.each(["1", "2"])("a recovery or restore that is behind its source does not start: %s shards", async (shards) => {
  const [bucket, flags] = [new TestBucket(), { "raft-shards": shards }];
  const first = await bucket.serve(flags);
  await first.stop();
  const lagging = temporaryDirectory();
  cpSync(first.dir, lagging, { recursive: true });
  const second = await bucket.serve(flags, { dir: first.dir });
  const [early, past] = [await bucket.restore(), await bucket.restore({ atMs: bucket.clock.nowMs() })];
  await addAndUpload(second);
  const crashed = bucket.copy();
  await second.stop();
  for (const dir of [lagging, first.dir]) await recoverCluster(dir);
  for (const dir of [lagging, early.dir])
    await expect(crashed.serve(flags, { dir }).then(() => {})).rejects.toThrow("a node that was behind");
  expect(crashed.paths("timelines/")).toHaveLength(1);
  for (const { dir } of [first, past])
    expect(await backupStatus(await bucket.copy().serve(flags, { dir }))).toMatchObject({ timeline: 2 });
});

test("a restore or recovery needs the bucket only for its first start, and a further recovery does not skip that", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  const [early, recovered] = [await bucket.restore(), await bucket.restore()];
  await addAndUpload(first);
  await first.stop();
  const current = await bucket.restore();
  await (await serve(withoutSearch, recovered.dir)).stop();
  await recoverCluster(recovered.dir);
  const start = ({ dir }: { dir: string }) => bucket.serve({}, { dir }).then((server) => server.stop());
  await expect
    .soft(
      bucket
        .copy()
        .serve({}, { dir: recovered.dir })
        .then(() => {}),
    )
    .rejects.toThrow("a node that was behind");

  bucket.failing = /./;
  for (const restored of [early, current]) await expect(start(restored)).rejects.toThrow("must first check");
  bucket.failing = undefined;
  await start(current);
  bucket.failing = /./;
  await start(current);
});

test("a trial restore with a shorter retention does not delete the history of a server that still runs", async () => {
  const bucket = new TestBucket();
  const live = await bucket.serve();
  const atMs = bucket.clock.nowMs();
  for (const ms of [dayMs, dayMs, 1000, 1000]) await live.advance(ms);
  const trial = await bucket.serve({ "backup-retention": "1h" }, { dir: (await bucket.restore()).dir });
  for (const ms of [1000, 15_000, 3_600_000]) await trial.advance(ms);
  expect(await bucket.restore({ atMs, timeline: 1 })).toMatchObject({ timeMs: atMs });
});

test("a directory whose timeline has expired does not become the newest timeline", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  await first.stop();
  for (const timeline of [2, 3]) {
    const server = await bucket.serve(restoring);
    await server.advance(8 * dayMs);
    await server.stop();
    await expect(bucket.serve({}, { dir: first.dir }).then(() => {})).rejects.toThrow(`timeline ${timeline}`);
    expect(bucket.paths("timelines/")).toEqual([`timelines/00000${timeline}`]);
  }
});

test("a disk that was rolled back is recognized after it has outgrown the bucket and erased its log", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  await first.stop();
  const dir = temporaryDirectory();
  cpSync(first.dir, dir, { recursive: true });
  const second = await bucket.serve({}, { dir: first.dir });
  await addAndUpload(second);
  await second.stop();
  await runIntoGap(bucket, dir);
  await expect(bucket.serve({}, { dir })).rejects.toThrow("rolled back");
});

test("a restored server does not wait for a base when it starts after a gap", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  const { dir, stop } = await bucket.serve(restoring);
  await stop();
  await runIntoGap(bucket, dir);
  const put = bucket.put.bind(bucket);
  const started = Promise.withResolvers<void>();
  bucket.put = async (path, ...rest) => {
    if (path.includes("/parts/")) await started.promise;
    return put(path, ...rest);
  };
  const server = await bucket.serve({}, { dir });
  started.resolve();
  await server.stop();
  expect(await bucket.restore()).toMatchObject({ timeline: 2, liveJobs: 5 });
});

test("a start that fails before its first base does not keep the next empty directory from starting", async () => {
  const bucket = new TestBucket();
  for (const liveJobs of [1, 2]) {
    bucket.failing = new RegExp(`^00000${2 * liveJobs - 1}.*parts/.`);
    await expect(bucket.serve(restoring)).rejects.toThrow("is down");
    bucket.failing = undefined;
    const starting = bucket.serve(restoring);
    await bucket.clock.whenTimerIsSet(2000);
    bucket.clock.jump(60_000);
    const server = await starting;
    await server.rest.add("mail");
    await server.stop();
    expect(await bucket.restore()).toMatchObject({ timeline: 2 * liveJobs, liveJobs });
  }
});

test("an older timeline does not stand in for one that has accepted jobs without a base", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  bucket.failing = /^000002.*parts\/./;
  const dir = temporaryDirectory();
  await expect(bucket.serve(restoring, { dir })).rejects.toThrow("is down");
  await addAndUpload(await bucket.serve(restoring, { dir }));
  await expect(bucket.restore()).rejects.toThrow("timeline 2 is the newest, but cannot be restored");
  expect((await bucket.restore({ timeline: 1 })).liveJobs).toBe(0);
});

test.each([1, 2])(
  "an outdated directory of timeline %i does not delete the other timeline's later jobs",
  async (number) => {
    const bucket = new TestBucket();
    const first = await bucket.serve();
    const second = await bucket.serve({}, { dir: (await bucket.restore()).dir });
    const [outdated, live] = number === 1 ? [first, second] : [second, first];
    await outdated.stop();
    await addAndUpload(live);
    await live.stop();
    bucket.clock.jump(8 * dayMs);
    const server = await bucket.serve({}, { dir: outdated.dir });
    await addAndUpload(server, 2);
    expect((await bucket.restore({ timeline: 3 - number })).liveJobs).toBe(1);
    if (number === 1) expect((await backupStatus(server)).problem).toContain("has the newer timeline 2");
  },
);

test("a new server waits until the previous one is silent, which then rejects writes", async () => {
  const bucket = new TestBucket();
  const previous = await bucket.serve(restoring);
  const clock = new ManualClock();
  const starting = bucket.serve(restoring, { clock });
  for (let i = 0; i < 3; i++) {
    await clock.whenTimerIsSet(2000);
    await previous.rest.add("mail");
    await previous.advance(40_000);
    clock.jump(40_000);
  }
  await clock.whenTimerIsSet(2000);
  expect(bucket.paths("timelines/")).toHaveLength(1);
  clock.jump(60_000);
  await starting;
  await previous.advance(60_000);
  const { json } = await previous.rest.post("enqueue", { queue: "mail" });
  expect(json).toMatchObject({ reason: "READ_ONLY", error: expect.stringContaining("taken its place") });
  expect((await fetch(`${previous.url}/readyz`)).status).toBe(503);
  await previous.stop();
  const again = await bucket.serve(restoring, { dir: previous.dir });
  expect((await again.rest.post("enqueue", { queue: "mail" })).json.reason).toBe("READ_ONLY");
  expect(await bucket.restore()).toMatchObject({ timeline: 2, liveJobs: 3 });
});

test("two servers that write at the same time both report it, and a restore needs a timeline", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  const second = await bucket.serve({}, { dir: (await bucket.restore()).dir });
  await first.rest.add("mail");
  for (let i = 0; i < 5; i++) {
    await first.advance(15_000);
    await second.idle();
  }
  expect((await backupStatus(first)).problem).toContain("another server is writing timeline 2");
  expect((await backupStatus(second)).problem).toContain("another server is writing timeline 1");
  await expect(bucket.restore()).rejects.toThrow("timelines 1 and 2 were written at the same time");
  expect((await bucket.restore({ timeline: 1 })).liveJobs).toBe(1);
});

test("--inspect shows a past moment, and neither changes nor sends anything", async () => {
  const bucket = new TestBucket();
  const receiver = await new Receiver().start();
  cleanUps.push(() => receiver.stop());
  receiver.behave = () => 500;
  const flags = { "webhook-allow-private": "true", retention: "1h" };
  const live = await bucket.serve(flags);
  await live.rest.post("webhooks", { url: receiver.url, events: ["completed"] });
  await live.rest.post("schedules", { name: "nightly", cron: "0 3 * * *", job: { queue: "reports" } });
  await addAndUpload(live, 2);
  const ids = [
    await complete(live.rest, "mail"),
    (await live.rest.take("mail")).job_id,
    await live.rest.add("mail", { delay: "1m" }),
  ];
  await live.idle();
  await live.stop();
  const { dir, liveJobs } = await bucket.restore();
  const objects = new Map(bucket.objects);

  bucket.clock.jump(2 * dayMs);
  const { rest, advance, stop } = await bucket.serve({ ...flags, inspect: "true" }, { dir });
  await advance(2 * dayMs);
  expect(await Promise.all(ids.map(async (id) => (await rest.job(id)).state))).toEqual([
    "completed",
    "active",
    "scheduled",
  ]);
  expect((await rest.get("cluster/status")).json).toMatchObject({ status: "frozen", live_jobs: liveJobs });
  expect((await rest.post("enqueue", { queue: "mail" })).json.reason).toBe("READ_ONLY");
  await expect(rest.take("mail")).rejects.toThrow("--inspect");
  await stop();
  expect(receiver.received).toHaveLength(1);
  expect(bucket.objects).toEqual(objects);
});
