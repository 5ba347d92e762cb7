import { readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { cleanUpFromHere } from "./clean-up.js";
import { serve, type TestServer } from "./harness.js";
import { Receiver } from "./receiver.js";
import { complete } from "./sharded.js";
import { smallFiles } from "./small-files.js";

beforeEach(cleanUpFromHere);

const minuteMs = 60_000;
const mib = 1024 * 1024;

function filesIn(dir: string): string[] {
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  // Closing the lock file would release this process's lock.
  return entries.filter(({ name }) => name !== "lock").map(({ parentPath, name }) => join(parentPath, name));
}

const filesWith = ({ dir }: TestServer, text: string): string[] =>
  filesIn(dir).flatMap((path) => (readFileSync(path).includes(text) ? relative(dir, path) : []));

const diskBytes = ({ dir }: TestServer): number =>
  filesIn(dir).reduce((sum, path) => sum + statSync(path).blocks * 512, 0);

async function pass(server: TestServer, steps: number, stepMs: number): Promise<void> {
  for (let i = 0; i < steps; i++) await server.advance(stepMs);
}

test.each(["segments", "level"])(
  "deleted and expired jobs are gone from every file of an idle server within an hour (--raft-store %s)",
  async (store) => {
    const flags = { ...smallFiles, "read-view": "true", "raft-store": store };
    const server = await serve(flags);
    const { rest } = server;
    expect((await rest.post("queues/expiring/retention", { completed_ms: 0 })).status).toBe(200);
    await rest.post("queues/done/text-index", { enabled: true });
    const kept = new Map<string, object>();
    const doomed: string[] = [];
    for (const padding of ["", "x".repeat(20_000)]) {
      const [secret, wanted] = ["zqjsecretvkx", "zqjwantedvkx"].map((word) => ({ word, padding }));
      const add = (queue: string, payload: object) =>
        rest.add(queue, { payload, request_id: `${queue} ${padding.length} ${payload === secret}` });
      kept.set(await add("waiting", wanted), wanted);
      doomed.push(await add("waiting", secret));
      for (const queue of ["cleared", "destroyed"]) await add(queue, secret);
      await add("done", wanted);
      kept.set(await complete(rest, "done"), wanted);
      await add("done", secret);
      doomed.push(await complete(rest, "done", { result: secret }));
      await add("expiring", secret);
      await complete(rest, "expiring", { result: secret });
    }
    // A chain and a batch outlive their jobs.
    const later = { payload: { word: "zqjsecretvkx" }, options: { tags: { word: "zqjsecretvkx" } } };
    await rest.add("destroyed", {
      chain: { steps: [{ queue: "destroyed" }, { queue: "next", ...later }], on_failure: { queue: "next", ...later } },
    });
    const batch = { callback_queue: "destroyed", callback_payload: later.payload, callback_options: later.options };
    expect((await rest.post("enqueue/batch", { jobs: [{ queue: "batched" }], batch })).status).toBe(201);
    await complete(rest, "batched");
    await server.advance(minuteMs); // This starts the first snapshot.
    await expect
      .poll(() => filesWith(server, "zqjsecretvkx").map((path) => dirname(path)))
      .toEqual(expect.arrayContaining(["snapshots", "snapshots/archive", expect.stringMatching(/^log/)]));
    for (const id of doomed) expect((await rest.delete(`jobs/${id}`)).status).toBe(200);
    expect((await rest.post("queues/cleared/clear")).status).toBe(200);
    expect((await rest.delete("queues/destroyed")).status).toBe(200);

    await pass(server, 12, 5 * minuteMs);
    expect(filesWith(server, "secretvkx")).toEqual([]);
    expect(readdirSync(join(server.dir, "snapshots")).filter((name) => name !== "archive")).toHaveLength(2);
    const logIndex = async () => (await rest.get("cluster/status")).json.applied_index;
    const index = await logIndex();
    expect(Number(index)).toBeGreaterThan(0);
    await pass(server, 4, 60 * minuteMs);
    // The log gains only the ticks that record the time.
    expect(Number(await logIndex())).toBe(Number(index) + 4);

    expect(server.lines.filter((line) => /could not erase/.test(JSON.stringify(line)))).toEqual([]);
    await server.stop();
    const again = await serve(flags, server.dir);
    for (const [id, payload] of kept) expect((await again.rest.job(id)).payload).toEqual(payload);
  },
);

test.each(["1", "2"])("what a job and its reviewers wrote is erased with the job (%s shards)", async (shards) => {
  const server = await serve({
    ...smallFiles,
    "read-view": "true",
    "raft-shards": shards,
    "webhook-allow-private": "true",
  });
  await server.rest.post("namespaces", { name: "acme", shard: Number(shards) - 1 });
  const rest = server.rest.with({ "X-Corvo-Namespace": "acme" });
  let requests = 0;
  async function post(path: string, body = {}) {
    const { status, text, json } = await rest.post(path, body, { "Idempotency-Key": `request ${requests++}` });
    expect(status, `${path}: ${text}`).toBe(200);
    return json;
  }
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  receiver.behave = () => 500;
  const webhook = await post("webhooks", { url: receiver.url, retry_limit: 1 });
  await post("queues/expired/retention", { dead_ms: minuteMs });

  for (const queue of ["deleted", "expired", "destroyed", "kept"]) {
    const text = (what: string) => `zqj-${queue}-${what}`;
    const id = await rest.add(queue, { agent: { max_iterations: 9 } });
    const { fence } = await rest.take(queue);
    await post("heartbeat", { jobs: { [id]: { progress: { message: text("progress") } } } });
    const start = [{ name: "review", kind: "question", wait: { question: text("question") } }];
    await post("steps", { updates: [{ job_id: id, fence, start, suspend: {} }] });
    await post(`jobs/${id}/approve`, { hold_id: (await rest.job(id)).holds[0].id, note: text("answer") });
    await post(`jobs/${id}/hold`, { note: text("hold") });
    await post(`jobs/${id}/reject`, { revise: true, note: text("revision") });
    await post("fetch", { queues: [queue], worker_id: "w" });
    await post(`ack/${id}`, { agent_status: "hold", hold_reason: text("reason") });
    await post(`jobs/${id}/reject`, { note: text("rejection") });
    if (queue === "deleted") await rest.delete(`jobs/${id}`);
  }
  await rest.delete("queues/destroyed");
  await pass(server, 11, 5 * minuteMs);

  const textsIn = (text: string) => [...new Set(text.match(/zqj-\w+-\w+/g))].sort();
  const notes = ["answer", "hold", "rejection", "revision"].map((what) => `zqj-kept-${what}`);
  const inEvents = [...notes, "zqj-kept-progress", "zqj-kept-reason"].sort();
  const audit = await rest.get("audit-logs");
  expect.soft(textsIn(audit.text)).toEqual(notes);
  expect(audit.text.match(/approved hold_/g)).toHaveLength(4);
  expect.soft(textsIn((await rest.get("cluster/events?limit=1000")).text)).toEqual(inEvents);
  for (const queue of ["deleted", "expired", "destroyed"]) expect.soft(filesWith(server, `zqj-${queue}`)).toEqual([]);
  receiver.received.length = 0;
  receiver.behave = () => 200;
  await post(`webhooks/${webhook.id}/redeliver`);
  await server.idle();
  expect(textsIn(receiver.received.map(({ body }) => body).join())).toEqual(inEvents);
});

test("errors, unique keys and the names of steps and signals are erased with their jobs", async () => {
  const server = await serve({ ...smallFiles, "read-view": "true", "webhook-allow-private": "true" });
  const { rest } = server;
  async function post(path: string, body = {}) {
    const { status, text, json } = await rest.post(path, body, { "Idempotency-Key": `request ${requests++}` });
    expect(status, `${path}: ${text}`).toBe(200);
    return json;
  }
  let requests = 0;
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  receiver.behave = () => 500;
  await post("webhooks", { url: receiver.url, retry_limit: 1 });
  await post("queues/expired/retention", { dead_ms: minuteMs, completed_ms: minuteMs });

  for (const queue of ["deleted", "bulk", "expired", "destroyed", "kept"]) {
    const text = (what: string) => `zqj-${queue}-${what}`;
    const done = await rest.add(queue, { unique_key: text("period"), unique_period: 86_400 });
    await complete(rest, queue);
    const id = await rest.add(queue, { unique_key: text("key") });
    const write = async (update: object) => post("steps", { updates: [{ job_id: id, ...update }] });
    const start = [{ name: text("wait"), kind: "wait", wait: { signals: [text("signal")] } }];
    await write({ fence: (await rest.take(queue)).fence, start, suspend: {} });
    await post("signals", { job_id: id, name: text("unread") });
    await post("signals", { job_id: id, name: text("signal") });
    const { fence } = await rest.take(queue);
    await write({ fence, start: [{ name: text("step"), kind: "run", max_attempts: 1 }] });
    await write({ fence, finish: [{ name: text("step"), run: 1, error: text("failure") }] });
    const failure = { error: text("error"), error_type: text("type"), failed_steps: [text("step")] };
    await post(`fail/${id}`, { ...failure, fence, reason: "discarded" });
    if (queue === "deleted") for (const one of [done, id]) await rest.delete(`jobs/${one}`);
    for (const key of queue === "bulk" ? ["key", "period"] : [])
      await post("jobs/bulk", { action: "delete", filter: { unique_key: text(key) } });
  }
  await rest.delete("queues/destroyed");
  await pass(server, 11, 5 * minuteMs);

  const texts = filesIn(server.dir).flatMap((path) => readFileSync(path, "latin1").match(/zqj-[a-z]+-[a-z]{3}/g) ?? []);
  const left = [...new Set(texts)].sort();
  expect(left.filter((text) => !text.startsWith("zqj-kept"))).toEqual([]);
  expect(left).toEqual(expect.arrayContaining(["err", "key", "sig", "ste"].map((what) => `zqj-kept-${what}`)));
  expect((await rest.get("errors")).json.groups).toMatchObject([{ sample: "zqj-kept-error" }]);
});

test("what error groups have kept of deleted jobs before an upgrade is erased after it", async () => {
  const old = await serve(smallFiles, undefined, { levels: { max: 1, neededBy: () => 1, waitMs: 0 } });
  const id = await old.rest.add("mail");
  await old.rest.post(`fail/${id}`, {
    error: "zqj has moved",
    final: true,
    fence: (await old.rest.take("mail")).fence,
  });
  await old.rest.delete(`jobs/${id}`);
  await pass(old, 12, 5 * minuteMs);
  expect(filesWith(old, "zqj has moved")).not.toEqual([]);
  await old.stop();

  const server = await serve(smallFiles, old.dir);
  await pass(server, 5, 1000);
  await pass(server, 12, 5 * minuteMs);
  expect(filesWith(server, "zqj has moved")).toEqual([]);
});

test("the names of approved steps that the audit log got before an upgrade are erased after it", async () => {
  const old = await serve(smallFiles, undefined, { levels: { max: 1, neededBy: () => 1, waitMs: 0 } });
  await old.rest.post("budgets", { scope: "queue", target: "mail", daily_usd: 5 });
  const id = await old.rest.add("mail");
  const start = [{ name: 'ask "zqj", $1)', kind: "run", reserve_usd: 6 }];
  const { fence } = await old.rest.take("mail");
  await old.rest.post("steps", { updates: [{ job_id: id, fence, start, suspend: {} }] });
  const [hold] = (await old.rest.job(id)).holds;
  await old.rest.post(`jobs/${id}/approve`, { hold_id: hold.id });
  expect((await old.rest.delete(`jobs/${id}?force=true`)).status).toBe(200);
  await pass(old, 12, 5 * minuteMs);
  expect(filesWith(old, "zqj")).not.toEqual([]);
  await old.stop();

  const server = await serve(smallFiles, old.dir);
  await pass(server, 5, 1000);
  await pass(server, 12, 5 * minuteMs);
  expect(filesWith(server, "zqj")).toEqual([]);
  expect((await server.rest.get("audit-logs")).text).toContain(`approved ${hold.id} (kind reservation, $6)`);
});

test("the space of a drained backlog comes back within a minute, although a few old jobs stay", async () => {
  const server = await serve({ ...smallFiles, "read-view": "false", "retention-completed": "5s" });
  const { rest } = server;
  await server.advance(1000);
  const emptyBytes = diskBytes(server);
  const payload = "x".repeat(200_000);
  const kept: string[] = [];
  for (let i = 0; i < 150; i++) {
    await rest.add("backlog", { payload });
    if (i % 50 === 0) kept.push(await rest.add("later", { payload }));
  }
  for (let i = 0; i < 150; i++) await complete(rest, "backlog");
  expect(diskBytes(server)).toBeGreaterThan(emptyBytes + 25 * mib);
  await pass(server, 12, 5000);
  expect(diskBytes(server)).toBeLessThan(emptyBytes + 10 * mib);
  for (const id of kept) expect((await rest.job(id)).payload).toBe(payload);
});
