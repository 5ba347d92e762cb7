// What operators see of workflows that roll back or are parked, and how they steer them: counts, searches, events,
// metrics, bulk actions and the permission for overrides.
import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { completeStep, discard, exhaustStep, signal, startJob, suspendAt } from "./step-updates.js";

let server: TestServer;
let rest: Rest;

beforeAll(async () => {
  server = await serve({ "admin-password": "open sesame" });
  rest = server.rest.with({ "x-api-key": "open sesame" });
});

/** Starts a workflow that has reserved stock and charged a card. Its undo jobs go to `QUEUE.undo`. */
async function charged(queue: string) {
  const lease = await startJob(rest, queue);
  for (const name of ["reserve", "charge"])
    await completeStep(rest, lease, name, 1, { undo: { queue: `${queue}.undo` } });
  return lease;
}

async function parked(queue: string, error: string): Promise<string> {
  const lease = await charged(queue);
  await exhaustStep(rest, lease, "pack", error);
  return lease.job_id;
}

/** Returns a workflow that is waiting after its point of no return. */
async function shipped(queue: string): Promise<string> {
  const lease = await charged(queue);
  await completeStep(rest, lease, "ship", 1, { irreversible: true });
  await suspendAt(rest, lease, signal("delivered"));
  return lease.job_id;
}

const completeUndo = async (queue: string) => rest.post(`ack/${(await rest.take(`${queue}.undo`)).job_id}`, {});
const search = async (filter: object) => (await rest.post("jobs/search", { ...filter, order: "asc" })).json.jobs;
const stateOf = async (id: string) => (await rest.job(id)).state;

it("counts the three states everywhere, and lists say how far each workflow has come", async () => {
  const queue = "orders";
  await suspendAt(rest, await charged(queue), signal("packed"));
  const refused = await charged(queue);
  await discard(rest, refused, "no stock");
  await completeUndo(queue);
  const stuck = await parked(queue, "the warehouse is down");

  const counts = { waiting: 1, rolling_back: 1, parked: 1, scheduled: 0 };
  expect((await rest.get(`queues/${queue}`)).json).toMatchObject({ ...counts, enqueued: 3 });
  expect((await rest.get("queues/-/patterns/ord*s")).json).toMatchObject(counts);
  expect(await search({ queue })).toMatchObject([
    { state: "waiting", awaited: { name: "packed", waiting_for: "signal" } },
    { state: "rolling_back", undo_count: 2, undone_count: 1 },
    { state: "parked", last_error: "the warehouse is down" },
  ]);
  expect(await search({ state: ["parked"] })).toMatchObject([{ id: stuck }]);
  const metrics = (await rest.get("/metrics")).text;
  for (const state of ["waiting", "rolling_back", "parked"]) {
    expect(metrics).toContain(`corvo_queue_jobs{queue="orders",state="${state}"} 1\n`);
    expect(metrics).toContain(`corvo_queue_oldest_seconds{queue="orders",state="${state}"} 0\n`);
  }
  const { conditions } = (await rest.post("live", { topics: ["overview"] })).json;
  expect(conditions).toMatchObject([{ kind: "parked", subject: queue, jobs: 1 }]);
  expect((await rest.get(`cluster/events?job_ids=${stuck}`)).text).toContain('"parked"');
  expect((await rest.get(`cluster/events?job_ids=${refused.job_id}`)).text).toContain('"rolling_back"');

  await server.advance(60_000);
  await rest.add(queue, { delay_ms: 60_000 });
  const { points } = (await rest.get(`stats?queue=${queue}`)).json;
  expect(points.at(-1)).toMatchObject({ waiting: 1, rolling_back: 1, parked: 1 });

  await completeUndo(queue);
  expect(await search({ queue, state: ["dead"] })).toMatchObject([{ undo_count: 2, undone_count: 2 }]);
});

