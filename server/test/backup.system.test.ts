import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:http2";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { ArchiveSegments, BackupEncoder, type BackupMeta, nodeDisk, openBackup, readBackup } from "@corvo/storage";
import { expect, it, onTestFinished, vi } from "vitest";
import { headerFields } from "../../packages/engine/src/core/snapshot/format.js";
import { scaled } from "../../tools/scale.js";
import { staging } from "../src/backup/restore.js";
import { examineBackupFile, restoreDirectory } from "../src/index.js";
import { steady } from "./everything.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { withoutSearch } from "./small-files.js";

/** Jobs in every state, with history, and queues with settings. */
async function fill(server: TestServer): Promise<Record<string, string>> {
  const { rest } = server;
  const ids: Record<string, string> = {};
  ids.completed = await rest.add("mail", { payload: { n: 1 }, tags: { team: "a" } });
  const done = await rest.take("mail");
  await rest.post(`ack/${done.job_id}`, { result: { sent: true }, fence: done.fence });
  ids.dead = await rest.add("mail", { payload: { n: 2 }, max_retries: 0 });
  const failing = await rest.take("mail");
  await rest.post(`fail/${failing.job_id}`, { error: "no such address", backtrace: "at mail.ts:1" });
  ids.cancelled = await rest.add("mail");
  await rest.post(`jobs/${ids.cancelled}/cancel`);
  ids.active = await rest.add("work", { payload: { long: "x".repeat(5000) } });
  await rest.take("work", 600);
  ids.held = await rest.add("work");
  await rest.post(`jobs/${ids.held}/hold`);
  ids.scheduled = await rest.add("work", { scheduled_at: new Date(Date.now() + 3_600_000).toISOString() });
  ids.retrying = await rest.add("slow", { max_retries: 5, retry_base_delay: "1h" });
  const again = await rest.take("slow");
  await rest.post(`fail/${again.job_id}`, { error: "later" });
  ids.pending = await rest.add("mail", { unique_key: "only", priority: "high" });
  await rest.post("queues/work/concurrency", { max: 3 });
  await rest.post("queues/mail/pause");
  return ids;
}

function download(
  server: TestServer,
  path = "/api/v1/admin/backup?format=archive",
): Promise<{ status: number; bytes: Buffer }> {
  return new Promise((resolve, reject) => {
    request({ host: "127.0.0.1", port: server.port, path }, (response) => {
      const parts: Buffer[] = [];
      response.on("data", (part: Buffer) => parts.push(part));
      response.on("error", reject);
      response.on("end", () => resolve({ status: response.statusCode ?? 0, bytes: Buffer.concat(parts) }));
    })
      .on("error", reject)
      .end();
  });
}

async function everything(server: TestServer, ids: Record<string, string>) {
  const jobs: Record<string, unknown> = {};
  for (const [state, id] of Object.entries(ids)) {
    const job = await server.rest.job(id);
    expect(job.state).toBe(state);
    delete job.lease_expires_at; // serving time continues from its saved value
    jobs[state] = job;
  }
  return { jobs, queues: steady((await server.rest.get("queues")).json) };
}

