// An action does no more than its request says that the person saw.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve();
  ({ rest } = server);
});

/** Runs the next job of a queue, a second later, and returns its ID. */
async function run(queue: string, end: "ack" | "fail"): Promise<string> {
  await server.advance(1000);
  const id = (await rest.take(queue)).job_id;
  await rest.post(`${end}/${id}`, end === "fail" ? { error: "down", final: true } : {});
  return id;
}

async function finished(queue: string, end: "ack" | "fail"): Promise<string> {
  await rest.add(queue);
  return await run(queue, end);
}

async function look(id: string) {
  const { state, queue, attempt, started_at } = await rest.job(id);
  return { id, state, queue, attempt, started_at };
}

const bulk = async (request: object) => (await rest.post("jobs/bulk", request)).json;
const statesOf = (ids: string[]) => Promise.all(ids.map(async (id) => (await rest.job(id)).state));

test.each([false, true])("a bulk retry of IDs skips completed and running jobs (background: %s)", async (async) => {
  const queue = `ids-${async}`;
  const job_ids = [await finished(queue, "ack"), await finished(queue, "fail"), await rest.add(queue)];
  await rest.take(queue);
  await bulk({ action: "retry", job_ids, async });
  await server.idle();
  expect(await statesOf(job_ids)).toEqual(["completed", "pending", "active"]);
  expect(await bulk({ action: "retry", job_ids, if_state: ["completed", "active"] })).toMatchObject({ affected: 1 });
  expect(await statesOf(job_ids)).toEqual(["pending", "pending", "active"]);
});

test("of two people who retry the same jobs, the second skips them, even those that are dead again", async () => {
  const job_ids = [await finished("twice", "fail"), await finished("twice", "fail"), await finished("twice", "fail")];
  const seen = await Promise.all(job_ids.map(look));
  await bulk({ action: "retry", job_ids: job_ids.slice(0, 2) });
  await run("twice", "ack");
  await run("twice", "fail");
  const counts = { affected: 1, skipped: { wrong_state: 2 } };
  expect(await bulk({ action: "retry", job_ids, seen, validate_only: true })).toMatchObject(counts);
  expect(await bulk({ action: "retry", job_ids, seen })).toMatchObject(counts);
  expect(await statesOf(job_ids)).toEqual(["completed", "dead", "pending"]);
});

test.each(["retry", "delete"])("%s by a preview skips a job that has left the filter's state", async (action) => {
  const queue = `preview-${action}`;
  const id = await finished(queue, "fail");
  const { token } = (await rest.post("jobs/bulk/preview", { action, filter: { queue, state: ["dead"] } })).json;
  await rest.post(`jobs/${id}/retry`);
  await run(queue, "ack");
  expect(await bulk({ action, token })).toMatchObject({ affected: 0, skipped: { wrong_state: 1 } });
});

test("a filter with several unfinished states catches a job that moves between them", async () => {
  await rest.add("moving");
  const filter = { queue: "moving", state: ["pending", "active"] };
  const { token } = (await rest.post("jobs/bulk/preview", { action: "cancel", filter })).json;
  await rest.take("moving");
  expect(await bulk({ action: "cancel", token })).toMatchObject({ affected: 1 });
});

test("a bulk approval skips a job whose hold is not the one that was seen", async () => {
  const id = await rest.add("holds");
  await rest.post(`jobs/${id}/hold`);
  const [{ id: hold_id }] = (await rest.job(id)).holds as { id: string }[];
  await rest.post(`jobs/${id}/approve`);
  await rest.post(`jobs/${id}/hold`);
  expect(await bulk({ action: "approve", job_ids: [id], seen: [{ id, hold_id }] })).toMatchObject({ affected: 0 });
});

test("conditions that would apply to no job are rejected", async () => {
  const id = await rest.add("stray");
  const requests = [
    { job_ids: [id], seen: [{ state: "dead" }] },
    { job_ids: [id], if_state: ["daed"] },
    { filter: { queue: "stray" }, if_state: ["dead"] },
  ];
  for (const request of requests)
    expect((await rest.post("jobs/bulk", { action: "cancel", ...request })).status).toBe(400);
});

