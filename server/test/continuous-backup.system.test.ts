// What a server uploads, keeps and deletes, with a bucket in memory.
import { ManualClock, systemClock } from "@corvo/protocol";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { TemporaryFailure } from "../src/backup/continuous/errors.js";
import { resolveServerOptions } from "../src/index.js";
import { addAndUpload, backupKey, backupStatus, dayMs, TestBucket } from "./backup-bucket.js";
import { cleanUpFromHere } from "./clean-up.js";
import { isInLog } from "./damage-archive.js";

beforeEach(cleanUpFromHere);

test("the log is kept during an outage, which operators see, and the history has no gap afterwards", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve({}, { objectBytes: 1024 ** 2 });
  // Taking a backup file writes a snapshot, and deletes the log before the previous one.
  const writeSnapshot = async (): Promise<void> => {
    await server.rest.add("mail");
    await (await fetch(`${server.url}/api/v1/admin/backup?format=archive`)).arrayBuffer();
  };
  bucket.failing = /./;
  await addAndUpload(server, 1, "the first job");
  await addAndUpload(server, 44, "x".repeat(200_000));
  await writeSnapshot();
  await writeSnapshot();
  expect(isInLog(server.dir, "the first job")).toBe(true);
  expect(await backupStatus(server)).toMatchObject({ lag_ms: 45_000, problem: expect.stringContaining("is down") });
  const metrics = await (await fetch(`${server.url}/metrics`)).text();
  expect(metrics).toMatch(/^corvo_backup_lag_seconds 45$.*^corvo_condition{kind="backup_failing"} 1$/ms);
  expect(server.lines.join("\n")).toContain("error the continuous backup is failing or behind");

  bucket.failing = undefined;
  await server.advance(4000);
  await writeSnapshot();
  await addAndUpload(server, 2);
  await server.advance(15_000);
  expect(await backupStatus(server)).toEqual({ timeline: 1, lag_ms: 0 });
  expect(isInLog(server.dir, "the first job")).toBe(false);
  expect(bucket.paths("/bases/")).toHaveLength(1);
  expect((await bucket.restore()).liveJobs).toBe(50);
});

test.each([
  { outageSeconds: 70, ends: ["open"] },
  { outageSeconds: 100, ends: ["gap", "open"] },
])("an erasure waits for the bucket only for a while: $outageSeconds s", async ({ outageSeconds, ends }) => {
  const bucket = new TestBucket();
  const server = await bucket.serve({ "erase-within": "100s" });
  await addAndUpload(server);
  bucket.failing = /./;
  await server.rest.delete(`jobs/${await server.rest.add("mail", { payload: "a secret" })}`);
  for (let seconds = 0; seconds < outageSeconds; seconds += 5) await server.advance(5000);
  expect(isInLog(server.dir, "a secret")).toBe(ends.length === 1);
  const atMs = server.clock.nowMs();
  bucket.failing = undefined;
  await addAndUpload(server, 6);
  expect(isInLog(server.dir, "a secret")).toBe(false);
  expect((await bucket.periods()).map(({ end }) => end)).toEqual(ends);
  expect((await bucket.restore()).liveJobs).toBe(7);
  if (ends.length > 1) await expect(bucket.restore({ atMs })).rejects.toThrow(/does not contain .*; it covers .* to /);
});

test("the ticks of an idle server and of a lease wait for the next status", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server);
  const uploadsIn15Seconds = async (): Promise<number> => {
    await server.advance(1000);
    const before = bucket.paths("/log/").length;
    for (let i = 0; i < 15; i++) await server.advance(1000);
    return bucket.paths("/log/").length - before;
  };
  expect(await uploadsIn15Seconds()).toBe(1);
  await server.rest.take("mail", 600);
  expect(await uploadsIn15Seconds()).toBe(1);
});

