// Holds where they meet the rest of the server: roles, bulk actions, the audit log, events, exports and erasure.

import { HoldKindSchema } from "@corvo/gen/corvo/v1/hold_pb.js";
import { limits } from "@corvo/protocol";
import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { call, question, run, signal, writeSteps } from "./step-updates.js";

let server: TestServer;
let rest: Rest;
let app: Rest;

beforeAll(async () => {
  server = await serve({ "admin-password": "open sesame" });
  rest = server.rest.with({ "x-api-key": "open sesame" });
  app = server.rest.with({ "x-api-key": (await rest.post("auth/keys", { name: "shop", role: "app" })).json.api_key });
});

/** Starts a job, sends one update of its steps, and returns its ID. */
async function jobWith(queue: string, update: object, options = {}): Promise<string> {
  await rest.add(queue, options);
  const lease = await rest.take(queue);
  await writeSteps(rest, lease, update);
  return lease.job_id;
}

const asking = { start: [question("refund", "Refund Ada $5?")], suspend: {} };

it("does not let an application run a rejected job, and neither does an import", async () => {
  const id = await app.add("rejected");
  await rest.post(`jobs/${id}/hold`);
  await rest.post(`jobs/${id}/reject`);
  const exported = await rest.get("admin/backup?format=json");
  expect((await rest.post("admin/restore", exported.json)).json).toMatchObject({ restored_jobs: 1 });
  expect((await app.post(`jobs/${id}/retry`)).status).toBe(200);

  await server.idle();
  const { jobs } = (await rest.post("jobs/search", { queue: "rejected" })).json;
  expect(jobs).toMatchObject(["imported", "rejected"].map((kind) => ({ state: "held", holds: [{ kind }] })));
  expect((await app.post(`jobs/${id}/approve`, { hold_id: jobs[1].holds[0].id })).status).toBe(403);
});

it("answers no question and grants no reservation in bulk", async () => {
  await rest.post("budgets", { scope: "queue", target: "bulk", daily_usd: 5 });
  const question = await jobWith("bulk", asking);
  const reservation = await jobWith("bulk", { start: [run("draft", { reserve_usd: 6 })], suspend: {} });
  const request = { action: "approve", filter: { queue: "bulk" } };
  expect((await rest.post("jobs/bulk/preview", request)).json).toMatchObject({ count: 2, eligible: 0 });
  expect((await rest.post("jobs/bulk", request)).json).toMatchObject({ affected: 0, skipped: { wrong_state: 2 } });
  expect((await rest.post("jobs/bulk", { action: "reject", job_ids: [question] })).json.affected).toBe(0);

  const [{ id }] = (await rest.job(reservation)).holds;
  expect((await rest.post(`jobs/${reservation}/approve`, { hold_id: id })).json).toEqual({ status: "pending" });
  expect((await rest.get(`audit-logs?subject=${reservation}`)).json.audit_logs).toMatchObject([
    { decision: `approved ${id} (kind reservation, $6)` },
  ]);
});

it("skips a job that has got another hold since the preview of a bulk approval", async () => {
  const job_ids = [await rest.add("preview"), await rest.add("preview")];
  await rest.post("jobs/bulk", { action: "hold", job_ids });
  const { token } = (await rest.post("jobs/bulk/preview", { action: "approve", filter: { queue: "preview" } })).json;
  await rest.post(`jobs/${job_ids[0]}/reject`);
  await app.post(`jobs/${job_ids[0]}/retry`);
  expect((await rest.post("jobs/bulk", { action: "approve", token })).json.affected).toBe(1);
  expect((await rest.job(job_ids[0])).state).toBe("held");
});

it("finds, counts and previews jobs by their kinds of hold", async () => {
  const queue = "kinds";
  const waiting = { start: [signal("paid")], suspend: {} };
  const [asks, both] = [await jobWith(queue, asking), await jobWith(queue, asking)];
  const [waits, woken] = [await jobWith(queue, waiting), await jobWith(queue, waiting)];
  const [delayed, dead] = [await rest.add(queue, { delay_ms: 60_000 }), await rest.add(queue)];
  await rest.post("jobs/bulk", { action: "hold", job_ids: [both, woken, dead] });
  await rest.post(`jobs/${dead}/reject`);
  const found = async (filter: object) =>
    (await rest.post("jobs/search", { queue, order: "asc", ...filter })).json.jobs.map(({ id }: { id: string }) => id);
  expect(await found({ waiting_for: ["question", "signal"] })).toEqual([asks, both, waits, woken]);
  await rest.post("signals", { job_id: woken, name: "paid" });
  expect(await found({ waiting_for: ["signal"] })).toEqual([waits]);
  expect(await found({ hold_kind: ["question"] })).toEqual([asks]);
  expect(await found({ hold_kind: ["operator", "rejected"] })).toEqual([both, woken]);
  const { counts } = (await rest.post("jobs/count", { filter: { queue }, by: ["hold_kind"] })).json;
  expect(counts.map(Object.values).join(" ")).toBe("hold_kind,operator,2 hold_kind,question,1");

  // An approval would end the operator's hold on `both`, which the filter does not name.
  const request = { action: "approve", filter: { queue, hold_kind: ["question"] } };
  for (const filter of [request.filter, { ...request.filter, payload_contains: "{" }])
    expect((await rest.post("jobs/bulk/preview", { ...request, filter })).json.groups).toEqual([
      { queue, state: "held", count: 1, hold_kind: "question" },
    ]);
  expect((await rest.post("jobs/bulk", request)).json.affected).toBe(0);
  const scheduled = { action: "delete", filter: { queue, state: ["scheduled"] } };
  expect((await rest.post("jobs/bulk/preview", scheduled)).json.sample).toEqual([delayed]);

  expect((await rest.post(`queues/${queue}/clear`)).json).toEqual({ status: "cleared", kept: 1, deleted: 1 });
  expect(await found({ state: ["scheduled", "waiting"] })).toEqual([waits]);
  await rest.post(`queues/${queue}/clear`, { include_workflows: true });
  expect(await found({ state: ["scheduled", "waiting"] })).toEqual([]);
});