test("an action on one job fails if the job has run again, but a resent request gets its first response", async () => {
  const id = await finished("single", "fail");
  const seen = await look(id);
  const retry = (request_id: string) => rest.post(`jobs/${id}/retry`, { seen, request_id });
  expect((await retry("first")).status).toBe(200);
  await run("single", "fail");
  expect((await retry("first")).status).toBe(200);
  const refusal = { reason: "WRONG_STATE", field: "seen" };
  expect((await retry("second")).json).toMatchObject(refusal);
  expect((await rest.post(`jobs/${id}/move`, { queue: "other", seen })).json).toMatchObject(refusal);
  await expect(server.rpc.job.deleteJob({ jobId: id, seen: { attempt: 0 } })).rejects.toThrow("it has run again");
  expect(await rest.job(id)).toMatchObject({ state: "dead", queue: "single" });
});

test.each([
  ["backlog", "queues/backlog/clear", {}],
  ["flood.a", "queues/-/patterns/flood.*/clear", { confirm: "flood.*" }],
])("clearing %s keeps the jobs that arrived after they were counted, in their order", async (queue, path, more) => {
  await Promise.all([rest.add(queue), rest.add(queue, { delay_ms: 60_000 })]);
  const { would_delete, token } = (await rest.post(path, { ...more, validate_only: true })).json;
  const later = [await rest.add(queue), await rest.add(queue), await rest.add(queue, { delay_ms: 1000 })];
  expect((await rest.post(path, { ...more, token })).json).toMatchObject({ deleted: would_delete, kept: 3 });
  expect(would_delete).toBe(2);
  expect([await run(queue, "ack"), await run(queue, "ack"), await run(queue, "ack")]).toEqual(later);
});

test("clearing fails if older jobs have begun to wait since the count", async () => {
  const id = await finished("revived", "fail");
  const { token } = (await rest.post("queues/revived/clear", { validate_only: true })).json;
  await rest.post(`jobs/${id}/retry`);
  expect((await rest.post("queues/revived/clear", { token })).json.reason).toBe("SCOPE_CHANGED");
  expect(await statesOf([id])).toEqual(["pending"]);
});

test("deleting a queue fails if it has got other jobs since the count", async () => {
  const first = await rest.add("doomed");
  const count = async () => (await rest.delete("queues/doomed?validate_only=true")).json;
  const { would_delete, token } = await count();
  expect(would_delete).toBe(1);
  await rest.delete(`jobs/${first}`);
  await rest.add("doomed");
  expect((await rest.delete(`queues/doomed?token=${token}`)).json.reason).toBe("SCOPE_CHANGED");
  expect((await rest.delete(`queues/doomed?token=${(await count()).token}`)).json).toEqual({ status: "deleted" });
});

test("deleting signals fails if more have arrived than were seen", async () => {
  const jobId = await rest.add("signalled");
  for (let i = 0; i < 2; i++) await rest.post("signals", { job_id: jobId, name: "paid" });
  const remove = async (max_signals: number) =>
    (await rest.post(`jobs/${jobId}/delete-signals`, { name: "paid", max_signals })).json;
  expect(await remove(1)).toMatchObject({ reason: "SCOPE_CHANGED" });
  expect(await remove(2)).toMatchObject({ deleted: 2 });
});

test("clearing keeps a job that was retried after the count, although a counted job has left", async () => {
  const retried = await finished("swapped", "fail");
  const [first] = [await rest.add("swapped"), await rest.add("swapped")];
  const { token } = (await rest.post("queues/swapped/clear", { validate_only: true })).json;
  expect(await run("swapped", "ack")).toBe(first);
  await rest.post(`jobs/${retried}/retry`);
  expect((await rest.post("queues/swapped/clear", { token })).json).toMatchObject({ deleted: 1, kept: 1 });
  expect(await statesOf([retried])).toEqual(["pending"]);
});

test("clearing keeps a delayed job that was moved in after the count, although a counted one has left", async () => {
  const later = { delay_ms: 3_600_000 };
  const [moved, left] = [await rest.add("elsewhere", later), await rest.add("entered", later)];
  const { token } = (await rest.post("queues/entered/clear", { validate_only: true })).json;
  await rest.delete(`jobs/${left}`);
  await rest.post(`jobs/${moved}/move`, { queue: "entered" });
  expect((await rest.post("queues/entered/clear", { token })).json).toMatchObject({ deleted: 0, kept: 1 });
});

test("clearing fails if a running job was delayed after the count, although a counted job has left", async () => {
  const [running, left] = [await rest.add("snoozed"), await rest.add("snoozed")];
  await rest.take("snoozed");
  const { token } = (await rest.post("queues/snoozed/clear", { validate_only: true })).json;
  await rest.delete(`jobs/${left}`);
  await server.rpc.worker.release({ jobId: running, delayMs: 3_600_000n });
  expect((await rest.post("queues/snoozed/clear", { token })).json.reason).toBe("SCOPE_CHANGED");
});

