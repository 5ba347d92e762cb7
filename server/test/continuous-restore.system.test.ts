// Restores from a bucket in memory, whose objects are intact, damaged or missing.
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { Bucket } from "../src/backup/continuous/bucket.js";
import { examineBackupFile } from "../src/index.js";
import { addAndUpload, dayMs, TestBucket } from "./backup-bucket.js";
import { cleanUpFromHere } from "./clean-up.js";
import { damageArchive, findInArchive } from "./damage-archive.js";
import { AdminRest, fillEverything } from "./everything.js";
import { temporaryDirectory } from "./harness.js";
import { complete } from "./sharded.js";
import { completeStep, discard } from "./step-updates.js";

beforeEach(cleanUpFromHere);

test.each(["1", "2"])(
  "a replay of every feature gives the same content as a backup file: %s shards",
  async (shards) => {
    const bucket = new TestBucket();
    const flags = { "raft-shards": shards, "admin-password": "secret", "webhook-allow-private": "true" };
    const server = await bucket.serve(flags, { objectBytes: 6000 });
    const rest = new AdminRest(server.port, "secret");
    const { jobs } = await fillEverything(rest);
    const file = join(temporaryDirectory(), "backup");
    const response = await fetch(`${server.url}/api/v1/admin/backup?format=archive`, {
      headers: { "x-api-key": "secret" },
    });
    writeFileSync(file, await response.bytes());
    rest.close();
    const atMs = server.clock.nowMs(); // A slow shutdown advances the clock, and the digest includes the time.
    await server.stop();
    const { meta: _, ...expected } = await examineBackupFile(file);
    const shares: number[] = [];
    const restored = await bucket.takeOver({ atMs, onProgress: (share) => shares.push(share) });
    expect(restored).toMatchObject(expected);
    expect([shares, shares.at(-1)]).toEqual([shares.toSorted((a, b) => a - b), 1]);
    const there = (await bucket.serve(flags, { dir: restored.dir })).rest.with({ "x-api-key": "secret" });
    expect((await there.job(jobs.active)).payload.long).toHaveLength(5000);
    expect((await there.job(jobs.completed)).result).toEqual({ sent: true });
  },
);

test("a moment within an object can be restored, before a queue was cleared and its archive was erased", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve({ "erase-within": "10s", retention: "5s" });
  await addAndUpload(server, 3, "x".repeat(2000));
  await complete(server.rest, "mail");
  await server.advance(100);
  const atMs = server.clock.nowMs();
  await server.advance(1);
  await server.rest.post("queues/mail/clear");
  for (let i = 0; i < 6; i++) await server.advance(5000);
  expect(await bucket.restore({ atMs })).toMatchObject({ liveJobs: 2, finishedJobs: 1, timeMs: atMs, warnings: [] });
  await server.stop();
  const latest = await bucket.takeOver();
  expect(latest).toMatchObject({ liveJobs: 0, finishedJobs: 0 });
  await expect(bucket.restore({ atMs: atMs + dayMs })).rejects.toThrow("it covers");
  const restored = await bucket.serve({}, { dir: latest.dir });
  await addAndUpload(restored, 1, "y".repeat(2000));
  expect((await restored.rest.take("mail")).payload).toBe("y".repeat(2000));
});

test("a time that a briefly wrong clock has passed too needs a choice, and each choice is exact", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server, 2);
  for (const ms of [dayMs / 12, -dayMs / 12]) {
    server.clock.shiftWallClock(ms);
    await addAndUpload(server, 3);
  }
  const atMs = server.clock.nowMs() - 1;
  await addAndUpload(server, 2);
  const hint = expect.stringMatching(/--occurrence 1 .* or --occurrence 2 /);
  await expect(bucket.restore({ atMs })).rejects.toMatchObject({ hint });
  await expect(bucket.restore({ atMs, occurrence: 3 })).rejects.toMatchObject({ hint });
  expect((await bucket.restore({ atMs, occurrence: 1 })).liveJobs).toBe(2);
  expect((await bucket.restore({ atMs, occurrence: 2 })).liveJobs).toBe(8);
});