it("groups parked workflows by their error, and continues one group or all of them", async () => {
  const queue = "outage";
  const down = [await parked(queue, "warehouse 10.0.0.1 is down"), await parked(queue, "warehouse 10.0.0.2 is down")];
  const bug = await parked(queue, "undefined is not a function");
  const filter = { queue, state: ["parked"] };
  const { counts } = (await rest.post("jobs/count", { filter, by: ["error_group"] })).json;
  expect(counts).toMatchObject([{ count: 2 }, { count: 1 }]);
  const { groups } = (await rest.get(`errors?queue=${queue}`)).json;
  expect(groups).toContainEqual(expect.objectContaining({ id: counts[0].value, dead: 0 }));

  const request = { action: "retry", filter: { ...filter, error_group: counts[0].value } };
  expect((await rest.post("jobs/bulk/preview", request)).json).toMatchObject({ count: 2, eligible: 2 });
  await rest.post("jobs/bulk", request);
  expect(await Promise.all([...down, bug].map(stateOf))).toEqual(["pending", "pending", "parked"]);
  expect((await rest.post("jobs/bulk", { action: "retry", filter })).json.affected).toBe(1);
});

it.each([
  ["cancel", false],
  ["cancel", true],
  ["delete", false],
  ["delete", true],
])("bulk %s leaves work in place only with force, and its preview says so (async: %s)", async (action, async) => {
  const queue = `${action}-${async}`;
  const id = await shipped(queue);
  await rest.add(queue);
  const request = { action, filter: { queue } };
  const eligible = async (force: boolean) =>
    (await rest.post("jobs/bulk/preview", { ...request, force })).json.eligible;
  expect([await eligible(false), await eligible(true)]).toEqual([1, 2]);
  expect((await rest.post("jobs/bulk", { ...request, validate_only: true })).json.skipped).toEqual({ wrong_state: 1 });

  await rest.post("jobs/bulk", { ...request, async });
  await server.idle();
  expect(await search({ queue, state: ["pending", "waiting"] })).toMatchObject([{ id }]);
  await rest.post("jobs/bulk", { ...request, async, force: true });
  await server.idle();
  expect(await search({ queue, state: ["waiting", "rolling_back"] })).toEqual([]);
  expect(await search({ queue: `${queue}.undo` })).toEqual([]);
});

it("clears no workflow unless it is asked to, in the search index too", async () => {
  const queue = "cleared";
  await shipped(queue);
  await parked(queue, "down");
  await rest.post(`queues/${queue}/clear`);
  expect(await search({ queue })).toHaveLength(2);
  await rest.post(`queues/${queue}/clear`, { include_workflows: true });
  const { enqueued } = (await rest.get(`queues/${queue}`)).json;
  expect(await search({ queue })).toHaveLength(enqueued);
  expect(enqueued).toBeLessThan(2);
});

const overrides = {
  as_new: async (queue: string) => {
    const { job_id } = await charged(queue);
    await rest.post(`ack/${job_id}`, {});
    return job_id;
  },
  skip_undo: async (queue: string) => {
    const lease = await charged(queue);
    await discard(rest, lease, "no stock");
    await rest.post(`fail/${(await rest.take(`${queue}.undo`)).job_id}`, { error: "declined", final: true });
    return lease.job_id;
  },
  undo_anyway: shipped,
};

it.each([
  ["as_new", "retry", "RetryJob"],
  ["skip_undo", "retry", "RetryJob"],
  ["undo_anyway", "cancel", "CancelJob"],
] as const)("%s needs the permission to approve, over REST and RPC", async (field, action, method) => {
  async function withRole(role: string): Promise<Rest> {
    const { api_key } = (await rest.post("auth/keys", { name: `${role}-${field}`, role })).json;
    return server.rest.with({ "x-api-key": api_key });
  }
  const rpc = (client: Rest, request: object) =>
    client.post(`/corvo.v1.JobService/${method}`, request, { "content-type": "application/json" });
  const job_id = await overrides[field](field);
  const before = await rest.job(job_id);

  const app = await withRole("app");
  for (const answer of [
    await app.post(`jobs/${job_id}/${action}`, { [field]: true }),
    await rpc(app, { job_id, [field]: true }),
  ])
    expect([answer.status, answer.text]).toEqual([403, expect.stringContaining("jobs:approve")]);
  // Without the override, the same key gets past the check of its permissions.
  expect((await rpc(app, { job_id, validate_only: true })).status).not.toBe(403);
  expect(await rest.job(job_id)).toEqual(before);

  expect((await rpc(await withRole("operator"), { job_id, [field]: true })).status).toBe(200);
  expect(await rest.job(job_id)).not.toEqual(before);
});
