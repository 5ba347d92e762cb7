// Fetches from queue sets and patterns, and what patterns can reach. The transcript `queue-patterns.txt` has the rules for
// pausing and clearing.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corvo/sdk";
import { describe, expect, it, onTestFinished } from "vitest";
import { AuthServer, admin } from "./auth-server.js";
import { serve, type TestServer } from "./harness.js";
import { type Frame, Stream } from "./lifecycle-stream.js";
import { withoutSearch } from "./small-files.js";
import { apart, oneShard } from "./tenant-layouts.js";

const at = (pattern: string, action = ""): string => `queues/-/patterns/${pattern}${action}`;
const byPattern = { queueSet: { selectors: [{ pattern: "t.*" }] }, fetchCount: 1, workerId: "w", waitMs: 60_000 };
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `t.kind-${i}`);

function streamTo({ rpc }: TestServer, headers = {}): Stream {
  const stream = new Stream(rpc.worker, headers);
  onTestFinished(() => stream.cancel());
  return stream;
}
const queuesIn = async (stream: Stream, frame: Frame) => (await stream.ask(frame)).jobs.map(({ queue }) => queue);
const fill = ({ rest }: TestServer, queues: string[]) =>
  rest.post("enqueue/batch", { jobs: queues.map((queue) => ({ queue })) });

it("logs only the queues that have jobs, and lists the worker under all its queues", async () => {
  const server = await serve(withoutSearch);
  const stream = streamTo(server);
  await fill(server, ["t.kind-998", "t.kind-998"]);
  const { queueSetId } = await stream.ask({
    ...byPattern,
    queueSet: { selectors: names(1000).map((queue) => ({ queue })) },
  });
  expect(await queuesIn(stream, { queueSetId, fetchCount: 1, workerId: "w" })).toEqual(["t.kind-998"]);
  expect((await server.rest.get("queues/t.kind-999")).json).toMatchObject({ pending: 0, workers: 1 });
  const files = readdirSync(server.dir, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  const isStored = (text: string) =>
    files.some((file) => readFileSync(join(file.parentPath, file.name)).includes(text));
  expect([isStored("t.kind-998"), isStored("t.kind-999")]).toEqual([true, false]);
});

it("rejects a pattern as a filter's queue unless that queue exists, and only warns over REST", async () => {
  const server = await serve();
  const corvo = connect({ url: server.url });
  onTestFinished(() => corvo.close());
  await fill(server, ["t.a"]);
  const filter = { queue: "t.*" };
  await expect(corvo.search.page(filter)).rejects.toThrow("queuePrefix");
  await expect(corvo.search.bulk("cancel", filter, { expectedCount: 1 })).rejects.toMatchObject({
    field: "filter.queue",
  });
  const overRest = async (path: string, body?: object) => {
    const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const response = await fetch(`${server.url}/api/v1/${path}`, body && post);
    await response.body?.cancel();
    return [response.status, response.headers.get("corvo-warning")];
  };
  const warned = [200, expect.stringContaining("is not a wildcard")];
  expect(await overRest("jobs/search", filter)).toEqual(warned);
  expect(await overRest("jobs/bulk", { action: "cancel", filter })).toEqual(warned);

  await fill(server, ["t.*"]);
  expect(await corvo.search.page(filter)).toMatchObject({ total: 1 });
  expect(await overRest("jobs/search", filter)).toEqual([200, null]);
});

it("rejects a pattern among the queues of a subscription, a webhook or an approval policy", async () => {
  const { rest, rpc } = await serve(withoutSearch);
  const rejected = { reason: "INVALID_VALUE", error: expect.stringContaining("List each queue") };
  expect((await rest.post("webhooks", { url: "https://example.com/", queues: ["t.*"] })).json).toMatchObject(rejected);
  expect((await rest.get("events?queues=a,t.*")).json).toMatchObject(rejected);
  expect((await rest.post("approval-policies", { name: "p", queue: "t.*" })).json).toMatchObject({ field: "queue" });
  const events = rpc.worker.subscribe({ queues: ["t.*"] })[Symbol.asyncIterator]();
  await expect(events.next()).rejects.toThrow("List each queue");
});

it("gives every queue a turn, although one has a backlog and a fetch can name only 100", async () => {
  const server = await serve(withoutSearch);
  const stream = streamTo(server);
  await fill(server, [...Array(200).fill("t.busy"), ...names(150)]);
  const served: string[] = [];
  while (served.length < 160) served.push(...(await queuesIn(stream, { ...byPattern, fetchCount: 10 })));
  expect(new Set(served).size).toBe(151);
});

it("wakes a waiting fetch for a new queue, a free slot, the end of a rate limit and the end of a pause", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  const stream = streamTo(server);
  async function wokenBy(event: () => Promise<unknown>) {
    const response = stream.ask(byPattern);
    await server.whenFetchesWait();
    await event();
    const { jobs } = await response;
    expect(jobs).toMatchObject([{ queue: "t.a" }]);
    return jobs[0].jobId;
  }
  const first = await wokenBy(() => fill(server, ["other", ...Array(5).fill("t.a")]));
  await rest.post("queues/t.a/concurrency", { max: 1 });
  await wokenBy(() => rest.post(`ack/${first}`, {}));
  await rest.post("queues/t.a/concurrency", { max: 0 });
  await rest.post("queues/t.a/throttle", { rate: 1, window_ms: 1000 });
  await rest.post(at("t.*", "/pause"));
  await wokenBy(() => rest.post(at("t.*", "/resume")));
  await wokenBy(() => server.advance(1100));
});

