// What the guards of actions do during a rolling upgrade, while this version runs on data of engine level 1.
import { beforeAll, expect, test, vi } from "vitest";
import { Level } from "../../packages/replica/src/level.js";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  // A single node would raise the level as soon as it leads.
  const begin = vi.spyOn(Level.prototype, "begin").mockImplementation(() => {});
  server = await serve();
  ({ rest } = server);
  expect((await rest.get("cluster/status")).json.engine_level).toBe(1);
  return () => begin.mockRestore();
});

test("seen works for one job and in bulk", async () => {
  const id = await rest.add("first");
  const seen = { id, state: "pending", queue: "first" };
  expect((await rest.post(`jobs/${id}/move`, { queue: "second", seen })).status).toBe(200);
  expect((await rest.post(`jobs/${id}/move`, { queue: "third", seen })).json.reason).toBe("WRONG_STATE");
  const cancel = async (seen: object) =>
    (await rest.post("jobs/bulk", { action: "cancel", job_ids: [id], seen: [seen] })).json;
  expect(await cancel(seen)).toMatchObject({ affected: 0 });
  expect(await cancel({ ...seen, queue: "second" })).toMatchObject({ affected: 1 });

  const cancelled = { state: "cancelled" };
  expect((await rest.post(`jobs/${id}/retry`, { seen: cancelled })).status).toBe(200);
  await expect(server.rpc.job.deleteJob({ jobId: id, seen: cancelled })).rejects.toThrow("it is pending");
  await server.rpc.job.deleteJob({ jobId: id, seen: { state: "pending" } });
});

test("expected_version works", async () => {
  const expected_version = (await rest.get("queues/limited")).json.version;
  const save = (max: number) => rest.post("queues/limited/concurrency", { max, expected_version });
  expect((await save(1)).status).toBe(200);
  expect((await save(2)).json.reason).toBe("SETTING_CHANGED");
});

test.each(['.order | IN(7, "7")', ".order | tonumber > 6"])("the search %s works", async (payload_jq) => {
  const queue = `orders-${payload_jq.length}`;
  for (const order of [7, "7", 5]) await rest.add(queue, { payload: { order } });
  await server.idle();
  expect((await rest.post("jobs/search", { queue, payload_jq })).json.jobs).toHaveLength(2);
});

test("pauses and counts have no ID or token, and a request that has one is rejected", async () => {
  const { queue } = server.rpc;
  expect((await queue.pauseQueue({ name: "mail" })).pauseId).toBe("");
  expect((await queue.getQueue({ name: "mail" })).queue).toMatchObject({ paused: true, pauseId: "" });
  expect((await queue.clearQueue({ name: "mail", validateOnly: true })).token).toBe("");
  expect((await rest.post("queues/mail/resume", { pause_id: "1" })).json.reason).toBe("UNSUPPORTED");
  expect((await rest.post("queues/mail/clear", { token: "1-1-1-1-1" })).json.reason).toBe("UNSUPPORTED");
  expect((await rest.post("queues/mail/resume")).status).toBe(200);
});

test("a bulk action whose filter names no state finds its jobs", async () => {
  await rest.add("stateless");
  const { json } = await rest.post("jobs/bulk", { action: "delete", filter: { queue: "stateless" } });
  expect(json).toMatchObject({ affected: 1 });
});
