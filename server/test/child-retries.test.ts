// Retrying workflows with children on a real replica, whose leader continues the calls, and with the keys of an application.
import { parseJobId } from "@corvo/protocol";
import { JobDamaged } from "@corvo/replica";
import { ArchiveSegments } from "@corvo/storage";
import { beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { call as callStep, run as runStep, writeSteps } from "./step-updates.js";

let server: TestServer;
let admin: Rest;
let app: Rest;
let worker: Rest;

beforeAll(async () => {
  server = await serve({ "admin-password": "open sesame" });
  admin = server.rest.with({ "x-api-key": "open sesame" });
  const withRole = async (role: string) =>
    server.rest.with({ "x-api-key": (await admin.post("auth/keys", { name: role, role })).json.api_key });
  [app, worker] = [await withRole("app"), await withRole("worker")];
});

const call = (name: string, queue: string, detached = false) => callStep(name, { queue }, { detached });

const fences = new Map<string, number>();

/** Fetches a job, records these steps, and returns the job's ID. It waits for a child that the leader is continuing. */
async function run(queue: string, ...start: object[]): Promise<string> {
  const lease = await worker.take(queue);
  await writeSteps(worker, lease, { start });
  fences.set(lease.job_id, lease.fence);
  return lease.job_id;
}

/** Cancels a running job by force, and gives up its lease as its worker would. */
async function stop(id: string): Promise<void> {
  await app.post(`jobs/${id}/cancel`, { force: true });
  await worker.post(`release/${id}`, { fence: fences.get(id) });
}

const stepsOf = async (id: string) => (await admin.get(`jobs/${id}/steps`)).json.steps;

it("continues every level of a workflow, and recommends retrying only its root", async () => {
  await app.add("order");
  const root = await run("order", call("pay", "pay"));
  const middle = await run("pay", call("ship", "ship"));
  const leaf = await run("ship");
  await worker.post(`fail/${leaf}`, { error: "no stock", final: true });
  await worker.post(`fail/${middle}`, { error: "no stock", reason: "exhausted", failed_steps: ["ship"] });
  await worker.post(`fail/${root}`, { error: "no stock", reason: "exhausted", failed_steps: ["pay"] });

  for (const id of [leaf, middle, root])
    expect((await app.get(`jobs/${id}/explain`)).json.reasons[0].remedy).toEqual({ action: "retry", job_id: root });
  expect((await app.post(`jobs/${middle}/retry`)).json.error).toContain(`job "${root}". Retry that job instead`);
  expect((await app.get(`jobs/${root}/retry-preview`)).json.repeated_steps).toEqual([
    { name: "pay", kind: "call", state: "failed" },
  ]);

  await admin.post("jobs/bulk", { action: "retry", job_ids: [leaf, middle, root] });
  expect([await run("order"), await run("pay"), await run("ship")]).toEqual([root, middle, leaf]);
  expect(await stepsOf(middle)).toMatchObject([{ child_job_id: leaf }]);
});

it("continues more children than fit into one round of the leader", async () => {
  await app.add("wide");
  const parent = await run("wide", ...Array.from({ length: 150 }, (_, i) => call(`part/${i}`, "part")));
  await stop(parent);
  await app.post(`jobs/${parent}/retry`);
  await run("wide");
  const children = new Set<string>();
  while (children.size < 150) children.add((await worker.take("part")).job_id);
  expect(children).toEqual(new Set((await stepsOf(parent)).map((step: { child_job_id: string }) => step.child_job_id)));
});

it("adds a new child to a sequence only after the children that its parent continues", async () => {
  const job = { queue: "entry", flow: { sequence: { key: "ledger" } } };
  await app.add("ledger");
  const parent = await run("ledger", ...Array.from({ length: 200 }, (_, i) => callStep(`old/${i}`, job)));
  await stop(parent);
  await app.post(`jobs/${parent}/retry`);
  await run("ledger", callStep("new", job));
  const children = (await stepsOf(parent)).map((step: { child_job_id: string }) => step.child_job_id).sort();
  for (const child of children) {
    const { job_id, fence } = await worker.take("entry");
    expect(job_id).toBe(child);
    await worker.post(`ack/${job_id}`, { fence });
  }
});

it("gives a parent the large result of a detached child that has completed in the meantime", async () => {
  await app.add("report");
  const parent = await run("report", call("render", "render", true), call("mail", "mail"));
  await stop(parent);
  const result = "x".repeat(5000);
  await worker.post(`ack/${await run("render")}`, { result });
  await app.post(`jobs/${parent}/retry`);
  await run("report");
  await run("mail");
  await server.idle();
  expect((await stepsOf(parent)).find(({ name }: { name: string }) => name === "render")).toMatchObject({ result });
});

it("does not let an application run a rejected child that has outlived its parent", async () => {
  await app.add("claim");
  const parent = await run("claim", call("refund", "refund", true), call("notify", "notify"));
  await stop(parent);
  const child = await run("refund");
  await admin.post(`jobs/${child}/hold`);
  await admin.post(`jobs/${child}/reject`);

  await app.post(`jobs/${parent}/retry`);
  await run("claim");
  await run("notify");
  await server.idle();
  expect(await admin.job(child)).toMatchObject({ state: "dead", holds: [{ kind: "rejected" }] });
});

it("does not let an application exceed a parent's maximum cost by cancelling it", async () => {
  await app.add("agent", { agent: { max_cost_usd: 5 } });
  const parent = await run("agent", call("a", "tool"), call("b", "free", true), call("c", "free", true));
  await stop(parent);
  const { child_job_id } = (await stepsOf(parent)).find(({ name }: { name: string }) => name === "a");
  expect((await app.post(`jobs/${child_job_id}/retry`)).json.reason).toBe("WRONG_STATE");
  const start = [runStep("llm", { reserve_usd: 5 })];
  const first = await worker.take("free");
  await writeSteps(worker, first, { start });
  await writeSteps(worker, first, { finish: [{ name: "llm", run: 1, usage: { cost_usd: 5 } }] });
  const second = await worker.take("free");
  await writeSteps(worker, second, { start, suspend: {} });
  expect(await admin.job(second.job_id)).toMatchObject({ holds: [{ kind: "reservation" }] });
});

it("keeps the order of a sequence while the first child's record waits for its repair", async () => {
  const inSequence = (name: string) => callStep(name, { queue: "post", flow: { sequence: { key: "k" } } });
  await app.add("ledger");
  const parent = await run("ledger", inSequence("first"), inSequence("second"));
  await stop(parent);
  await server.advance(1000);
  const damaged = new Set([parseJobId((await stepsOf(parent))[0].child_job_id)!.seq40]);
  const intact = ArchiveSegments.prototype.find;
  const find = vi.spyOn(ArchiveSegments.prototype, "find").mockImplementation(function (this: ArchiveSegments, seq) {
    return damaged.delete(seq) ? Promise.reject(new JobDamaged(seq, undefined)) : intact.call(this, seq);
  });
  onTestFinished(() => find.mockRestore());
  await app.post(`jobs/${parent}/retry`);

  const { job_id, fence } = await worker.take("ledger");
  const addThird = async () =>
    (await worker.post("steps", { updates: [{ job_id, fence, start: [inSequence("third")] }] })).json.results[0];
  expect(await addThird()).toMatchObject({ action: "resend", error: { reason: "UNAVAILABLE" } });
  await server.advance(1000);
  expect((await addThird()).error).toBeUndefined();
  for (const { child_job_id } of await stepsOf(parent)) {
    expect((await worker.take("post")).job_id).toBe(child_job_id);
    await worker.post(`ack/${child_job_id}`, {});
  }
});