it("keeps a strict order among jobs that arrive together", async () => {
  const server = await serve(withoutSearch);
  const queueSet = { selectors: [{ queue: "urgent" }, { pattern: "t.*" }], strict: true };
  const fetched = queuesIn(streamTo(server), { ...byPattern, queueSet });
  await server.whenFetchesWait();
  await fill(server, ["t.a", "urgent"]);
  expect(await fetched).toEqual(["urgent"]);
});

const setOf = (...queues: string[]) => ({ selectors: queues.map((queue) => ({ queue })) });

it("keeps a strict order of a few queues when the frame's own ack makes room in the first", async () => {
  const server = await serve(withoutSearch);
  const stream = streamTo(server);
  await fill(server, ["urgent", "urgent", "later"]);
  await server.rest.post("queues/urgent/concurrency", { max: 1 });
  const frame = { ...byPattern, queueSet: { ...setOf("urgent", "later"), strict: true } };
  const [{ jobId }] = (await stream.ask(frame)).jobs;
  expect(await queuesIn(stream, { ...frame, acks: [{ jobId }] })).toEqual(["urgent"]);
});

it("lists a worker that has restarted with a few other queues only under those", async () => {
  const server = await serve(withoutSearch);
  await fill(server, ["a", "c"]);
  await streamTo(server).ask({ ...byPattern, queueSet: setOf("a", "b") });
  await streamTo(server).ask({ ...byPattern, queueSet: setOf("c", "d") });
  expect((await server.rest.get("workers")).json).toMatchObject([{ queues: '["c","d"]' }]);
});

it("after a restart, repeats a lost response, asks for the set again and keeps a pause", async () => {
  const before = await serve(withoutSearch);
  await fill(before, ["t.a", "t.a", "t.a"]);
  await before.rest.post(at("p.*", "/pause"), { note: "outage" });
  const old = streamTo(before);
  const { queueSetId } = await old.ask(byPattern);
  const frame = { ...byPattern, queueSet: undefined, queueSetId };
  const [{ jobId }] = (await old.ask({ ...frame, retryId: "lost" })).jobs;
  old.cancel();
  await before.stop();
  const server = await serve(withoutSearch, before.dir);
  const stream = streamTo(server);
  expect(await stream.ask({ ...frame, retryId: "lost" })).toMatchObject({ jobs: [{ jobId }], queueSetId: "" });
  expect(await stream.ask({ ...frame, acks: [{ jobId }] })).toMatchObject({ acked: 1, jobs: [], error: "" });
  expect(await stream.ask(frame)).toMatchObject({ jobs: [], queueSetId: "" });
  const { reasons } = (await server.rest.get(`jobs/${await server.rest.add("p.new")}/explain`)).json;
  expect(reasons[0]).toMatchObject({ detail: "outage", remedy: { action: "resume_queues", name: "p.*" } });
});

it("knows that a busy worker serves a queue that it has not fetched from, and obeys a command to be quiet", async () => {
  const server = await serve(withoutSearch);
  const stream = streamTo(server);
  const jobId = await server.rest.add("t.a");
  await stream.ask(byPattern);
  await server.rpc.worker.heartbeat({ worker: { workerId: "w", slots: 1, capabilities: ["quiet"] } });
  expect((await server.rest.get(`jobs/${await server.rest.add("t.b")}/explain`)).text).toContain(
    "All workers are busy",
  );
  await server.rpc.cluster.quietWorker({ id: "w" });
  expect(await stream.ask({ ...byPattern, acks: [{ jobId }] })).toMatchObject({ acked: 1, jobs: [] });
  expect(await queuesIn(stream, { ...byPattern, freeSlots: 0 })).toEqual([]);
});

it("lists a worker under the queues of all its fetches", async () => {
  const server = await serve(withoutSearch);
  const stream = streamTo(server);
  await fill(server, ["t.a", "u.a"]);
  await stream.ask(byPattern);
  await stream.ask({ ...byPattern, queueSet: { selectors: [{ pattern: "u.*" }] } });
  const named = stream.ask({ ...byPattern, queueSet: undefined, queues: ["v"] });
  await server.whenFetchesWait();
  await fill(server, ["v"]);
  await named;
  expect((await server.rest.get("queues")).json).toMatchObject(Array(3).fill({ workers: 1 }));
});

