// Exports and imports of workflows. Each test copies jobs between two namespaces of one server.
import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let root: Rest;
let tests = 0;

beforeAll(async () => {
  server = await serve({ "admin-password": "open sesame", "read-view": "false" });
  root = server.rest.with({ "x-api-key": "open sesame" });
  return () => server.stop();
});

async function withKey(key: object): Promise<Rest> {
  return server.rest.with({ "x-api-key": (await root.post("auth/keys", key)).json.api_key });
}

/** Returns clients for two new namespaces, and the functions that copy jobs from one to the other. */
async function namespaces() {
  const [from, to] = [`from${++tests}`, `to${tests}`];
  const [source, target] = await Promise.all(
    [from, to].map((name) => withKey({ name, namespace: name, role: "admin" })),
  );
  const exported = async () => (await root.get(`admin/backup?format=json&namespace=${from}`)).json;
  const load = (file: object, states = "pending,active,retrying,scheduled") =>
    root.post(`admin/restore?namespace=${to}${states && `&state=${states}`}`, file);
  const copy = async (states?: string) => (await load(await exported(), states)).json;
  return { source, target, exported, load, copy };
}

/** Leases the next job of a queue, records steps, and suspends the job until all of `until` have finished. */
async function play(rest: Rest, queue: string, steps: object[], ...until: string[]): Promise<string> {
  const { job_id, fence } = await rest.take(queue, 600);
  const suspend = until.length === 0 ? undefined : { steps: until, count: until.length };
  const { json } = await rest.post("steps", { updates: [{ job_id, fence, steps, suspend }] });
  expect(json.results[0].error).toBeUndefined();
  return job_id;
}

const large = "x".repeat(5000);
const charge = { name: "charge", run: { result: large } };
const paid = { name: "paid", wait: { signals: ["paid"] } };
const ask = { name: "ask", wait: { question: "Ship?" } };
const call = (queue: string) => ({ name: queue, call: { job: { queue } } });
const inSequence = { flow: { sequence: { key: "k" } } };
const stepsOf = async (rest: Rest, id: string) => (await rest.get(`jobs/${id}/steps`)).json;
const runnable = async (rest: Rest, queue: string) =>
  Number((await rest.get(`demand?queues=${queue}`)).json.runnable ?? 0);

it("a workflow continues with its records, signals and descendants, and its sequence keeps its order", async () => {
  const { source, target, copy } = await namespaces();
  await source.add("order", inSequence);
  await source.add("order", { ...inSequence, payload: "successor" });
  const old = await play(source, "order", [charge, call("ship"), call("mail"), paid], "ship", "mail", "paid");
  await play(source, "ship", [call("label")], "label");
  await source.post("signals", { job_id: old, name: "note", value: large });
  expect(await copy()).toMatchObject({ restored_jobs: 5 });

  const label = await target.take("label", 600);
  expect((await stepsOf(target, label.job_id)).cursor).toBeUndefined();
  const ship = (await target.job(label.job_id)).parent_id;
  const head = (await target.job(ship)).parent_id;
  expect(await target.job(head)).toMatchObject({ state: "scheduled", suspended: true });
  const [before, after] = [await stepsOf(source, old), await stepsOf(target, head)];
  const records = ({ steps }: { steps: { name: string }[] }) =>
    Object.fromEntries(steps.map((step) => [step.name, { ...step, child_job_id: undefined }]));
  expect(records(after)).toEqual(records(before));
  expect(after.unread_signals).toEqual(before.unread_signals);

  await target.post(`ack/${label.job_id}`, {});
  for (const queue of ["ship", "mail"])
    await target.post(`ack/${(await target.take(queue, 600)).job_id}`, { result: 7 });
  expect(await runnable(target, "order")).toBe(0);
  await target.post("signals", { job_id: head, name: "paid" });
  expect((await target.take("order", 600)).job_id).toBe(head);
  expect(records(await stepsOf(target, head)).ship).toMatchObject({ state: "completed", result: 7 });
  await target.post(`ack/${head}`, {});
  expect((await target.take("order", 600)).payload).toBe("successor");
});

