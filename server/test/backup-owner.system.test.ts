// Who may write to a continuous backup, and how a server starts on an empty, outdated, foreign or restored directory.
import { cpSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ManualClock } from "@corvo/protocol";
import { beforeEach, expect, test, vi } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { RestoreWarnings, recoverCluster, restoreDirectory } from "../src/index.js";
import { addAndUpload, backupStatus, dayMs, TestBucket } from "./backup-bucket.js";
import { cleanUpFromHere, cleanUps } from "./clean-up.js";
import { isInLog } from "./damage-archive.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { Receiver } from "./receiver.js";
import { complete } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const restoring = { "restore-if-empty": "true" };

const enqueue = async ({ rest }: TestServer) => (await rest.post("enqueue", { queue: "mail" })).json;

/** Expects a start to fail without changing the bucket. */
async function expectRefusal(bucket: TestBucket, dir: string, message: string, flags = {}): Promise<void> {
  const objects = new Map(bucket.objects);
  await expect(bucket.serve(flags, { dir }).then(() => {})).rejects.toThrow(message);
  expect(bucket.objects).toEqual(objects);
}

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
  await expectRefusal(bucket, dir, "--raft-shards 1", { ...restoring, "raft-shards": "2" });
  await expectRefusal(bucket, dir, "contains a backup");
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

test("a server that was lost before its first base does not block --restore-if-empty", async () => {
  const bucket = new TestBucket();
  bucket.full = /parts/;
  await expect(bucket.serve(restoring)).rejects.toThrow("is full");
  bucket.full = undefined;
  await expectRefusal(bucket, temporaryDirectory(), "contains no complete backup");
  const starting = bucket.serve(restoring);
  await Promise.race([starting, bucket.clock.whenTimerIsSet(2000)]);
  bucket.clock.jump(60_000);
  const server = await starting;
  await addAndUpload(server);
  expect(await bucket.restore()).toMatchObject({ timeline: 2, liveJobs: 1 });

  // A backup that has lost its base is not a new one.
  bucket.full = /parts/;
  for (const path of bucket.paths("/bases/")) bucket.objects.delete(path);
  await server.advance(15_000);
  await expectRefusal(bucket.copy(), temporaryDirectory(), "contains no complete backup", restoring);
});

test("--restore-if-empty does not hide that a server with jobs was lost before its first base", async () => {
  const bucket = new TestBucket();
  const first = await serve(withoutSearch);
  await first.rest.add("mail");
  await first.stop();
  bucket.full = /parts/;
  await addAndUpload(await bucket.serve(restoring, { dir: first.dir }));
  const lost = Object.assign(new TestBucket(), { objects: new Map(bucket.objects) });
  const starting = lost.serve(restoring).then(() => "serves", String);
  await Promise.race([starting, lost.clock.whenTimerIsSet(2000)]);
  lost.clock.jump(60_000);
  expect(await starting).toContain("contains no complete backup");
});

test("a first start keeps a shard's folder that links to another disk", async () => {
  const [dir, disk] = [temporaryDirectory(), temporaryDirectory()];
  symlinkSync(disk, join(dir, "shard-01"));
  await new TestBucket().serve({ "raft-shards": "2" }, { dir });
  expect(readdirSync(disk)).toContain("identity");
});

test("a directory of another cluster does not start, or stops as soon as it reaches the bucket", async () => {
  const bucket = new TestBucket();
  const owner = await bucket.serve();
  await addAndUpload(owner, 2);
  const drill = await bucket.restore();
  await expectRefusal(bucket, drill.dir, "s3://test belongs to cluster");
  await owner.stop();
  const { dir, stop } = await serve(withoutSearch);
  await stop();
  await expectRefusal(bucket, dir, "s3://test belongs to cluster", restoring);
  await expectRefusal(Object.assign(bucket.copy(), { keys: ["cd".repeat(32)] }), dir, "s3://test belongs to cluster");

  const objects = new Map(bucket.objects);
  bucket.failing = /./;
  const other = await bucket.serve({}, { dir });
  await other.rest.add("mail");
  bucket.failing = undefined;
  for (const ms of [5000, 8 * dayMs, 1000]) await other.advance(ms);
  expect(await enqueue(other)).toMatchObject({ reason: "READ_ONLY", error: expect.stringContaining("belongs to") });
  await other.stop();
  expect(bucket.objects).toEqual(objects);
});