it("rejects invalid sets and patterns, and takes names literally", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  const stream = streamTo(server);
  for (const selectors of [
    [],
    [{}],
    [{ pattern: "t" }],
    [{ pattern: "a*,b*" }],
    [{ pattern: "*", queue: "q" }],
    Array(101).fill({ pattern: "*" }),
  ])
    expect((await stream.ask({ ...byPattern, retryId: "r", queueSet: { selectors } })).fetchError?.field).toMatch(
      /^queue_set/,
    );
  await fill(server, ["t.a", "t.*", "-"]);
  for (const path of [at("t"), "queues?pattern=t", "queues?pattern="]) expect((await rest.get(path)).status).toBe(400);
  expect((await rest.post("fetch", { queues: ["t.a"], pattern: "t.*" })).status).toBe(400);
  expect((await rest.delete(at("t.*"))).json).toMatchObject({ field: "confirm" });
  expect((await rest.get("queues/u.*")).status).toBe(404);
  expect((await rest.call("PUT", "limits/l", { queues: ["t.*"] })).status).toBe(200);
  expect((await rest.post("queues/t.*/concurrency", { max: 1 })).headers["corvo-warning"]).toContain("not a wildcard");
  for (const name of ["t.*", "-"]) await rest.post(`queues/${name}/clear`);
  expect((await rest.get(at("*"))).json).toMatchObject({ matched: 3, pending: 1 });
});

describe.each([oneShard, apart])("$name", (layout) => {
  const auth = new AuthServer(withoutSearch, layout);

  it("a pattern stays within the key's scope and namespace", async () => {
    const { server } = auth;
    const keyOf = async (namespace: string, queue_scope?: string) => ({
      "x-api-key": await auth.newKey({ name: "k", role: "operator", namespace, queue_scope }),
    });
    const keys = [await keyOf("acme"), await keyOf("acme", "t.mine.*"), await keyOf("beta"), admin];
    const [acme, scoped, beta, root] = keys.map((key) => server.rest.with(key));
    for (const who of [acme, beta]) for (const queue of ["t.theirs", "t.theirs", "t.mine.a"]) await who.add(queue);

    const { queueSetId } = await streamTo(server, keys[0]).ask(byPattern);
    for (const key of keys.slice(1))
      expect(await queuesIn(streamTo(server, key), { queueSetId, fetchCount: 9 })).toEqual([]);
    expect(
      await queuesIn(streamTo(server, admin), {
        queueSet: { selectors: [{ pattern: "*" }] },
        fetchCount: 9,
        freeSlots: 0,
      }),
    ).toEqual([]);
    expect((await beta.get("workers")).json).toEqual([]);
    expect((await scoped.get("workers")).json).toMatchObject([{ queues: '["t.mine.a"]', patterns: ["t.*"] }]);
    expect((await scoped.get(at("*"))).json).toMatchObject({ matched: 1, pending: 1 });
    expect((await scoped.get("queues?pattern=t.*")).json).toMatchObject([{ name: "t.mine.a" }]);
    expect((await scoped.get("queues/t.theirs")).status).toBeGreaterThan(400);
    expect((await scoped.post("fetch/batch", { pattern: "t.*", count: 9 })).json.jobs).toMatchObject([
      { queue: "t.mine.a" },
    ]);
    const ofScoped = streamTo(server, keys[1]);
    const jobId = await scoped.add("t.mine.a");
    await ofScoped.ask(byPattern);
    expect(await ofScoped.ask({ ...byPattern, acks: [{ jobId }] })).toMatchObject({ acked: 1, jobs: [], error: "" });
    for (const queue of ["t.theirs", "beta::t.theirs"])
      await expect(
        streamTo(server, keys[1]).ask({ ...byPattern, freeSlots: 0, queueSet: { selectors: [{ queue }] } }),
      ).rejects.toThrow("permission_denied");
    const denied = [
      await scoped.post("fetch", { pattern: "other.*" }),
      await scoped.post(at("t.*", "/pause")),
      await scoped.post(at("t.*", "/resume")),
      await scoped.post(at("t.*", "/clear"), { confirm: "t.*" }),
      await scoped.delete(at("t.*", "?confirm=t.*")),
      await scoped.call("PUT", "limits/l", { patterns: ["t.*"] }),
    ];
    expect(denied.map(({ status }) => status)).toEqual(Array(6).fill(403));
    await acme.call("PUT", "limits/wide", { patterns: ["t.*"] });
    expect((await scoped.delete("limits/wide")).status).toBe(403);

    expect((await scoped.post(at("t.mine.*", "/pause"))).json).toEqual({ matched: 1 });
    expect((await root.delete(at("*", "?confirm=*"))).json).toEqual({ matched: 0 });
    expect((await acme.delete(at("t.*", "?confirm=t.*"))).json).toEqual({ matched: 2 });
    expect((await beta.get(at("*"))).json).toMatchObject({ pending: 3, paused: 0, paused_patterns: [] });
    expect((await root.get("audit-logs")).text).toContain('"t.mine.*"');
  });
});
