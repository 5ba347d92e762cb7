// Handlers, lists and GetJob each get only the options that `EnqueueRequest` marks for them.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const settings = {
  priority: "high",
  max_retries: 0,
  expire_after: "1h",
  callback_url: "https://example.com/done?token=secret",
  flow: { group: "acme" },
  time_limit_ms: 60_000,
};
const others = { payload: { card: "4111" }, checkpoint: { page: 2 }, tags: { team: "a" }, parent_id: "order-7" };

async function fetched(queue: string) {
  await server.rest.add(queue, { ...settings, ...others, unique_key: "one" });
  return (await server.rest.post("fetch", { queues: [queue], worker_id: "w" })).json;
}

async function listed(queue: string) {
  await server.idle();
  return (await server.rest.post("jobs/search", { queue })).json.jobs[0];
}

test("a fetched job has each option once, in its own field or in `options`", async () => {
  const job = await fetched("once");
  expect(job).toMatchObject({ tags: others.tags, flow: settings.flow, time_limit_ms: 60_000 });
  expect(job.options).toEqual({ priority: "high" });
});

test("a batch of fetched jobs has the same options", async () => {
  await server.rest.add("several", { ...settings, ...others, unique_key: "one" });
  const { jobs } = await server.rpc.worker.fetchBatch({ queues: ["several"], workerId: "w" });
  expect(jobs).toMatchObject([{ uniqueKey: "one", tagsJson: '{"team":"a"}', options: { priority: "high" } }]);
});

test("a list has the listed options, including one that a worker's definition has added", async () => {
  await fetched("listed");
  expect((await listed("listed")).options).toEqual({ time_limit_ms: 60_000 });

  await server.rest.add("defined");
  await server.rest.post("fetch", { queues: ["defined"], worker_id: "w", job_defaults: [{ time_limit_ms: 5000 }] });
  expect((await listed("defined")).options).toEqual({ time_limit_ms: 5000 });
});

test("GetJob has the job's settings, but not its data, its keys or its links", async () => {
  const { job_id } = await fetched("shown");
  expect((await server.rest.job(job_id)).options).toEqual(settings);
});

test("a job without options has no `options` anywhere", async () => {
  const id = await server.rest.add("plain", { payload: others.payload });
  const { json: job } = await server.rest.post("fetch", { queues: ["plain"], worker_id: "w" });
  for (const shown of [job, await server.rest.job(id), await listed("plain")]) {
    expect(shown.queue).toBe("plain");
    expect(shown).not.toHaveProperty("options");
  }
});