test("deleting a queue fails if a job was moved in after the count, although a counted job has left", async () => {
  const [moved, left] = [await rest.add("outside"), await rest.add("razed")];
  const { token } = (await rest.delete("queues/razed?validate_only=true")).json;
  await rest.delete(`jobs/${left}`);
  await rest.post(`jobs/${moved}/move`, { queue: "razed" });
  expect((await rest.delete(`queues/razed?token=${token}`)).json.reason).toBe("SCOPE_CHANGED");
});

test("of a move and a bulk deletion of one job at once, only one succeeds", async () => {
  for (let round = 0; round < 10; round++) {
    const seen = await look(await rest.add("duel"));
    const [move, { affected = 0 }] = await Promise.all([
      rest.post(`jobs/${seen.id}/move`, { queue: "spared", seen }),
      bulk({ action: "delete", job_ids: [seen.id], seen: [seen] }),
    ]);
    expect(affected).toBe(move.status === 200 ? 0 : 1);
  }
});

test.each(["pending", "dead"])("a deletion with seen skips a %s job that is moved before its turn", async (state) => {
  const queue = `raced-${state}`;
  const add = () => (state === "dead" ? finished(queue, "fail") : rest.add(queue));
  const job_ids = [await add(), await add()];
  const seen = await Promise.all(job_ids.map(look));
  const { bulk_operation_id } = await bulk({ action: "delete", job_ids, seen, spread_ms: 60_000 });
  expect((await rest.post(`jobs/${job_ids[1]}/move`, { queue: "safe", seen: seen[1] })).status).toBe(200);
  await server.advance(60_000);
  await expect.poll(async () => (await rest.get(`bulk/${bulk_operation_id}`)).text).toContain('"completed"');
  expect(await rest.job(job_ids[1])).toMatchObject({ state, queue: "safe" });
});

test.each([{ state: ["pending"] }, {}])(
  "a preview of $state skips a job that moves between its queues",
  async ({ state }) => {
    const tags = { preview: `of-${state}` };
    const [moved] = [await rest.add("east", { tags }), await rest.add("west", { tags })];
    const { token, count } = (await rest.post("jobs/bulk/preview", { action: "delete", filter: { tags, state } })).json;
    expect(count).toBe(2);
    await rest.post(`jobs/${moved}/move`, { queue: "west" });
    for (const validate_only of [true, false])
      expect(await bulk({ action: "delete", token, validate_only })).toMatchObject({ affected: 1 });
    expect(await statesOf([moved])).toEqual(["pending"]);
    expect(await bulk({ action: "delete", filter: { tags, state } })).toMatchObject({ affected: 1 });
  },
);

test("the preview of a retry does not count a job whose unique key another job has taken", async () => {
  await rest.add("keyed", { unique_key: "order-7" });
  await run("keyed", "fail");
  await finished("keyed", "fail");
  await rest.add("keyed", { unique_key: "order-7" });
  const request = { action: "retry", filter: { queue: "keyed", state: ["dead"] } };
  expect((await rest.post("jobs/bulk/preview", request)).json).toMatchObject({ count: 2, eligible: 1 });
  expect(await bulk(request)).toMatchObject({ affected: 1 });
});

test("of several people who move a job at once, only one does", async () => {
  const jobId = await rest.add("contested");
  const move = (queue: string) => server.rpc.job.moveJob({ jobId, queue, seen: { queue: "contested" } });
  const moves = await Promise.allSettled(["left", "right", "up"].map(move));
  expect(moves.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected", "rejected"]);
});

test.each([
  ["pending", "default"],
  ["dead", "acme"],
])("a deletion by a preview skips a %s job that a colleague has moved away (%s)", async (state, namespace) => {
  const own = rest.with({ "x-corvo-namespace": namespace });
  const queue = `doomed-${state}`;
  const [rescued] = [await own.add(queue), await own.add(queue)];
  for (const _ of state === "dead" ? [1, 2] : [])
    await own.post(`fail/${(await own.take(queue)).job_id}`, { error: "down", final: true });
  const { token } = (await own.post("jobs/bulk/preview", { action: "delete", filter: { queue, state: [state] } })).json;
  await own.post(`jobs/${rescued}/move`, { queue: "rescued" });
  for (const validate_only of [true, false]) {
    const { json } = await own.post("jobs/bulk", { action: "delete", token, validate_only });
    expect(json).toMatchObject({ affected: 1, skipped: { wrong_state: 1 } });
  }
  expect(await own.job(rescued)).toMatchObject({ state, queue: "rescued" });
});