it("a backup made while the node works is restored to the same content, offline and over HTTP", async () => {
  const source = await serve(withoutSearch);
  const ids = await fill(source);
  const before = await everything(source, ids);
  const { status, bytes } = await download(source);
  expect(status).toBe(200);
  const dir = temporaryDirectory();
  const file = join(dir, "a.backup");
  writeFileSync(file, bytes);
  const examined = await examineBackupFile(file);
  expect(examined).toMatchObject({ liveJobs: 5, finishedJobs: 3, queues: 3 });

  const target = join(dir, "data");
  const restored = await restoreDirectory(file, target);
  expect(restored.contentDigest).toBe(examined.contentDigest);
  await expect(restoreDirectory(file, target)).rejects.toThrow(/already has data.*it holds \d+ jobs/);
  const offline = await serve(withoutSearch, target);
  expect(await everything(offline, ids)).toEqual(before);
  // A new cluster, with fences that the old one never issues.
  await offline.rest.post("queues/mail/resume");
  const taken = await offline.rest.take("mail");
  expect(taken.job_id).toBe(ids.pending);
  expect(taken.fence).toBeGreaterThan(2 ** 32);
  await offline.stop();
  const whose = (path: string): string =>
    JSON.parse(readFileSync(join(path, "identity"), "utf8").split("\n")[0]).clusterId;
  expect(whose(target)).not.toBe(whose(source.dir));

  const empty = await serve(withoutSearch);
  const answer = await empty.rest.post("admin/restore", bytes);
  expect(answer.json).toMatchObject({
    status: "ok",
    live_jobs: 5,
    finished_jobs: 3,
    content_digest: examined.contentDigest,
    cluster_id: whose(source.dir),
  });
  expect(await everything(empty, ids)).toEqual(before);
  expect(readdirSync(empty.dir)).not.toContain(staging);
  expect(readdirSync(empty.dir)).not.toContain("before-restore"); // it was empty
  await empty.stop();
  await source.stop();
});

/** The valid backup of `dir`, modified and sealed again by an expert. */
async function forged(
  dir: string,
  tamper: (chunk: Uint8Array, view: DataView) => unknown,
  meant = (meta: BackupMeta): BackupMeta => meta,
): Promise<Buffer> {
  const file = await nodeDisk(dir).open("good", "read");
  const encoder = new BackupEncoder(meant(await openBackup(file)), "0123456789abcdef");
  const parts = [...encoder.begin()];
  for await (const step of readBackup(file)) {
    if (step.type === "chunk") {
      const chunk = new Uint8Array(step.bytes);
      tamper(chunk, new DataView(chunk.buffer));
      parts.push(encoder.chunk(chunk));
    } else if (step.type === "record") parts.push(encoder.record(step.record) ?? new Uint8Array(0));
  }
  await file.close();
  return Buffer.concat([...parts, ...encoder.end()]);
}

