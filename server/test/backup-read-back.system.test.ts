// A continuous backup counts as healthy only for what it has read back from a bucket that may lose uploads.
import { beforeEach, expect, test } from "vitest";
import { Rng } from "../../packages/simulator/src/random.js";
import { Bucket } from "../src/backup/continuous/bucket.js";
import { addAndUpload, backupStatus, TestBucket } from "./backup-bucket.js";
import { cleanUpFromHere } from "./clean-up.js";
import { isInLog } from "./damage-archive.js";
import type { TestServer } from "./harness.js";

beforeEach(cleanUpFromHere);

async function pass(server: TestServer, seconds: number): Promise<void> {
  for (let i = 0; i < seconds; i++) await server.advance(1000);
}

test("lost log entries count as lag, end a restore with a warning, and are uploaded again", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server, 2);
  bucket.dropping = /log/;
  await addAndUpload(server, 2);
  bucket.dropping = undefined;
  await addAndUpload(server, 2);
  expect(await backupStatus(server)).toEqual({ timeline: 1, lag_ms: 6000 });
  expect(await bucket.restore()).toMatchObject({ liveJobs: 2, warnings: [expect.stringContaining("never reached")] });
  await pass(server, 9);
  expect((await backupStatus(server)).problem).toContain("but has not stored it");
  await pass(server, 1);
  expect(await backupStatus(server)).toEqual({ timeline: 1, lag_ms: 0 });
  expect(await bucket.restore()).toMatchObject({ liveJobs: 6, warnings: [], damagedObjects: [] });
  expect(bucket.paths("/bases/")).toHaveLength(1);
});

test("the log is kept until it has been read back, which an erasure does not wait 15 intervals for", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve({ "erase-within": "10s" });
  await server.rest.delete(`jobs/${await server.rest.add("mail", { payload: "a secret" })}`);
  await pass(server, 7);
  expect(isInLog(server.dir, "a secret")).toBe(false);

  bucket.dropping = /log/;
  for (let i = 0; i < 3; i++) {
    await addAndUpload(server, 1, "not confirmed");
    await server.rest.get("admin/backup?format=archive"); // This deletes the log before the previous snapshot.
  }
  bucket.dropping = undefined;
  await pass(server, 5);
  expect([(await bucket.restore()).liveJobs, bucket.paths("/bases/").length]).toEqual([3, 1]);
});

test.each(["", "/log/", "/parts/", "/bases/"])("the loss of all objects in '%s' leads to a new base", async (kind) => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server, 16);
  for (const path of bucket.paths(kind)) bucket.objects.delete(path);
  await pass(server, 14);
  expect((await backupStatus(server)).problem).toContain("until a new base has been uploaded");
  await pass(server, 1);
  expect(await backupStatus(server)).toEqual({ timeline: 1, lag_ms: 0 });
  expect(await bucket.restore()).toMatchObject({ liveJobs: 16, damagedObjects: [] });
});

test("the loss of an object that was confirmed long ago leads to a new base within an hour", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server, 32);
  bucket.objects.delete(bucket.paths("/log/")[5]);
  await server.advance(3_600_000);
  await pass(server, 3);
  expect(await bucket.restore()).toMatchObject({ liveJobs: 32, damagedObjects: [] });
});

test.each([/log/, /status/])("a shutdown repeats a lost upload of %s, or says that it has failed", async (pattern) => {
  for (const losses of [2, Infinity]) {
    const bucket = new TestBucket();
    const server = await bucket.serve();
    await server.rest.add("mail");
    let left = losses;
    const put = bucket.put.bind(bucket);
    bucket.put = async (path, ...rest) => (pattern.test(path) && left-- > 0) || put(path, ...rest);
    await server.stop();
    expect(server.lines.join().includes("keep the data directory")).toBe(losses === Infinity);
    expect(await bucket.periods()).toMatchObject([{ end: losses === Infinity ? "open" : "stopped" }]);
    if (losses < Infinity) expect((await bucket.restore()).liveJobs).toBe(1);
  }
});

test("a new build starts with a base, and names the old build for a moment that it replays differently", async () => {
  const bucket = new TestBucket();
  const old = await bucket.serve({}, { build: "0.5.0+old" });
  await addAndUpload(old, 2);
  const atMs = bucket.clock.nowMs() - 500;
  await old.stop();
  // A changed hash stands for a build whose engine gets another result.
  const [objects, path] = [new Bucket(bucket.options, bucket.clock), bucket.paths("/log/")[0]];
  const text = (await objects.get(path)).toString("latin1");
  await objects.put(path, Buffer.from(text.replace('"low":', '"low":1'), "latin1"));

  for (let start = 0; start < 2; start++) {
    const server = await bucket.serve({}, { dir: old.dir });
    await addAndUpload(server);
    expect(await bucket.restore()).toMatchObject({ liveJobs: 3 + start, damagedObjects: [] });
    await server.stop();
  }
  expect(bucket.paths("/bases/")).toHaveLength(2);
  await expect(bucket.restore({ atMs })).rejects.toThrow("is intact, but Corvo 0.5.0+old wrote");
});

test.each([1, 2, 3])("a healthy backup has every job from before its lag, whatever is lost: seed %i", async (seed) => {
  const [random, bucket, flags] = [new Rng(seed), new TestBucket(), { "raft-shards": "2" }];
  const limits = { objectBytes: 6000, baseLogBytesMin: 3000 };
  let server = await bucket.serve(flags, limits);
  const put = bucket.put.bind(bucket);
  bucket.put = async (path, ...rest) => (path.includes("shard") && random.oneIn(8)) || put(path, ...rest);
  const acknowledged: number[] = [];
  let checks = 0;
  for (let step = 0; step < 40; step++) {
    await server.rest.add("mail", { payload: "x".repeat(300) });
    acknowledged.push(bucket.clock.nowMs());
    await server.advance(1000 * (1 + random.below(5)));
    if (random.oneIn(10)) server = await server.stop().then(() => bucket.serve(flags, { ...limits, dir: server.dir }));
    const { problem, lag_ms } = await backupStatus(server);
    if (problem) continue;
    const due = acknowledged.filter((ms) => ms < bucket.clock.nowMs() - lag_ms);
    expect((await bucket.copy().restore()).liveJobs).toBeGreaterThanOrEqual(due.length);
    checks++;
  }
  expect(checks).toBeGreaterThan(5);
});