test("a choice is possible although an idle shard has not recorded the wrong clock", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve({ "raft-shards": "2" });
  await addAndUpload(server, 2);
  for (const ms of [dayMs / 12, -dayMs / 12]) {
    server.clock.shiftWallClock(ms);
    await addAndUpload(server, 3);
  }
  const atMs = server.clock.nowMs() - 1;
  await addAndUpload(server, 20);
  const warnings = [expect.stringContaining("only once")];
  expect(await bucket.restore({ atMs, occurrence: 2 })).toMatchObject({ liveJobs: 8, warnings });
});

test("a clock that was briefly ahead does not hide a missing log object", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  for (const ms of [dayMs / 12, -dayMs / 12]) {
    server.clock.shiftWallClock(ms);
    await addAndUpload(server, 3);
  }
  const lost = bucket.paths("/log/").length;
  await addAndUpload(server);
  const atMs = server.clock.nowMs() - 1;
  await addAndUpload(server, 2);
  bucket.objects.delete(bucket.paths("/log/")[lost]);
  await expect(bucket.restore({ atMs, occurrence: 2 })).rejects.toThrow("is missing");
});

test("a base that was written while the clock was behind is not taken for an earlier moment", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await server.advance(dayMs - 900_000);
  await addAndUpload(server, 2);
  const atMs = server.clock.nowMs() - 1;
  await server.advance(1_800_000);
  await addAndUpload(server, 5);
  for (const ms of [-3_600_000, 3_600_000]) {
    server.clock.shiftWallClock(ms);
    await addAndUpload(server, 3);
  }
  expect(bucket.paths("bases")).toHaveLength(3);
  await expect(bucket.restore({ atMs })).rejects.toThrow("2 times");
  expect((await bucket.restore({ atMs, occurrence: 1 })).liveJobs).toBe(2);
});

test("a moment that is a base's own time includes the later entries of that millisecond", async () => {
  const bucket = new TestBucket();
  await addAndUpload(await bucket.serve(), 2);
  const [{ fromMs }] = await bucket.periods();
  expect((await bucket.restore({ atMs: fromMs })).liveJobs).toBe(1);
});

test("the time of a restore is that of the shard that is furthest behind", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve({ "raft-shards": "2" });
  const timeMs = server.clock.nowMs();
  bucket.failing = /shard-1/;
  await server.advance(20_000);
  expect(await bucket.copy().restore()).toMatchObject({ timeMs });
});

test("a job that was undoing its steps is restored in the middle of that rollback", async () => {
  const bucket = new TestBucket();
  const { rest, stop } = await bucket.serve();
  await rest.add("orders", { max_retries: 0 });
  const { job_id, fence } = await rest.take("orders");
  await completeStep(rest, { job_id, fence }, "charge", "x".repeat(5000), { undo: { queue: "refunds" } });
  await discard(rest, { job_id, fence }, "out of stock");
  // The undo gets its job when the leader has brought the step's large result.
  await expect.poll(async () => (await rest.get(`jobs/${job_id}/steps`)).json.steps[0].undos[0].job_id).toBeDefined();
  const before = await rest.get(`jobs/${job_id}/steps`);
  expect(before.json.steps[0].undos).toMatchObject([{ state: "started" }]);
  await stop();
  const restored = await bucket.serve({ "restore-if-empty": "true" });
  expect((await restored.rest.get(`jobs/${job_id}/steps`)).json.steps).toEqual(before.json.steps);
  expect(await restored.rest.take("refunds")).toMatchObject({ undoing: { job_id } });
});

