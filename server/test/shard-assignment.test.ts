// How a namespace gets its shard. The tests share a server, and each continues with the namespaces of those before it.
import { beforeAll, expect, test } from "vitest";
import { admin } from "./auth-server.js";
import { type CodeqServer, serveCodeq, testTokens } from "./codeq-server.js";
import { serve } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { adminIn, completeOverCodeqStreams, fourShards, placement, shardsOf, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

let server: CodeqServer;
beforeAll(async () => {
  server = await serveCodeq(testTokens, fourShards);
});

const create = (request: object) => server.rest.post("namespaces", request, admin);
const mustExist = { "x-corvo-namespace-must-exist": "1" };
const warningsAboutShards = (lines: string[]): string[] => lines.filter((line) => /^warn .*shard/i.test(line));

test("a server whose only namespace is default warns that its other shards are unused", async () => {
  expect(await placement(server)).toEqual({ default: 0 });
  expect(warningsAboutShards(server.lines)).toEqual([expect.stringContaining("namespace")]);
});

test("reads, dry runs and calls without permission assign nothing", async () => {
  const unknown = within(server, "unknown");
  expect((await unknown.get("queues")).json).toEqual([]);
  expect((await unknown.get("jobs/job_18a2b3c4d5e6f7080000000001")).status).toBe(404);
  expect((await server.rpc.queue.listQueues({}, { headers: adminIn("unknown") })).queues).toEqual([]);
  expect((await create({ name: "unknown", shard: 2, validate_only: true })).status).toBeLessThan(300);
  const key = { name: "k", namespace: "unknown", validate_only: true };
  expect((await server.rest.post("auth/keys", key, admin)).status).toBe(200);
  const operator = (await server.rest.post("auth/keys", { name: "k", role: "operator" }, admin)).json.api_key;
  const enqueueAs = async (key: string) => (await unknown.post("enqueue", { queue: "q" }, { "x-api-key": key })).status;
  expect([await enqueueAs("wrong"), await enqueueAs(operator)]).toEqual([401, 403]);
  // The SDKs send this header, so that a misspelled name does not become a namespace.
  expect((await unknown.post("enqueue", { queue: "q" }, mustExist)).status).toBe(404);
  expect(await placement(server)).toEqual({ default: 0 });
});

test("each kind of first use assigns the shard with the fewest namespaces, and the lowest wins a tie", async () => {
  await server.rest.post("auth/keys", { name: "k", namespace: "by-key" }, admin);
  expect((await create({ name: "created" })).json).toEqual({ name: "created", status: "created", shard: 2 });
  await within(server, "by-write").add("mail");
  expect((await within(server, "by-write").get("queues", mustExist)).status).toBe(200);
  const stream = new Stream(server.rpc.worker, adminIn("by-stream"));
  expect((await stream.ask({ enqueues: [{ queue: "mail" }, { queue: "mail" }] })).enqueuedJobIds).toHaveLength(2);
  stream.end();
  await completeOverCodeqStreams(server, "producer-of-acme", "worker-of-acme");

  expect(await placement(server)).toEqual({
    default: 0,
    "by-key": 1,
    created: 2,
    "by-write": 3,
    "by-stream": 0,
    acme: 1,
  });
  const listed = (await server.rest.get("namespaces", admin)).json;
  expect(listed).toContainEqual(expect.objectContaining({ name: "by-key", shard: 1, leader_id: expect.any(String) }));
  expect(await shardsOf(server)).toMatchObject([
    { namespaces: ["by-stream", "default"], live_jobs: 2 },
    { namespaces: ["acme", "by-key"], live_jobs: 0 },
    { namespaces: ["created"], live_jobs: 0 },
    { namespaces: ["by-write"], live_jobs: 1 },
  ]);
});

test("a request can choose the shard, and later assignments count its namespace", async () => {
  for (const shard of [0, 2]) expect((await create({ name: `in-${shard}`, shard })).json.shard).toBe(shard);
  expect((await create({ name: "next" })).json.shard).toBe(3);
});

test.each([4, -1])("shard %i is out of range", async (shard) => {
  const { status, json } = await create({ name: "nowhere", shard });
  expect([status, json.field, json.error]).toEqual([400, "shard", expect.stringMatching(/0 (to|and) 3/)]);
  expect(await placement(server)).not.toHaveProperty("nowhere");
});

test("a namespace that is in use can be created only in the shard that it has", async () => {
  for (const validate_only of [true, false]) {
    const { json } = await create({ name: "by-write", shard: 1, validate_only });
    expect(json).toMatchObject({ field: "shard", error: expect.stringContaining("shard 3") });
  }
  expect((await create({ name: "by-write", shard: 3 })).json).toMatchObject({ status: "created", shard: 3 });
  expect((await create({ name: "default", shard: 1 })).status).toBeGreaterThanOrEqual(400);
  expect(await placement(server)).toMatchObject({ default: 0, "by-key": 1, "by-write": 3 });
});

test("concurrent first uses agree on one shard for each namespace, and fill the shards evenly", async () => {
  const clients = Array.from({ length: 7 }, (_, i) => within(server, `concurrent-${i}`));
  await Promise.all(clients.flatMap((rest) => [1, 2, 3].map(() => rest.add("mail"))));
  for (const rest of clients) expect((await rest.get("queues")).json).toMatchObject([{ name: "mail", pending: 3 }]);
  expect((await shardsOf(server)).map(({ namespaces }) => namespaces.length)).toEqual([4, 4, 4, 4]);
});

test("a namespace keeps its shard and its jobs after it is deleted, and after a restart", async () => {
  const before = await placement(server);
  const id = await within(server, "created").add("mail");
  expect((await server.rest.with(admin).delete("namespaces/created")).status).toBe(200);
  expect((await within(server, "created").job(id)).state).toBe("pending");

  await server.stop();
  server = await serveCodeq(testTokens, fourShards, server.dir);
  expect(warningsAboutShards(server.lines)).toEqual([]);
  expect((await create({ name: "created", shard: 1, restore: true })).json.error).toContain("shard 2");
  expect((await create({ name: "created", restore: true })).json.shard).toBe(2);
  expect(await placement(server)).toEqual(before);
  expect((await within(server, "created").take("mail")).job_id).toBe(id);
  await server.stop();
});

test("a server with one shard shows no shards, and has no shard but 0", async () => {
  const { rest, lines, stop } = await serve(withoutSearch);
  expect((await rest.post("namespaces", { name: "acme", shard: 1 })).json).toMatchObject({ field: "shard" });
  expect((await rest.post("namespaces", { name: "acme", shard: 0 })).json).toEqual({ name: "acme", status: "created" });
  expect((await rest.get("namespaces")).text).not.toMatch(/shard|leader_id/);
  expect(warningsAboutShards(lines)).toEqual([]);
  await stop();
});