it("accepts every kind of hold in a filter, and no other word", async () => {
  const all = HoldKindSchema.values.slice(1).map(({ localName }) => localName.toLowerCase());
  for (const [hold_kind, status] of [
    [all, 200],
    [["questoin"], 400],
  ]) {
    expect((await rest.post("jobs/search", { hold_kind })).status).toBe(status);
    expect((await rest.post("jobs/count", { filter: { hold_kind } })).status).toBe(status);
  }
});

it("keeps a question out of the events and the audit log, which outlive its job", async () => {
  const id = await jobWith("private", asking);
  const hold_id = (await rest.job(id)).holds[0].id;
  await rest.post(`jobs/${id}/approve`, { hold_id });
  expect((await rest.post(`jobs/${id}/approve`, { hold_id })).json).toMatchObject({ reason: "STALE_HOLD" });
  for (const { text } of [await rest.get(`cluster/events?job_ids=${id}`), await rest.get("audit-logs")]) {
    expect(text).toContain(hold_id);
    expect(text).not.toContain("Ada");
  }
});

it("deletes a customer's child jobs by tag, and keeps the budget of a tag that a child has replaced", async () => {
  await rest.post("budgets", { scope: "tag", target: "kind:order", daily_usd: 5 });
  const start = [call("ship", { queue: "child", tags: { kind: "parcel" } }, { detached: true })];
  await jobWith("parent", { start }, { tags: { customer: "c42", kind: "order" } });
  const { job_id, fence, tags } = await rest.take("child");
  expect(tags).toEqual({ customer: "c42", kind: "parcel" });
  await writeSteps(rest, { job_id, fence }, { start: [run("llm", { reserve_usd: 100 })], suspend: {} });
  expect(await rest.job(job_id)).toMatchObject({ holds: [{ kind: "reservation", amount_usd: 100 }] });
  const { json } = await rest.post("jobs/bulk", {
    action: "delete",
    force: true,
    filter: { tags: { customer: "c42" } },
  });
  expect(json.affected).toBe(2);
});

/** Starts a job in the queue `parent`, which adds one child and keeps running. */
async function commitChild(client: Rest, options: Record<string, unknown>, child: object) {
  await client.add("parent", options);
  const { job_id, fence } = await client.take("parent");
  return await client.post(`jobs/${job_id}/commit`, { fence, keep: true, jobs: [child] });
}

async function inNewNamespace(name: string): Promise<Rest> {
  await rest.post("namespaces", { name });
  return server.rest.with({ "x-api-key": "open sesame", "x-corvo-namespace": name });
}

it("lets every job of a child's chain inherit from the parent", async () => {
  const client = await inNewNamespace("chains");
  await client.post("budgets", { scope: "queue", target: "parent", daily_usd: 50 });
  await client.post("budgets", { scope: "tag", target: "customer:c1", daily_usd: 50 });
  const own = { priority: "critical", tags: { customer: "c2" } };
  const chain = { steps: [{ queue: "a" }, { queue: "b", options: own }], on_exit: { queue: "c" } };
  const parent = { priority: "high", tags: { customer: "c1" }, flow: { group: "g" } };
  expect((await commitChild(client, parent, { queue: "a", chain })).json).toMatchObject({ state: "active" });
  const seen = [];
  for (const queue of ["a", "b", "c"]) {
    const { id, priority, tags, flow } = await client.job((await client.take(queue)).job_id);
    seen.push(`${priority} ${tags?.customer} ${flow?.group}`);
    await client.post(`ack/${id}`, { usage: { cost_usd: 1 } });
  }
  expect(seen).toEqual(["1 c1 g", "0 c2 g", "1 c2 g"]);
  expect((await client.get("budgets")).json).toMatchObject([{ spent_usd: 3 }, { spent_usd: 3 }]);

  const long = { queue: "a", chain: { steps: Array(1000).fill({ queue: "a" }) } };
  const { json } = await commitChild(client, { tags: { text: "x".repeat(8000) } }, long);
  expect(json).toMatchObject({ state: "active" });
});

