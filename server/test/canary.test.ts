import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve();
  ({ rest } = server);
});

/** Jobs that died with this error. */
async function die(queue: string, count: number, error = "SMTP 535 auth failed"): Promise<string[]> {
  const ids: string[] = [];
  for (let i = 0; i < count; i++) ids.push(await rest.add(queue, { max_retries: 1, payload: { n: i } }));
  for (let i = 0; i < count; i++) await rest.post(`fail/${(await rest.take(queue)).job_id}`, { error });
  return ids;
}

async function preview(filter: object, action = "retry") {
  const answer = await rest.post("jobs/bulk/preview", { action, filter });
  expect(answer.status, answer.text).toBe(200);
  return answer.json as { token: string; count: number };
}

async function bulk(body: object) {
  const answer = await rest.post("jobs/bulk", body);
  expect([200, 202], answer.text).toContain(answer.status);
  return answer.json;
}

async function states(ids: string[]): Promise<string[]> {
  return Promise.all(ids.map(async (id) => (await rest.job(id)).state as string));
}

describe("a canary: some jobs of a preview first, then the others", () => {
  it.each([false, true])("runs no job twice (in the background: %s)", async (async) => {
    const queue = `canary-${async}`;
    const ids = await die(queue, 4);
    const { token } = await preview({ queue, state: ["dead"] });
    // One is retried and completed, one is retried and dies again, one is retried and waits.
    await rest.post(`jobs/${ids[0]}/retry`);
    await rest.post(`ack/${(await rest.take(queue)).job_id}`);
    await rest.post(`jobs/${ids[1]}/retry`);
    await rest.post(`fail/${(await rest.take(queue)).job_id}`, { error: "again" });
    await rest.post(`jobs/${ids[2]}/retry`);
    const done = await bulk({ action: "retry", token, unchanged: true, async });
    await server.idle();
    expect(await states(ids)).toEqual(["completed", "dead", "pending", "pending"]);
    if (!async) expect([done.affected, done.skipped]).toEqual([1, { wrong_state: 3 }]);
  });

  it("skips a live job that has run since the preview, even within the same millisecond", async () => {
    const ids = [await rest.add("live"), await rest.add("live")];
    const { token } = await preview({ queue: "live" }, "cancel");
    await rest.post(`fail/${(await rest.take("live")).job_id}`, { error: "e" });
    await rest.post(`jobs/${ids[0]}/retry`);
    expect((await bulk({ action: "cancel", token, unchanged: true })).affected).toBe(1);
    expect(await states(ids)).toEqual(["pending", "cancelled"]);
  });

  it("needs a preview", async () => {
    const answer = await rest.post("jobs/bulk", { action: "retry", filter: { queue: "q" }, unchanged: true });
    expect([answer.status, answer.json.error]).toEqual([
      400,
      "The field `unchanged` can only be used together with `token`. Preview the bulk action first, and send the token from that response.",
    ]);
  });
});

it("spreads an action over time, and names its reason in the events", async () => {
  const ids = await die("spread", 4);
  const { bulk_operation_id: id } = await bulk({
    action: "retry",
    job_ids: ids,
    spread_ms: 3000,
    note: "SMTP is back",
  });
  const task = async () => (await rest.get(`bulk/${id}`)).json;
  await server.idle();
  expect(await task()).toMatchObject({ spread_ms: 3000, note: "SMTP is back", status: "running", processed: 2 });
  await server.advance(1000);
  expect(await task()).toMatchObject({ status: "running", processed: 3 });
  await server.advance(1000);
  expect(await task()).toMatchObject({ status: "completed", processed: 4 });
  const events = (await rest.get("cluster/events?queues=spread&types=retried")).json.events;
  expect(events.map((one: { reason: string }) => one.reason)).toEqual(Array(4).fill("SMTP is back"));
});