test("a node with data serves while its bucket hangs, and the owner writes nothing with a wrong key", async () => {
  const bucket = new TestBucket();
  const { dir, stop } = await bucket.serve();
  await stop();
  const [hanging, asked] = [bucket.copy(), Promise.withResolvers<void>()];
  hanging.get = () => new Promise(() => asked.resolve());
  const starting = hanging.serve({}, { dir });
  await asked.promise;
  bucket.clock.jump(60_000);
  const server = await starting;
  await server.rest.add("mail");
  const stopping = server.stop();
  await bucket.clock.whenTimerIsSet(20_000);
  bucket.clock.jump(20_000);
  await stopping;

  const objects = new Map(bucket.objects);
  bucket.keys = ["cd".repeat(32)];
  const again = await bucket.serve({}, { dir });
  await addAndUpload(again);
  expect((await backupStatus(again)).problem).toContain("a different key");
  expect(bucket.objects).toEqual(objects);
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

  // It waits for a bucket that is only slow, even if other nodes could join it.
  const flags = { "raft-bind": `127.0.0.1:${await freePort()}` };
  const get = bucket.get.bind(bucket);
  const slow = vi.spyOn(bucket, "get").mockImplementationOnce(async (path) => {
    await nextTurn();
    bucket.clock.advance(30_000);
    await nextTurn();
    return get(path);
  });
  await expect(bucket.serve(flags, { dir }).then(() => {})).rejects.toThrow("rolled back");
  slow.mockRestore();

  // If it starts while the bucket is down, it rejects writes as soon as it finds out.
  bucket.failing = /./;
  const server = await bucket.serve({}, { dir });
  bucket.failing = undefined;
  for (let i = 0; i < 2; i++) await server.advance(5000);
  const { json } = await server.rest.post("enqueue", { queue: "mail" });
  expect(json).toMatchObject({ reason: "READ_ONLY", error: expect.stringContaining("rolled back") });
});

test.each([3, 16])("of two copies of a directory that both run, the one that is %i jobs behind stops", async (jobs) => {
  const bucket = new TestBucket();
  const original = await bucket.serve();
  await addAndUpload(original);
  const dir = temporaryDirectory();
  cpSync(original.dir, dir, { recursive: true });
  const copy = await bucket.serve({}, { dir, clock: new ManualClock() });
  await addAndUpload(copy, jobs);
  await original.advance(15_000);
  expect((await enqueue(original)).error).toContain("rolled back or copied");
});