test("a changed, missing or swapped object is named, and leaves no directory", async () => {
  const intact = new TestBucket();
  const server = await intact.serve();
  await server.advance(1000);
  const atMs = server.clock.nowMs();
  await addAndUpload(server, 3);
  await server.stop();
  const [second, third] = intact.paths("/log/").slice(-2);
  const failure = async (damage: (bucket: TestBucket) => unknown) => {
    const [bucket, parent] = [intact.copy(), temporaryDirectory()];
    await damage(bucket);
    const error = await bucket.restore({ dataDir: join(parent, "data") }).catch((cause) => cause);
    expect(readdirSync(parent)).toEqual([]);
    return `${error.message}; ${error.hint}`;
  };
  const advice = `repeat the restore with --at ${new Date(atMs).toISOString()}$`;
  const namesSecond = new RegExp(`${second.replace(/(log\/\d+).*/, "$1")}.*${advice}`);
  expect(await failure((bucket) => bucket.flipBit(second))).toMatch(namesSecond);
  expect(await failure((bucket) => bucket.delete(second))).toMatch(namesSecond);
  expect(await failure((bucket) => bucket.put(second, bucket.objects.get(third)!))).toMatch(namesSecond);
  expect(await failure((bucket) => bucket.delete(third))).toContain("is missing");
  for (const [path] of ["/parts/", "/bases/", "timelines/"].map((kind) => intact.paths(kind))) {
    expect(await failure((bucket) => bucket.delete(path))).toContain(`${path} is missing`);
    expect(await failure((bucket) => bucket.flipBit(path, 42))).toContain(`${path} has been changed`);
  }
  expect(await failure((bucket) => (bucket.keys = ["cd".repeat(32)]))).toContain("a different key");
  const changeHash = async ({ options, clock }: TestBucket) => {
    const bucket = new Bucket(options, clock);
    const text = (await bucket.get(second)).toString("latin1");
    await bucket.put(second, Buffer.from(text.replace('"low":', '"low":1'), "latin1"));
  };
  expect(await failure(changeHash)).toContain(`${second} leads to a different state`);
  intact.flipBit(second);
  expect((await intact.restore({ atMs })).liveJobs).toBe(1);
});

test("an older base replaces a damaged one", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server);
  await server.advance(dayMs);
  await addAndUpload(server);
  const part = bucket.paths("/parts/").at(-1)!;
  bucket.flipBit(part);
  expect(await bucket.restore()).toMatchObject({ liveJobs: 2, damagedObjects: [expect.stringContaining(part)] });
});

test("a payload that the server's disk has damaged comes back from the log, or else is reported", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  const payload = "will be damaged".repeat(100);
  await addAndUpload(first, 1, payload);
  await first.rest.get("admin/backup?format=archive"); // Without a snapshot, the restart would write the payload again.
  await first.stop();
  damageArchive(first.dir, payload);
  const server = await bucket.serve({}, { dir: first.dir });
  await server.advance(dayMs);
  await addAndUpload(server);
  expect(await bucket.restore()).toMatchObject({ liveJobs: 2, damagedRecords: 0, warnings: [] });
  await bucket.delete(bucket.paths("/bases/")[0]);
  const { warnings, ...restored } = await bucket.restore();
  expect(restored).toMatchObject({ liveJobs: 2, damagedRecords: 1 });
  expect(warnings.join()).toContain("damaged on the server's disk");
});

test("a base that lacks a damaged record is written again once that record is intact", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  const payload = "will be damaged".repeat(100);
  await addAndUpload(server, 1, payload);
  await server.rest.get("admin/backup?format=archive");
  const { path, at } = findInArchive(server.dir, payload)!;
  damageArchive(server.dir, payload);
  await server.advance(dayMs);
  const waitForBases = async (): Promise<string[]> => {
    for (let i = 0; i < 3; i++) await server.advance(600_000);
    return bucket.paths("/bases/");
  };
  const bases = await waitForBases();
  expect(bases).toHaveLength(2);
  writeFileSync(path, readFileSync(path).fill("w", at, at + 1), { flag: "r+" });
  expect(await waitForBases()).toHaveLength(3);
  await bucket.delete(bases[0]);
  expect(await bucket.restore()).toMatchObject({ liveJobs: 1, damagedRecords: 0 });
});

test("overlapping objects are accepted, unless they come from a cloned data directory", async () => {
  const bucket = new TestBucket();
  const first = await bucket.serve();
  const put = bucket.put.bind(bucket);
  bucket.put = (path, bytes) => put(path, bytes).then(() => Promise.reject(new Error("the response was lost")));
  await addAndUpload(first, 2);
  bucket.put = put;
  await first.stop();
  expect(bucket.paths("/log/")).toHaveLength(3);
  expect((await bucket.restore()).liveJobs).toBe(2);

  const [other, dir] = [bucket.copy(), temporaryDirectory()];
  cpSync(first.dir, dir, { recursive: true });
  await addAndUpload(await bucket.serve({}, { dir: first.dir }), 1, "one");
  await addAndUpload(await other.serve({}, { dir }), 1, "other");
  for (const path of other.paths("/log/")) await bucket.put(path, other.objects.get(path)!);
  await expect(bucket.restore()).rejects.toMatchObject({
    message: expect.stringMatching(/log\/\S+ and \S+log\/\S+ disagree about log entry/),
    hint: expect.stringMatching(/^stop one of them/),
  });
});