it("a hostile archive changes nothing", async () => {
  const source = await serve(withoutSearch);
  await fill(source);
  const { bytes } = await download(source);
  const other = await serve(withoutSearch);
  await fill(other);
  const { bytes: foreign } = await download(other);
  await other.stop();
  const empty = await serve(withoutSearch);
  const content = (): string[] =>
    readdirSync(empty.dir, { recursive: true })
      .map(String)
      .filter((name) => !/reserve|^log\/|^view\b/.test(name)) // filled slowly
      .sort();
  // A backup cuts the first snapshot, which would otherwise appear 30 s after the start.
  await (await fetch(`${empty.url}/api/v1/admin/backup?format=archive`)).arrayBuffer();
  const at = content();
  const tar = Buffer.alloc(1024);
  tar.write("../../etc/passwd", 0);
  tar.write("ustar", 257);
  const parts = (b: Buffer): Buffer => Buffer.from(b);
  const hostile: Record<string, Buffer> = {
    "cut off": bytes.subarray(0, bytes.length - 1),
    "cut in the middle": bytes.subarray(0, bytes.length >> 1),
    "its header only": bytes.subarray(0, 4096),
    "more behind its end": Buffer.concat([bytes, Buffer.from("x")]),
    twice: Buffer.concat([bytes, bytes]),
    "the end of another cluster's": Buffer.concat([bytes.subarray(0, 8192), foreign.subarray(8192)]),
    "the header of another cluster": Buffer.concat([foreign.subarray(0, 4096), bytes.subarray(4096)]),
    "a file of a data directory": readFileSync(
      join(source.dir, "log", readdirSync(join(source.dir, "log")).find((name) => name.endsWith(".seg"))!),
    ),
  };
  // Flips single bits, some in every type of record.
  const flips = scaled(30, 600);
  for (let i = 0; i < flips; i++) {
    const flipped = parts(bytes);
    const byte = 8 + Math.floor((i * (bytes.length - 9)) / (flips - 1));
    flipped[byte] ^= 1 << (i % 8);
    hostile[`bit ${i % 8} of byte ${byte} of ${bytes.length}`] = flipped;
  }
  // A record that claims a length of 4 GiB.
  const bomb = parts(bytes);
  bomb.writeUInt32LE(0xffffffff, 4096 + 4);
  hostile.bomb = bomb;
  // Complete and with valid checksums, but with an impossible state: rows without pages, a circular list, text that
  // does not exist.
  const dir = temporaryDirectory();
  writeFileSync(join(dir, "good"), bytes);
  hostile["rows without pages"] = await forged(
    dir,
    (_chunk, view) =>
      view.getUint32(4, true) === 1 && view.setFloat64(16 + headerFields.indexOf("jobRows") * 8, 1e15, true),
  );
  hostile["text without end"] = await forged(
    dir,
    (_chunk, view) => view.getUint32(4, true) === 4 && view.setUint32(12, 0xfffffff8, true),
  );
  hostile["pages of noise"] = await forged(
    dir,
    (chunk, view) => view.getUint32(4, true) === 3 && view.getUint32(8, true) === 0 && chunk.fill(1, 16, 4000),
  );
  hostile["another index"] = await forged(
    dir,
    () => {},
    (meta) => ({ ...meta, index: meta.index + 1 }),
  );
  hostile["metadata that are null"] = await forged(
    dir,
    () => {},
    (meta) => ({ ...meta, toJSON: () => null }),
  );
  for (const [what, archive] of Object.entries(hostile)) {
    const { status, json } = await empty.rest.post("admin/restore", archive);
    expect([what, status, json.code]).toEqual([what, 400, "BACKUP_DAMAGED"]);
  }
  const wrong = await empty.rest.post(`admin/restore?cluster_id=${"0".repeat(32)}`, bytes);
  expect([wrong.status, wrong.json.code]).toEqual([400, "BACKUP_DAMAGED"]);
  // Formats with paths and links are rejected.
  for (const foreign of [
    tar,
    Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 1, 2, 3]),
    Buffer.from("PK\u0003\u0004rest"),
  ]) {
    expect((await empty.rest.post("admin/restore", foreign)).status).toBe(400);
  }
  expect(content()).toEqual(at);
  rmSync(join(dir, "good"));
  writeFileSync(join(dir, "bad"), hostile.bomb);
  await expect(restoreDirectory(join(dir, "bad"), join(dir, "data"))).rejects.toThrow("cannot be used");
  expect(readdirSync(dir)).toEqual(["bad"]);
  await empty.stop();
  await source.stop();
});

it("Corvo's JSON: all jobs, with and without documents; every one comes back as a new job, which is pending unless it was held", async () => {
  const source = await serve(withoutSearch);
  const ids = await fill(source);
  const { json } = await source.rest.get("admin/backup?format=json");
  expect(json.meta).toEqual({ format: 1 });
  expect(json.namespace).toBe("default");
  expect(json.jobs.map((job: { id: string }) => job.id).sort()).toEqual(Object.values(ids).sort());
  const completed = json.jobs.find((job: { id: string }) => job.id === ids.completed);
  expect(completed).toMatchObject({
    queue: "mail",
    state: "completed",
    payload: { n: 1 },
    tags: { team: "a" },
    result: { sent: true },
    checkpoint: null,
  });
  expect(json.queues.map((queue: { name: string }) => queue.name).sort()).toEqual(["mail", "slow", "work"]);
  const target = await serve(withoutSearch);
  const answer = await target.rest.post("admin/restore", json);
  const warnings = ["earlier attempts", "held", "concurrency limit", "paused here too"].map((words) =>
    expect.stringContaining(words),
  );
  expect(answer.json).toEqual({
    status: "ok",
    restored_jobs: 8,
    namespace: "default",
    warnings: expect.arrayContaining(warnings),
  });
  const queues = (await target.rest.get("queues")).json;
  expect(queues.map((queue: Record<string, unknown>) => [queue.name, queue.pending, queue.held])).toEqual([
    ["mail", 4, 0],
    ["slow", 1, 0],
    ["work", 2, 1],
  ]);
  expect((await target.rest.post("admin/restore", { jobs: [{ queue: "a" }, {}] })).json).toMatchObject({
    error: "queue is required for each job",
  });
  expect((await target.rest.get("admin/backup?format=tar")).json).toMatchObject({ code: "VALIDATION_ERROR" });
  await target.stop();
  await source.stop();
});

