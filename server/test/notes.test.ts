import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const reasonOf = async (job: string, type: string): Promise<string | undefined> => {
  const { json } = await server.rest.get(`cluster/events?job_ids=${job}&types=${type}`);
  return json.events.at(-1)?.reason;
};

it("keeps why a job was held, approved or cancelled, in its events and in the audit log", async () => {
  const id = await server.rest.add("noted");
  for (const [action, type] of [
    ["hold", "held"],
    ["approve", "approved"],
    ["cancel", "cancelled"],
  ]) {
    expect((await server.rest.post(`jobs/${id}/${action}`, { note: `${action}: INC-4412` })).status).toBe(200);
    expect(await reasonOf(id, type)).toBe(`${action}: INC-4412`);
  }
  await server.idle();
  const { json } = await server.rest.get("audit-logs");
  const notes = json.audit_logs.map(({ note }: { note?: string }) => note);
  expect(notes).toEqual(["cancel: INC-4412", "approve: INC-4412", "hold: INC-4412"]);
  const refused = await server.rest.post(`jobs/${id}/cancel`, { note: "x".repeat(4097) });
  expect([refused.status, refused.json.field]).toEqual([400, "note"]);
});

it("says why a queue is paused to those who ask why a job waits", async () => {
  await server.rpc.queue.pauseQueue({ name: "stopped", note: "new mail server" });
  const id = await server.rest.add("stopped");
  const { json } = await server.rest.get(`jobs/${id}/explain`);
  expect(json.reasons[0]).toMatchObject({
    detail: "new mail server",
    remedy: { action: "resume_queue", name: "stopped" },
  });
  expect(json.summary).toContain("new mail server");
});

it("finds agent jobs, with their limits and progress", async () => {
  await server.rest.add("agents", { payload: {} });
  const id = await server.rest.add("agents", { agent: { max_iterations: 8, max_cost_usd: 2 } });
  const { rpc, rest } = server;
  const lease = await rpc.worker.fetch({ queues: ["agents"], workerId: "w" });
  const own = lease.jobId === id ? lease : await rpc.worker.fetch({ queues: ["agents"], workerId: "w" });
  await rpc.worker.ack({ jobId: id, fence: own.fence, agentStatus: "continue", usage: { costUsd: 0.5 } });
  const find = async () => (await rest.post("jobs/search", { agent: true })).json.jobs;
  await server.idle();
  expect((await find())[0]?.agent?.iteration).toBe(2);
  expect((await find()).map((job: { id: string }) => job.id)).toEqual([id]);
  expect((await find())[0].agent).toMatchObject({ max_iterations: 8, max_cost_usd: 2, total_cost_usd: 0.5 });
  await rest.delete(`jobs/${id}`);
  await server.idle();
  expect(await find()).toEqual([]);
});

it("tells since when the leader leads, how long commits take, and when the last backup was made", async () => {
  const status = async () => (await server.rest.get("cluster/status")).json;
  const before = await status();
  expect(Date.parse(before.leader_since)).toBeLessThanOrEqual(server.clock.nowMs());
  expect(before.commit_p99_us).toBeGreaterThan(0);
  expect(before.backup_at).toBeUndefined();
  await (await fetch(`${server.url}/api/v1/admin/backup`)).arrayBuffer();
  const after = await status();
  expect(Date.parse(after.backup_at)).toBeGreaterThan(server.clock.nowMs() - 60_000);
  expect(Date.parse(after.nodes[0].snapshot_at)).toBeGreaterThan(server.clock.nowMs() - 60_000);
});

it("records a job's creator only if it is the sender, however the job is enqueued", async () => {
  const { rest } = server;
  const own = (await rest.get("auth/whoami")).json.caller_id;
  const parent = await rest.add("created", { creator: own });
  const { fence } = await rest.take("created");
  for (const creator of ["caller_other", own]) {
    const job = { queue: "created", creator };
    const start = [{ name: "child", kind: "call", child: job }];
    const frame = async function* () {
      yield { requestId: 1n, enqueues: [job] };
    };
    const { value } = await server.rpc.worker.streamLifecycle(frame())[Symbol.asyncIterator]().next();
    const responses = [
      await rest.post("enqueue/batch", { jobs: [job] }),
      await rest.post("steps", { updates: [{ job_id: parent, fence, start }] }),
      await rest.call("PUT", "schedules/created", { cron: "@yearly", job }),
    ];
    for (const text of [...responses.map((one) => one.text), value.enqueueErrors[0]?.message ?? ""])
      expect(text.includes("must be your own ID"), text).toBe(creator !== own);
  }
  await rest.post(`ack/${parent}`, { fence });
  expect(await rest.job(parent)).toMatchObject({ state: "completed", creator: own });
});

it.each(["ack", "commit"] as const)("returns the worker's hold reason to a retried %s", async (method) => {
  const jobId = await server.rest.add(method, { agent: {} });
  const fence = BigInt((await server.rest.take(method)).fence);
  const send = () =>
    server.rpc.worker[method]({ jobId, fence, agentStatus: "hold", holdReason: "May I?", requestId: method });
  const first = await send();
  expect(first.holdReason).toBe("May I?");
  expect(await send()).toEqual(first);
});

it("records the action, the filter and the number of jobs of a bulk action, but not the jobs' content", async () => {
  const { rest } = server;
  const decisionOf = async (request: object): Promise<string> => {
    await rest.post("jobs/bulk", request);
    return (await rest.get("audit-logs")).json.audit_logs[0].decision;
  };
  const add = () => rest.add("bulky", { payload: { name: "Lovelace" }, tags: { customer: "c42" } });
  const [id] = [await add(), await add()];
  const filter = { queue: "bulky", tags: { customer: "c42" }, payload_contains: "Lovelace" };
  const matching = 'matching {"queue":"bulky","tags":{"customer":"***"},"payload_contains":"***"}';
  expect(await decisionOf({ action: "cancel", job_ids: [id] })).toBe(
    "cancel 1 job in bulky by ID: 1 changed, 0 skipped",
  );
  expect(await decisionOf({ action: "cancel", filter })).toBe(
    `cancel 2 jobs in bulky ${matching}: 1 changed, 1 skipped`,
  );
  const ofCustomer = { group: "c42", sequence: "c42", limit_name: "api", limit_key: "c42", chain_id: "c42" };
  expect(await decisionOf({ action: "cancel", filter: ofCustomer })).toMatch(/^cancel 0 jobs matching (?!.*c42)/);
  const { token } = (await rest.post("jobs/bulk/preview", { action: "delete", filter })).json;
  expect(await decisionOf({ action: "delete", token, async: true })).toContain(
    `delete 2 jobs in bulky ${matching}: task bulk_`,
  );
});

it.each([false, true])("finds a bulk action by the queue that its filter matched (background: %s)", async (async) => {
  const { rest } = server;
  const queue = `matched-${async}`;
  await rest.add(queue, { tags: { of: queue } });
  const request = { action: "cancel", filter: { tags: { of: queue } }, async, request_id: queue };
  await rest.post("jobs/bulk", request);
  await server.idle();
  const [{ decision }] = (await rest.get(`audit-logs?subject=${queue}`)).json.audit_logs;
  expect(decision).toMatch(new RegExp(`^cancel 1 job in ${queue} matching .*1 changed, 0 skipped$`));
  await rest.post("jobs/bulk", request);
  const [repeat] = (await rest.get("audit-logs")).json.audit_logs;
  expect(repeat.decision).toMatch(/^repeated request, applied only once: cancel 1 job /);
  expect(repeat.job_ids).toBeUndefined();
});