it("generations, approvals and open questions are kept, and a job inside a step with one attempt is held", async () => {
  const { source, target, exported, copy } = await namespaces();
  await source.add("order", { unique_key: "asking" });
  const old = await play(source, "order", [charge]);
  await source.post(`ack/${old}`, {});
  await source.post(`jobs/${old}/retry`, { from_start: true });
  await play(source, "order", [charge, ask], "ask");
  await source.post(`jobs/${old}/approve`, { hold_id: (await source.job(old)).holds[0].id });
  await play(source, "order", [{ ...ask, name: "again" }], "again");
  await source.add("running", { unique_key: "running" });
  await play(source, "running", [charge, { name: "ship", begin: true, max_attempts: 1 }]);
  expect((await exported()).jobs[0].workflow.approvals).toBe(1);
  expect((await copy()).warnings).toContainEqual(
    expect.stringContaining("jobs[1]: imported as held, because a step with a single attempt"),
  );

  const find = async (queue: string, unique_key: string) =>
    await target.job((await target.post("signals", { queue, unique_key, name: "hello" })).json.job_id);
  expect((await find("running", "running")).holds).toMatchObject([{ kind: "imported" }]);
  const { id, holds } = await find("order", "asking");
  expect(holds).toMatchObject([{ kind: "question", step: "again" }]);
  expect(await stepsOf(target, id)).toMatchObject({ generations: { charge: 1 }, steps: [{}, { approved: true }, {}] });
  expect((await target.post(`jobs/${id}/approve`, { hold_id: holds[0].id })).json.status).toBe("pending");
});

it("steps keep their keys through imports and retries, so an interrupted step needs no hold", async () => {
  const { source, target, exported, load, copy } = await namespaces();
  await source.add("order");
  const old = await play(source, "order", [{ name: "charge", begin: true }]);
  await copy();
  const { job_id } = await target.take("order", 600);
  expect((await stepsOf(target, job_id)).key_prefix).toBe(`${old}/1`);

  // This retry removes the job's only record.
  await target.post(`fail/${job_id}`, { error: "timed out", final: true });
  expect((await target.post(`jobs/${job_id}/retry`, {})).status).toBe(200);
  expect(await stepsOf(target, job_id)).toMatchObject({ steps: [], key_prefix: `${old}/1` });
  const again = (await root.get(`admin/backup?format=json&namespace=to${tests}`)).json;
  await target.delete(`jobs/${job_id}`);
  for (const file of [again, await exported()]) {
    await load(file);
    const leased = await target.take("order", 600);
    expect((await stepsOf(target, leased.job_id)).key_prefix).toBe(`${old}/1`);
  }
});

it("an imported agent keeps the keys of its current iteration, and repeats none in the later ones", async () => {
  const { source, target, copy } = await namespaces();
  await source.add("agent", { agent: { max_iterations: 5 } });
  await source.post(`ack/${await play(source, "agent", [charge])}`, { agent_status: "continue" });
  const old = await play(source, "agent", [{ name: "charge", begin: true }]);
  await copy();
  const id = await play(target, "agent", [charge]);
  expect((await stepsOf(target, id)).key_prefix).toBe(`${old}/2`);
  await target.post(`ack/${id}`, { agent_status: "continue" });
  expect((await stepsOf(target, id)).key_prefix).toBeUndefined();
});