test("a server that a copy has stopped can keep its jobs by following its error", async () => {
  const bucket = new TestBucket();
  const original = await bucket.serve();
  const dir = temporaryDirectory();
  cpSync(original.dir, dir, { recursive: true });
  const copy = await bucket.serve({}, { dir, clock: new ManualClock() });
  await addAndUpload(copy, 16);
  const id = await original.rest.add("mail");
  await original.advance(15_000);
  const hint = original.lines.find((line) => line.includes("has stopped serving"));
  expect(hint).toMatch(/stop any other server.*jobs that the backup lacks.*restart.*corvo cluster recover.*`mv /s);
  await Promise.all([copy.stop(), original.stop()]);
  await recoverCluster(original.dir, bucket.takeover);
  expect((await (await bucket.serve({}, { dir: original.dir })).rest.job(id)).state).toBe("pending");
});

test("a copy of the owner's directory does not spoil the backup of the server that keeps running", async () => {
  const bucket = new TestBucket();
  const original = await bucket.serve();
  const dir = temporaryDirectory();
  cpSync(original.dir, dir, { recursive: true });
  const copy = await bucket.serve({}, { dir, clock: new ManualClock() });
  await addAndUpload(original, 2, "only in the original");
  await addAndUpload(copy, 32);
  expect((await backupStatus(copy)).problem).toBeUndefined();
  expect((await bucket.restore()).liveJobs).toBe(32);
});

test.each(["1", "2"])("a takeover says so if its data is behind the bucket: %s shards", async (shards) => {
  const [bucket, flags] = [new TestBucket(), { "raft-shards": shards }];
  const first = await bucket.serve(flags);
  const file = join(temporaryDirectory(), "backup");
  writeFileSync(file, await (await fetch(`${first.url}/api/v1/admin/backup?format=archive`)).bytes());
  await first.stop();
  const [lagging, fromFile] = [temporaryDirectory(), temporaryDirectory()];
  cpSync(first.dir, lagging, { recursive: true });
  const second = await bucket.serve(flags, { dir: first.dir });
  await addAndUpload(second);
  const crashed = bucket.copy();
  await second.stop();
  for (const dir of [first.dir, lagging, fromFile]) {
    const [copy, warnings] = [crashed.copy(), new RestoreWarnings()];
    const request = { ...copy.takeover, warnings };
    await (dir === fromFile ? restoreDirectory(file, dir, request) : recoverCluster(dir, request));
    expect(warnings.sentences()).toEqual(dir === first.dir ? [] : [expect.stringContaining("--timeline 1")]);
    const server = await copy.serve(flags, { dir });
    await server.advance(6 * dayMs);
    expect(await backupStatus(server)).toMatchObject({ timeline: 2 });
    await server.stop();
    expect((await copy.restore({ timeline: 1 })).liveJobs).toBe(1);
  }
});

test("a takeover stops a running owner, and includes everything that it has acknowledged", async () => {
  const bucket = new TestBucket();
  const previous = await bucket.serve();
  await addAndUpload(previous);
  const { clock, onWait } = bucket.takeover;
  (clock as ManualClock).shiftWallClock(120_000); // The clocks of two machines need not agree.
  const runMeanwhile = async (ms: number): Promise<void> => {
    await addAndUpload(previous, 2);
    await previous.rest.add("mail");
    await previous.advance(ms - 2000);
    onWait!(ms);
  };
  const restored = await bucket.takeOver({ clock, onWait: (ms) => void runMeanwhile(ms) });
  expect(restored).toMatchObject({ liveJobs: 4, warnings: [] });
  expect(await enqueue(previous)).toMatchObject({ reason: "READ_ONLY", error: expect.stringContaining("timeline 2") });
  expect((await fetch(`${previous.url}/readyz`)).status).toBe(503);
  await previous.stop();
  await expectRefusal(bucket, previous.dir, "timeline 2");
  await addAndUpload(await bucket.serve({}, { dir: restored.dir }));
  expect(await bucket.restore()).toMatchObject({ timeline: 2, liveJobs: 5 });
});

test("both sides say so if a replaced owner cannot upload its last changes", async () => {
  const bucket = new TestBucket();
  const previous = await bucket.serve();
  await previous.rest.add("mail");
  expect((await bucket.takeOver()).warnings).toEqual([expect.stringContaining("has not confirmed that it stopped")]);
  expect((await bucket.periods())[0]).toMatchObject({ timeline: 1, end: "replaced" });
  bucket.full = /./;
  await previous.advance(15_000);
  expect(previous.lines.join("\n")).toContain("without having uploaded the latest changes");
});

test("an owner that is replaced just before its shutdown uploads its last changes", async () => {
  const bucket = new TestBucket();
  const previous = await bucket.serve();
  await bucket.takeOver();
  await previous.rest.add("mail");
  bucket.clock.jump(15_000);
  await previous.stop();
  expect((await bucket.restore({ timeline: 1 })).liveJobs).toBe(1);
});

test("a replaced owner does not bring back a timeline that has expired", async () => {
  const bucket = new TestBucket();
  const previous = await bucket.serve({}, { clock: new ManualClock() });
  const next = await bucket.serve({}, { dir: (await bucket.takeOver()).dir });
  for (const ms of [8 * dayMs, 1000]) await next.advance(ms);
  await previous.rest.add("mail");
  await previous.advance(15_000);
  await previous.stop();
  expect(bucket.paths("000001-")).toEqual([]);
});

test("a restored directory that was never started can be recovered", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  const warnings = new RestoreWarnings();
  const { index } = await recoverCluster((await bucket.restore()).dir, { ...bucket.takeover, warnings });
  expect(index).toBe(0);
  expect(warnings.sentences()).toEqual([expect.stringContaining("may lack changes")]);
});

test("a takeover that fails or loses a race changes no owner, and one that never starts hides no jobs", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  await addAndUpload(first);
  await first.stop();
  const damaged = bucket.copy();
  damaged.flipBit(damaged.paths("/parts/")[0]);
  await expect(damaged.takeOver()).rejects.toThrow("has been changed");
  expect(damaged.paths("timelines/")).toHaveLength(1);
  const results = await Promise.allSettled([bucket.takeOver(), bucket.takeOver()]);
  expect(results.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  expect(await bucket.takeOver()).toMatchObject({ liveJobs: 1, warnings: [expect.stringContaining("timeline 2 has")] });
  const starting = bucket.serve(restoring);
  await bucket.clock.whenTimerIsSet(2000);
  bucket.clock.jump(60_000);
  await (await starting).stop();
  expect(await bucket.restore()).toMatchObject({ timeline: 4, liveJobs: 1, warnings: [] });
});

test("a takeover that is interrupted while it waits says that it has replaced the owner", async () => {
  const bucket = new TestBucket();
  await addAndUpload(await bucket.serve());
  const interruption = new AbortController();
  const takingOver = bucket.takeOver({ signal: interruption.signal, onWait: () => interruption.abort() });
  await expect(takingOver).rejects.toThrow(/^interrupted.*already lost s3:\/\/test/);
});

test("a replaced owner deletes nothing, and does not return after its timeline has expired", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve({ "backup-retention": "1h" });
  for (const ms of [dayMs, 1000, 1000, 3_590_000]) await first.advance(ms);
  const { dir } = await bucket.takeOver();
  const bases = bucket.paths("/bases/");
  for (const ms of [12_000, 3_600_000]) await first.advance(ms);
  expect([bases.length, bucket.paths("/bases/")]).toEqual([2, bases]);
  await first.stop();
  const second = await bucket.serve({}, { dir });
  for (const ms of [8 * dayMs, 1000]) await second.advance(ms);
  await second.stop();
  expect(bucket.paths("timelines/")).toEqual(["timelines/000002"]);
  await expectRefusal(bucket, first.dir, "timeline 2");
});

test("a running server with a backup rejects a restore, because the result would not own the bucket", async () => {
  const { url } = await new TestBucket().serve();
  const body = await (await fetch(`${url}/api/v1/admin/backup?format=archive`)).bytes();
  const response = await fetch(`${url}/api/v1/admin/restore`, { method: "POST", body });
  expect(await response.text()).toContain("--take-over --backup-url s3://test");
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
  expect(json).toMatchObject({ reason: "READ_ONLY", error: expect.stringContaining("timeline 2") });
  expect(await bucket.restore()).toMatchObject({ timeline: 2, liveJobs: 3 });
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