test("retention keeps the whole period, and removes older bases, unfinished bases, timelines and keys", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  const flags = { "backup-retention": "2d", "restore-if-empty": "true" };
  const first = await bucket.serve(flags);
  await first.stop();
  bucket.keys.unshift("cd".repeat(32));
  const server = await bucket.serve(flags, { dir: first.dir });
  bucket.failing = /bases\/./;
  await server.advance(dayMs);
  expect(bucket.paths("/parts/")).toHaveLength(3);
  expect(bucket.paths("timelines/")).toHaveLength(2);
  bucket.failing = undefined;
  for (let day = 0; day < 4; day++) {
    await addAndUpload(server);
    await server.advance(dayMs);
  }
  bucket.keys.pop();
  expect(bucket.paths("timelines/")).toEqual(["timelines/000002"]);
  expect([bucket.paths("/bases/").length, bucket.paths("/parts/").length]).toEqual([3, 3]);
  expect((await bucket.restore({ atMs: server.clock.nowMs() - 2 * dayMs })).liveJobs).toBe(3);
});

test("a full bucket loses the parts of a failed base and its expired objects, also after a restart", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  const first = await bucket.serve({ "restore-if-empty": "true" });
  await addAndUpload(first);
  await first.advance(dayMs);
  bucket.full = /bases\/./;
  await first.advance(dayMs);
  expect.soft(bucket.paths("/parts/")).toHaveLength(3);
  await first.stop();
  bucket.full = /./;
  const server = await bucket.serve({}, { dir: first.dir });
  await server.advance(7 * dayMs);
  expect(bucket.paths("/parts/")).toHaveLength(1);
  bucket.full = undefined;
  await addAndUpload(server, 4);
  expect((await bucket.restore()).liveJobs).toBe(5);
});

test("a base and a restore outlast a temporary failure", async () => {
  const bucket = new TestBucket();
  const get = bucket.get.bind(bucket);
  let failures = 1;
  bucket.get = (path) =>
    /parts\/./.test(path) && failures-- > 0 ? Promise.reject(new TemporaryFailure("503")) : get(path);
  for (const clock of [bucket.clock, systemClock]) {
    const after = clock.after.bind(clock);
    const spy = vi
      .spyOn(clock, "after")
      .mockImplementation((ms, run, ...rest) => (ms === 3000 ? systemClock.after(0, run) : after(ms, run, ...rest)));
    onTestFinished(() => spy.mockRestore());
  }
  await addAndUpload(await bucket.serve());
  failures = 3;
  expect((await bucket.restore()).liveJobs).toBe(1);
});

test("a base from the future does not postpone the next one", async () => {
  const bucket = new TestBucket();
  bucket.clock.jump(365 * dayMs);
  const { dir, stop } = await bucket.serve();
  await stop();
  await addAndUpload(await bucket.serve({}, { dir, clock: new ManualClock() }), 3);
  expect(bucket.paths("/bases/")).toHaveLength(2);
});

test("a server writes a new base when its log has grown", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve({}, { objectBytes: 50_000, baseLogBytesMin: 100_000 });
  await addAndUpload(server, 1, "x".repeat(250_000));
  expect(bucket.paths("/bases/")).toHaveLength(2);
});

test.each([
  [{ "backup-url": "https://acme/corvo" }, "--backup-url: the URL must be s3://"],
  [{ "backup-url": "s3://id:hunter2@acme" }, "must not contain credentials"],
  [{ "backup-url": "file://relative" }, "file:///ABSOLUTE/PATH"],
  [{ "backup-url": "file:///data/backup", "data-dir": "/data" }, "lost together with the data directory"],
  [{ "backup-url": "" }, "--backup-url: must not be empty"],
  [{ "backup-url": undefined, "restore-if-empty": true }, "needs --backup-url"],
  [{ "backup-key": undefined }, "set CORVO_BACKUP_KEY"],
  [{ "backup-key": "hunter2" }, "64 hexadecimal digits"],
  [{ "backup-endpoint": "localhost:9000" }, "--backup-endpoint"],
  [{ "erase-within": "5s" }, "ten times --backup-interval"],
  [{ "restore-if-empty": true, "raft-bind": ":9000" }, "cannot be combined"],
  [{ inspect: true, "data-dir": "/nowhere" }, "/nowhere has no data"],
])("the flags %j are rejected without quoting a secret", (flags, message) => {
  const resolve = () => resolveServerOptions({ "backup-url": "s3://acme", "backup-key": backupKey, ...flags }, {});
  expect(resolve).toThrow(message);
  expect(resolve).not.toThrow("hunter2");
});

test("a key without a URL gets a notice", () => {
  const { notices } = resolveServerOptions({}, { CORVO_BACKUP_KEY: backupKey });
  expect(notices).toEqual([expect.stringContaining("add --backup-url")]);
});
