import { beforeAll, expect, it } from "vitest";
import { steady } from "./everything.js";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve();
  ({ rest } = server);
});

/** Everything that a caller can read. */
const seen = async (): Promise<unknown> => [
  steady((await rest.get("queues")).json),
  (await rest.get("workers")).json,
  (await rest.get("limits")).json.limits,
  (await rest.get("queues/kept/groups")).json.groups,
  (await rest.get("cluster/status")).json.live_jobs,
];

it("says what would be refused, changes nothing, and can be said in body and query", async () => {
  const id = await rest.add("kept", { unique_key: "k" });
  const held = await rest.add("kept");
  await rest.post(`jobs/${held}/hold`);
  await rest.call("PUT", "limits/kept", { queues: ["kept"], concurrency: 1 });
  const before = await seen();
  const asks: [method: string, path: string, body: unknown, status: number, reason?: string][] = [
    ["POST", "enqueue", { queue: "new", validate_only: true }, 201],
    ["POST", "enqueue?validate_only=true", { queue: "new" }, 201],
    ["POST", "enqueue?validate_only", { queue: "new", payload: { deep: [1] }, request_id: "once" }, 201],
    ["POST", "enqueue?validate_only=true", {}, 400],
    ["POST", "enqueue/batch", { jobs: [{ queue: "a" }, { queue: "b" }], validate_only: true }, 201],
    ["POST", "enqueue/batch", { jobs: [{ queue: "a", validate_only: true }] }, 400],
    ["POST", "webhooks/new?validate_only=true", "text", 201],
    ["POST", "fetch", { queues: ["kept"], worker_id: "w", timeout: 30, validate_only: true }, 204],
    ["POST", "fetch/batch", { queues: ["kept"], count: 5, timeout: 30, validate_only: true }, 200],
    ["POST", `ack/${id}?validate_only=true`, undefined, 400],
    ["POST", `fail/${id}`, { error: "x", validate_only: true }, 400],
    ["POST", `jobs/${id}/hold?validate_only=true`, undefined, 200],
    ["POST", `jobs/${id}/approve?validate_only=true`, undefined, 400],
    ["POST", `jobs/${held}/approve`, { validate_only: true }, 200],
    ["POST", `jobs/${id}/move`, { queue: "elsewhere", validate_only: true }, 200],
    ["POST", `jobs/${id}/cancel?validate_only=true`, undefined, 200],
    ["DELETE", `jobs/${id}?validate_only=true`, undefined, 200],
    ["POST", "queues/kept/pause?validate_only=true", undefined, 200],
    ["POST", "queues/kept/throttle", { rate: 0, window_ms: 5, validate_only: true }, 400],
    ["POST", "queues/kept/throttle", { rate: 5, window_ms: 5, validate_only: true }, 200],
    ["POST", "queues/kept/weight", { group: "g", weight: 2, validate_only: true }, 200],
    ["POST", "queues/kept/group-depth", { max: 1, validate_only: true }, 200],
    ["POST", "queues/kept/ageing", { ageing_ms: 5, validate_only: true }, 200],
    ["PUT", "limits/new", { queues: ["kept"], validate_only: true }, 200],
    ["PUT", "limits/kept", { queues: ["kept"], burst: 5, validate_only: true }, 400],
    ["POST", "limits/kept/keys", { key: "k", concurrency: 5, validate_only: true }, 200],
    ["POST", "limits/kept/pause", { key: "k", validate_only: true }, 200],
    ["POST", "limits/new/resume", { key: "k", validate_only: true }, 404],
    ["DELETE", "limits/kept?validate_only=true", undefined, 200],
  ];
  for (const [method, path, body, status] of asks) {
    const answer = await rest.call(method, path, body);
    expect(answer.status, `${method} ${path} ${JSON.stringify(body)}: ${answer.text}`).toBe(status);
    if (status >= 300) continue;
    expect(answer.headers["corvo-validate-only"], path).toBe("true");
    expect(answer.text, path).toBe(status === 204 ? "" : "{}\n");
  }
  expect((await rest.delete("queues/kept?validate_only=true")).json).toMatchObject({ would_delete: 2 });
  expect(await seen()).toEqual(before);
  expect((await rest.job(id)).state).toBe("pending");
  expect((await rest.job(held)).state).toBe("held");
  // A dry run does not use up the ID.
  expect((await rest.post("enqueue", { queue: "new", request_id: "once" })).status).toBe(201);
});

it("looks into the archive for finished jobs", async () => {
  const id = await rest.add("gone");
  await rest.post("fetch", { queues: ["gone"], worker_id: "w", timeout: 30 });
  await rest.post(`ack/${id}`, { result: { ok: true } });
  expect((await rest.post(`jobs/${id}/retry?validate_only=true`)).status).toBe(200);
  expect((await rest.post(`jobs/${id}/cancel?validate_only=true`)).status).toBe(400);
  expect((await rest.job(id)).state).toBe("completed");
});

it("false is as if it were not said", async () => {
  expect((await rest.post("enqueue?validate_only=false", { queue: "false" })).json.status).toBe("pending");
  expect((await rest.post("enqueue", { queue: "false", validate_only: false })).json.status).toBe("pending");
});

it("a queue that is full refuses new jobs and says when to try again", async () => {
  expect((await rest.post("queues/full/depth", { max: 1 })).json).toEqual({ status: "ok" });
  await rest.add("full");
  const refused = await rest.post("enqueue", { queue: "full" });
  expect([refused.status, refused.json.code, refused.json.field ?? "queue"]).toEqual([
    429,
    expect.stringMatching(/OVERLOADED|QUEUE_FULL/),
    "queue",
  ]);
  expect([refused.json.retry_after_ms, refused.headers["retry-after"]]).toEqual([1000, "1.000"]);
  expect((await rest.get("queues")).json.find(({ name }: { name: string }) => name === "full").max_depth).toBe(1);
  await rest.post("queues/full/depth", { max: 0 });
  await rest.add("full");
});

it("counts the jobs that clearing a queue would delete and keep", async () => {
  await rest.add("counted", { depends_on: [await rest.add("counted")] });
  await rest.add("counted", { scheduled_at: "2099-01-01T00:00:00Z" });
  await rest.post(`jobs/${await rest.add("counted")}/hold`);
  const clear = async (body: object) => (await rest.post("queues/counted/clear", body)).json;
  expect(await clear({ validate_only: true })).toMatchObject({ would_delete: 3 });
  expect(await clear({ validate_only: true, keep_delayed: true })).toMatchObject({ would_delete: 2, kept: 1 });
  const byPattern = { confirm: "count*", validate_only: true, keep_delayed: true };
  expect((await rest.post("queues/-/patterns/count*/clear", byPattern)).json).toEqual({
    matched: 1,
    would_delete: 2,
    kept: 1,
    token: expect.any(String),
  });
  expect((await rest.delete("queues/-/patterns/count*?confirm=count*&validate_only=true")).json).toEqual({
    matched: 1,
  });
  expect(await clear({})).toEqual({ status: "cleared", deleted: 3 });
  expect(await clear({ validate_only: true })).toMatchObject({ would_delete: 0 });
});
