// Fetches that wait for the keys of limits. They must cost nothing while all keys are closed, wake up when a key opens,
// and take turns when their queues share a key.

import { expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";

async function serveWithLimit(settings: object): Promise<TestServer> {
  const server = await serve({ "read-view": "false" });
  expect((await server.rest.call("PUT", "limits/tenant", settings)).status).toBe(200);
  return server;
}

async function add({ rpc }: TestServer, queue: string, keys: string[]): Promise<string[]> {
  const jobs = keys.map((key) => ({ queue, payloadJson: "{}", flow: { limits: [{ name: "tenant", key }] } }));
  return (await rpc.worker.enqueueBatch({ jobs })).jobIds;
}

async function logIndex(server: TestServer): Promise<number> {
  await server.idle();
  return Number((await server.rest.get("cluster/status")).json.applied_index);
}

test("a fetch waits without log entries while all keys are closed, and only one wakes for a freed unit", async () => {
  const server = await serveWithLimit({ queues: ["q"], concurrency: 2 });
  const { worker } = server.rpc;
  const ids = await add(server, "q", [...Array(100).fill("a"), "b"]);
  const demand = async () => (await server.rest.get("demand?queues=q,unknown")).json;
  expect(await demand()).toMatchObject({ active: 0, runnable: 3, demand: 3 });
  const { jobs } = await worker.fetchBatch({ queues: ["q"], count: 10 });
  expect(jobs.map(({ jobId }) => jobId)).toEqual([ids[0], ids[1], ids[100]]);
  expect(await demand()).toMatchObject({ active: 3, runnable: 0, demand: 3 });
  expect((await server.rest.get(`jobs/${ids[2]}/explain`)).json.reasons).toMatchObject([
    {
      code: "limit",
      name: "tenant",
      key: "a",
      limit: 2,
      current: 2,
      job_ids: ids.slice(0, 2),
      remedy: { action: "set_limit_concurrency", name: "tenant", key: "a", value: 4 },
    },
  ]);

  const before = await logIndex(server);
  const waiting = [];
  for (let i = 1; i <= 3; i++) {
    waiting.push(server.rest.post("fetch", { queues: ["q"], timeout: 30 }));
    await server.whenFetchesWait(i);
  }
  expect(await logIndex(server)).toBe(before);
  await worker.ack({ jobId: ids[100] });
  expect(await logIndex(server)).toBe(before + 1);
  await worker.ack({ jobId: ids[0] });
  expect((await waiting[0]).json.job_id).toBe(ids[2]);
  expect(await logIndex(server)).toBe(before + 3);

  // A higher capacity wakes as many fetches as it has room for.
  await server.rest.post("limits/tenant/keys", { key: "a", concurrency: 4 });
  expect([(await waiting[1]).json.job_id, (await waiting[2]).json.job_id]).toEqual([ids[3], ids[4]]);
  await server.stop();
});

test("a waiting fetch wakes when a rate limit or a pause lets a job start", async () => {
  const server = await serveWithLimit({ queues: ["q"], rate: 10 });
  const { rest } = server;
  const ids = await add(server, "q", ["a", "a"]);
  const fetchAfter = async (ms: number) => {
    const waiting = rest.post("fetch", { queues: ["q"], timeout: 30 });
    await server.whenFetchesWait();
    await server.advance(ms - 10);
    await server.whenFetchesWait();
    await server.advance(10);
    return (await waiting).json;
  };
  await rest.post("fetch", { queues: ["q"], timeout: 30 });
  expect(await fetchAfter(100)).toMatchObject({ job_id: ids[1], attempt: 1 });
  await server.rpc.worker.release({ jobId: ids[1], limits: [{ name: "tenant", cost: 0, pauseMs: 500n }] });
  expect(await fetchAfter(500)).toMatchObject({ job_id: ids[1], attempt: 1 });
  await server.stop();
});

test("queues that share a key take turns, even if workers send their next fetch together with their ack", async () => {
  const server = await serveWithLimit({ queues: ["left", "right"], concurrency: 1 });
  const { worker } = server.rpc;
  let requests = 0;
  const fetch = (queue: string) =>
    worker.fetch({ queues: [queue], leaseDuration: 30, requestId: `r${requests++}` }).catch(() => undefined);
  for (const queue of ["left", "right"]) await add(server, queue, Array(100).fill(""));
  const fetches = new Map([["left", fetch("left")]]);
  await fetches.get("left");
  fetches.set("right", fetch("right"));
  const starts: string[] = [];
  while (starts.length < 20) {
    const { queue, jobId } = (await Promise.race(fetches.values()))!;
    starts.push(queue);
    await server.whenFetchesWait();
    const acked = worker.ack({ jobId });
    fetches.set(queue, fetch(queue));
    await acked;
  }
  expect(starts).toEqual(Array.from({ length: 20 }, (_, i) => (i % 2 === 0 ? "left" : "right")));
  await server.stop();
});

test("a queue shows its ageing, its depth limit per group, and the limit that blocks it", async () => {
  const server = await serveWithLimit({ queues: ["q"] });
  const { rest } = server;
  await rest.post("queues/q/ageing", { ageing_ms: 10_000 });
  await rest.post("queues/q/group-depth", { max: 5 });
  await rest.post("limits/tenant/pause", { key: "a" });
  await add(server, "q", ["a"]);
  const why = { code: "limit", detail: "paused", remedy: { action: "resume_limit", name: "tenant", key: "a" } };
  expect((await rest.get("queues")).json).toMatchObject([{ pending: 1, ageing_ms: 10_000, max_group_depth: 5, why }]);
  await server.stop();
});