it("passes a job's tags to every later job of its chain", async () => {
  const client = await inNewNamespace("chain-tags");
  const tags = { customer: "c42", stage: "first" };
  const steps = [{ queue: "a" }, { queue: "b", options: { tags: { stage: "second" } } }];
  await client.add("a", {
    tags,
    max_attempts: 1,
    chain: { steps, on_failure: { queue: "f" }, on_exit: { queue: "e" } },
  });
  const first = (await client.take("a")).job_id;
  await client.post(`fail/${first}`, { error: "no such address" });
  await client.post(`jobs/${first}/retry`);
  const seen = [];
  for (const queue of ["f", "a", "b", "e"]) {
    const job = await client.job((await client.take(queue)).job_id);
    seen.push(job.tags);
    await client.post(`ack/${job.id}`);
  }
  expect(seen).toEqual([tags, tags, { ...tags, stage: "second" }, { ...tags, stage: "second" }]);
});

it("rejects a chain whose tags are too large together", async () => {
  const half = "x".repeat(limits.tagsBytesMax / 2);
  const enqueue = (key: string) => {
    const steps = [{ queue: "halves" }, { queue: "halves", options: { tags: { [key]: half } } }];
    return rest.post("enqueue", { queue: "halves", tags: { same: half }, chain: { steps } });
  };
  expect((await enqueue("other")).json).toMatchObject({ reason: "TOO_LARGE", field: "chain" });
  expect((await enqueue("same")).status).toBe(201);
});

it.each([
  ["budgets", { scope: "tag", target: "owner:x", daily_usd: 1 }],
  ["approval-policies", { name: "p", queue: "unused" }],
  ["webhooks", { url: "https://example.com/", enabled: false }],
])("applies an admin's %s to all namespaces only on request", async (path, body) => {
  const ownerOf = async (more: object) => {
    const { id } = (await rest.post(path, { ...body, ...more })).json;
    return (await rest.get(path)).json.find((one: { id: string }) => one.id === id).namespace;
  };
  expect([await ownerOf({}), await ownerOf({ all_namespaces: true })]).toEqual(["default", undefined]);
  const { api_key } = (await rest.post("auth/keys", { name: path, role: "operator" })).json;
  const { json } = await server.rest.post(path, { ...body, all_namespaces: true }, { "x-api-key": api_key });
  expect(json).toMatchObject({ reason: "FORBIDDEN", field: "all_namespaces" });
});

it("rejects settings of a webhook that need the events of other namespaces", async () => {
  const webhook = { id: "own", url: "https://example.com/", enabled: false };
  await rest.post("webhooks", webhook);
  for (const [field, value] of Object.entries({ all_namespaces: true, queues: ["acme::mail"] }))
    expect((await rest.post("webhooks", { ...webhook, [field]: value })).json).toMatchObject({ field });
});

it("applies the policies of default to a queue that is named like a class", async () => {
  const queue = "Billing::Refund";
  await rest.post("approval-policies", { name: "refunds", queue });
  const id = await rest.add(queue, { agent: { max_iterations: 5 } });
  await rest.take(queue);
  await rest.post(`ack/${id}`, { agent_status: "continue" });
  expect((await rest.job(id)).state).toBe("held");
});

it("needs the permission to approve for a revision, which lets the job run", async () => {
  await rest.post("auth/roles", { name: "rejecter", permissions: [{ resource: "jobs", actions: ["reject"] }] });
  const { api_key } = (await rest.post("auth/keys", { name: "rejecter", role: "rejecter" })).json;
  const rejecter = server.rest.with({ "x-api-key": api_key });
  const id = await rest.add("revised");
  await rest.post(`jobs/${id}/hold`);
  expect((await rejecter.post(`jobs/${id}/reject`, { revise: true, payload: 9999 })).status).toBe(403);
  expect((await rejecter.post(`jobs/${id}/reject`)).status).toBe(200);
});

it("limits how many tags the children of one request inherit, because merging them takes time", async () => {
  await rest.add("tagged", { tags: Object.fromEntries(Array.from({ length: 300 }, (_, i) => [i, ""])) });
  const { job_id, fence } = await rest.take("tagged");
  const commit = async (count: number, more = {}) =>
    (
      await rest.post(`jobs/${job_id}/commit`, {
        fence,
        validate_only: true,
        jobs: Array(count).fill({ queue: "z", ...more }),
      })
    ).text;
  expect(await commit(334)).toContain("Add at most 333 children");
  // The later jobs of a chain get their tags only when they are added.
  expect(await commit(100, { chain: { steps: Array(4).fill({ queue: "z" }) } })).toBe("{}\n");
});