describe("groups of errors", () => {
  const groupOf = async (queue: string) =>
    (await rest.get(`errors?queue=${queue}`)).json.groups[0] as Record<string, unknown> & { id: string };

  it("have a trend, a state and a note", async () => {
    await die("grouped", 2);
    const group = await groupOf("grouped");
    expect([group.state, (group.trend as number[]).at(-1), (group.trend as number[]).length]).toEqual(["open", 2, 48]);
    const set = (body: object) => rest.post(`errors/${group.id}`, body);
    expect((await set({ state: "resolved", note: "new password" })).json.status).toBe("ok");
    expect(await groupOf("grouped")).toMatchObject({ state: "resolved", note: "new password" });
    await server.advance(5);
    await die("grouped", 1);
    expect(await groupOf("grouped")).toMatchObject({ state: "regressed", note: "new password", failures: 3 });
    expect((await set({ state: "muted" })).status).toBe(200);
    expect(await groupOf("grouped")).toMatchObject({ state: "muted", note: "new password" });
    expect((await set({ state: "asleep" })).status).toBe(400);
    expect((await rest.post("errors/v2:0000000000000000", { state: "muted" })).status).toBe(404);
  });

  it("say what their jobs have in common", async () => {
    for (let i = 0; i < 6; i++)
      await rest.add("compared", {
        max_retries: 1,
        payload: { to: { host: i < 3 ? "old" : "new" }, i },
        tags: { shop: "a" },
      });
    for (let i = 0; i < 6; i++) {
      const { job_id } = await rest.take("compared");
      await (i < 3 ? rest.post(`fail/${job_id}`, { error: "refused" }) : rest.post(`ack/${job_id}`));
    }
    const answer = await rest.get(`errors/${(await groupOf("compared")).id}/compare`);
    expect(answer.json).toMatchObject({ failed: 3, completed: 3 });
    expect(answer.json.facts[0]).toEqual({ name: "payload.to.host", value: "old", failed: 1, completed: 0 });
    expect(answer.json.facts.map((one: { name: string }) => one.name)).not.toContain("tags.shop");
  });
});

it("a failed attempt names its worker, the worker's version and when it started", async () => {
  const id = await rest.add("versions", { max_retries: 1 });
  await rest.post("fetch", { queues: ["versions"], worker_id: "w-7", timeout: 60 });
  const worker = { worker_id: "w-7", version: "1.9.2", queues: ["versions"] };
  expect((await rest.post("heartbeat", { jobs: { [id]: {} }, worker })).status).toBe(200);
  const listed = (await rest.get("workers")).json.find((one: { id: string }) => one.id === "w-7");
  expect([listed.version, listed.job_ids]).toEqual(["1.9.2", [id]]);
  await rest.post(`fail/${id}`, { error: "e" });
  const [error] = (await rest.job(id)).errors;
  expect(error).toMatchObject({ worker_id: "w-7", worker_version: "1.9.2", started_at: expect.any(String) });
});

it("says since when a job is held", async () => {
  const id = await rest.add("waiting");
  await server.advance(5);
  await rest.post(`jobs/${id}/hold`);
  const { jobs } = (await rest.post("jobs/search", { queue: "waiting" })).json;
  expect(Date.parse(jobs[0].held_at)).toBe(server.clock.nowMs());
  await rest.post(`jobs/${id}/approve`);
  expect((await rest.post("jobs/search", { queue: "waiting" })).json.jobs[0].held_at).toBeUndefined();
});

it("the audit log finds changes by their object, whichever protocol was used", async () => {
  await rest.post("queues/watched/pause");
  await server.rpc.queue.resumeQueue({ name: "watched" });
  await rest.post("queues/other/pause");
  const logs = (await rest.get("audit-logs?subject=watched")).json.audit_logs;
  expect(logs.map((one: { path: string }) => one.path)).toEqual([
    "/corvo.v1.QueueService/ResumeQueue",
    "/api/v1/queues/watched/pause",
  ]);
});

it("usage can be grouped by hour and day", async () => {
  const id = await rest.add("costs");
  await rest.take("costs");
  await rest.post(`ack/${id}`, { usage: { cost_usd: 0.5 } });
  for (const [by, pattern] of [
    ["hour", /^\d{4}-\d\d-\d\dT\d\d:00:00Z$/],
    ["day", /^\d{4}-\d\d-\d\dT00:00:00Z$/],
  ] as const) {
    const { groups } = (await rest.get(`usage/summary?group_by=${by}`)).json;
    expect([groups.length, groups[0].cost_usd]).toEqual([1, 0.5]);
    expect(groups[0].key).toMatch(pattern);
  }
});

it("writes over RPC say from which log index on they are visible", async () => {
  const response = await fetch(`${server.url}/corvo.v1.QueueService/PauseQueue`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '{"name":"indexed"}',
  });
  const index = Number(response.headers.get("corvo-log-index"));
  const events = (await rest.get("cluster/events?queues=indexed")).json.events;
  expect(index).toBeGreaterThanOrEqual(events.at(-1).index);
});