it("a failed call keeps its child's ID for its undo, but a retry never runs that child of another job", async () => {
  const { source, exported } = await namespaces();
  await source.add("order");
  await play(source, "order", [call("ship")], "ship");
  const child = (await source.take("ship", 600)).job_id;
  await source.post(`fail/${child}`, { error: "no courier", final: true });
  const file = await exported();
  await root.post("admin/restore?state=pending", { ...file, jobs: [{ ...file.jobs[0], queue: "copy" }] });
  const { job_id } = await source.take("copy", 600);
  expect((await stepsOf(source, job_id)).steps).toMatchObject([{ state: "failed", child_job_id: child }]);

  await source.post(`fail/${job_id}`, { error: "no courier", final: true });
  await source.post(`jobs/${job_id}/retry`, {});
  await source.take("copy", 600);
  await expect.poll(async () => (await stepsOf(source, job_id)).steps[0].error_reason).toBe("CHILD_DELETED");
  expect((await source.job(child)).state).toBe("dead");
});

it("a job that cannot be imported takes with it all that needs it", async () => {
  const { source, copy } = await namespaces();
  await source.add("order", inSequence);
  await source.add("order", inSequence);
  const parent = await play(source, "order", [call("ship"), call("mail")], "ship");
  await source.add("report", { depends_on: [parent] });
  await source.add("unrelated");
  await source.post(`jobs/${(await stepsOf(source, parent)).steps[0].child_job_id}/hold`, {});
  const { restored_jobs, warnings } = await copy();
  expect(restored_jobs).toBe(1);
  expect(warnings).toHaveLength(4);
  for (const text of ["waits for a child", "belongs to a step", "earlier job of its sequence", "job that was skipped"])
    expect(warnings.join()).toContain(text);
});

it("finished children and the children of a duplicate do not run a second time", async () => {
  const { source, copy } = await namespaces();
  await source.add("order", { unique_key: "k" });
  await play(source, "order", [call("ship"), call("mail")], "ship");
  await play(source, "ship", [call("label")], "label");
  await source.post(`ack/${(await source.take("mail", 600)).job_id}`, {});
  expect((await copy("")).restored_jobs).toBe(3);
  expect((await copy("")).restored_jobs).toBe(0);
});

it("a workflow that was edited into nonsense is rejected, and only an admin's import can supply one", async () => {
  const { source, exported, load } = await namespaces();
  await source.add("order");
  await play(source, "order", [charge, paid], "paid");
  const file = await exported();
  const { workflow } = file.jobs[0];
  const [run, wait] = workflow.steps;
  for (const change of [
    { steps: [run, run, wait] },
    { steps: [{ ...run, result_json: "\0" }, wait] },
    { steps: [run, { ...wait, deadline: undefined }] },
    { steps: [run] },
    { awaited_count: 2 },
    { key_prefix: "order-7" },
    { surprise: true },
  ]) {
    const { status, json } = await load({ jobs: [{ ...file.jobs[0], workflow: { ...workflow, ...change } }] });
    expect([status, json.field], JSON.stringify(change)).toEqual([400, "jobs[0].workflow"]);
  }
  expect((await load({ jobs: [{ ...file.jobs[0], cancelling: true }] })).json.restored_jobs).toBe(0);
  await root.post("auth/roles", { name: "importer", permissions: [{ resource: "admin", actions: ["write"] }] });
  for (const role of ["operator", "app"]) {
    const { key_hash, api_key } = (await root.post("auth/keys", { name: role, role })).json;
    expect((await root.post(`auth/keys/${key_hash}/roles`, { role: "importer" })).status).toBe(200);
    const importer = server.rest.with({ "x-api-key": api_key });
    const plain = { queue: `plain-${role}` };
    const { status, json } = await importer.post("admin/restore", { jobs: [plain, ...file.jobs] });
    expect([status, json.field], role).toEqual([403, "jobs[1].workflow"]);
    expect((await importer.post("admin/restore", { jobs: [plain] })).json.restored_jobs).toBe(1);
    expect(await runnable(root, plain.queue)).toBe(1);
  }
  const forged = await fetch(`${server.url}/corvo.v1.WorkerService/Enqueue`, {
    method: "POST",
    headers: { "content-type": "application/json", "x-api-key": "open sesame" },
    body: JSON.stringify({ queue: "order", importedWorkflow: "SAE=" }),
  });
  expect(await forged.text()).toContain("can only be set by the server");
});