it("Corvo's JSON with states: finished jobs do not run again, scheduled ones keep their time, held ones wait for a person", async () => {
  const source = await serve(withoutSearch);
  await fill(source);
  const { json } = await source.rest.get("admin/backup?format=json");
  json.jobs.push({ queue: "by-hand" }); // without a state
  const target = await serve(withoutSearch);
  const path = "admin/restore?state=pending,active,retrying,scheduled";
  const warnings = ["earlier attempts", "paused here too", "gets that limit here too"].map((words) =>
    expect.stringContaining(words),
  );
  const answer = { status: "ok", restored_jobs: 5, skipped_jobs: 4, namespace: "default", warnings };
  expect((await target.rest.post(`${path}&validate_only=true`, json)).json).toEqual(answer);
  expect((await target.rest.get("queues")).json).toEqual([]);
  expect((await target.rest.post(path, json)).json).toEqual(answer);
  const queues = (await target.rest.get("queues")).json;
  expect(queues.map((queue: Record<string, unknown>) => [queue.name, queue.pending, queue.scheduled])).toEqual([
    ["by-hand", 1, 0],
    ["mail", 1, 0],
    ["slow", 0, 1],
    ["work", 1, 1],
  ]);
  expect((await target.rest.post("admin/restore?state=live", json)).json).toMatchObject({
    error: expect.stringContaining('Invalid state "live"'),
    code: "VALIDATION_ERROR",
  });
  await target.stop();
  await source.stop();
});

it("an export ends when its key is deleted", async () => {
  const server = await serve({ "admin-password": "secret" });
  const admin = { "x-api-key": "secret" };
  const { json: key } = await server.rest.post("auth/keys", { name: "reader", role: "readonly" }, admin);
  for (let i = 0; i < 8; i++) await server.rest.post("enqueue", { queue: "q", payload: "x".repeat(200_000) }, admin);
  // Flow control of HTTP/2 holds the export until it is read.
  const session = connect(server.url);
  const stream = session.request({ ":path": "/api/v1/admin/backup", "x-api-key": key.api_key });
  stream.on("error", () => {});
  const closed = new Promise((resolve) => stream.once("close", resolve));
  expect((await once(stream, "response"))[0][":status"]).toBe(200);
  const deleted = await fetch(`${server.url}/corvo.v1.AuthService/DeleteApiKey`, {
    method: "POST",
    headers: { ...admin, "content-type": "application/json" },
    body: JSON.stringify({ keyHash: key.key_hash }),
  });
  expect(deleted.status).toBe(200);
  let bytes = 0;
  stream.on("data", (part: Buffer) => {
    bytes += part.length;
  });
  await closed;
  expect(bytes).toBeLessThan(800_000);
  expect(stream.rstCode).not.toBe(0);
  session.close();
  await server.stop();
});

it("an export that is not read keeps no old files from being deleted", async () => {
  const opened = vi.spyOn(ArchiveSegments.prototype, "rewindTo");
  onTestFinished(() => opened.mockRestore());
  const server = await serve(withoutSearch);
  const archive = opened.mock.contexts.at(-1) as ArchiveSegments;
  for (let i = 0; i < 8; i++) await server.rest.add("q", { payload: "x".repeat(200_000) });
  const session = connect(server.url);
  const stream = session.request({ ":path": "/api/v1/admin/backup?format=json" });
  await once(stream, "response");
  await archive.dropSegments([]); // This waits for as long as anything holds the archive's files.
  expect(JSON.parse(await readText(stream))).toMatchObject({ jobs: Array(8).fill({ queue: "q" }) });
  session.close();
  await server.stop();
});
