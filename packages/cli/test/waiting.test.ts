// `corvo explain` follows waits to their root cause, against a real server.
import { RemedyActionSchema } from "@corvo/gen/corvo/v1/explain_pb.js";
import { remedyCommand } from "@corvo/sdk/where";
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { exitCodes } from "../src/core/failure.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve({ ...withoutSearch, "admin-password": "open sesame" });
});

const admin = () => server.rest.with({ "x-api-key": "open sesame" });
const env = () => ({ CORVO_SERVER: server.url, CORVO_API_KEY: "open sesame" });
const corvo = (line: string) => runCli(shellWords(line.replace(/^corvo /, "")), { env: env() });
const explain = async (id: string) => (await admin().get(`jobs/${id}/explain`)).json;
/** Returns the last command that `corvo explain` suggests. */
const suggested = async (id: string) => (await corvo(`explain ${id}`)).out.match(/(?<=^ +)corvo .*/gm)?.at(-1) ?? "";
const inSequence = { flow: { sequence: { key: "k" } } };

/** Runs the next job of a queue until it waits for a child in each of the other queues. Returns the children's IDs. */
async function callChildren(queue: string, ...childQueues: string[]): Promise<string[]> {
  const { job_id, fence } = await admin().take(queue);
  const start = childQueues.map((name) => ({ name, kind: "call", child: { queue: name } }));
  await admin().post("steps", { updates: [{ job_id, fence, start, suspend: { count: start.length } }] });
  const recorded: { child_job_id: string }[] = (await admin().get(`jobs/${job_id}/steps`)).json.steps;
  return recorded.map((step) => step.child_job_id);
}

test("the root cause is the job that needs someone to act, and its remedy works", async () => {
  const first = await admin().add("orders", inSequence);
  const second = await admin().add("orders", inSequence);
  const [mail, payment] = await callChildren("orders", "mail", "payments");
  await admin().take("mail");
  const [bank] = await callChildren("payments", "bank");
  expect((await corvo(`explain ${second}`)).out).toContain(
    `  root cause: ${bank}  bank\n    through ${first} ${payment}\n    No worker is fetching jobs from queue bank.\n`,
  );

  await corvo("pause bank");
  await corvo(`hold ${bank}`);
  for (const code of ["held", "queue_paused"]) {
    const { root_cause } = await explain(second);
    expect(root_cause).toMatchObject({ job_id: bank, reason: { code } });
    expect((await corvo(await suggested(second))).code).toBe(0);
  }
  await admin().take("bank");
  expect((await explain(second)).root_cause).toMatchObject({ job_id: mail, reason: { code: "running" } });

  const key = (await admin().post("auth/keys", { name: "orders", role: "app", queue_scope: "orders" })).json.api_key;
  const scoped = await server.rest.with({ "x-api-key": key }).get(`jobs/${second}/explain`);
  expect([scoped.status, scoped.json.root_cause]).toEqual([200, undefined]);

  await corvo(`job ack ${mail}`);
  expect((await explain(mail)).reasons[0].remedy).toBeUndefined();
});

test("a retry that would cause a deadlock is neither recommended nor accepted", async () => {
  const first = await admin().add("ordered", inSequence);
  const middle = await admin().add("other", { depends_on: [first] });
  const last = await admin().add("ordered", { ...inSequence, depends_on: [middle] });
  for (const line of [`cancel ${first}`, `cancel ${middle}`, `retry ${first}`]) await corvo(line);

  const rejected = { code: exitCodes.wrongState, err: expect.stringContaining("wait for each other") };
  expect(await corvo(`retry ${middle}`)).toMatchObject(rejected);
  expect(await corvo(`retry ${middle} --dry-run`)).toMatchObject(rejected);
  const bulk = await runCli(["bulk", "retry", "--yes"], { env: env(), stdin: middle });
  expect(bulk.err).toContain("skipped: 1");
  expect((await explain(first)).root_cause).toMatchObject({
    job_id: last,
    reason: { code: "dependency_failed", remedy: { action: "cancel_by_force", job_id: last } },
  });
  for (const line of [`cancel ${last}`, `retry ${middle}`, `retry ${last}`]) expect((await corvo(line)).code).toBe(0);

  await corvo(`job ack ${(await admin().take("ordered")).job_id}`);
  expect((await explain(first)).reasons).toEqual([expect.not.objectContaining({ remedy: expect.anything() })]);
});

test("a deadlock among more links than a command follows is named, and its remedy works", async () => {
  const addAll = async (count: number, job: object): Promise<string[]> =>
    (await admin().post("enqueue/batch", { jobs: Array.from({ length: count }, () => job) })).json.job_ids;
  const many = await addAll(11, { queue: "many", depends_on: await addAll(1000, { queue: "many" }) });
  const first = await admin().add("large", inSequence);
  const second = await admin().add("large", { ...inSequence, depends_on: [...many, first] });
  const third = await admin().add("large", inSequence);
  for (const line of [`cancel ${first}`, `retry ${first}`]) await corvo(line);

  const [reason] = (await explain(first)).reasons;
  expect(reason).toMatchObject({
    code: "deadlock",
    job_ids: [first, second],
    remedy: { action: "cancel_by_force", job_id: second },
  });
  expect((await explain(third)).summary).toMatch(/^The job is waiting for jobs that are in a deadlock: job /);
  for (const line of [remedyCommand({ ...reason.remedy, jobId: second }), `retry ${second}`]) await corvo(line);
  expect((await admin().take("large")).job_id).toBe(third);
  expect((await explain(second)).root_cause).toBeDefined();
});

test.each([
  ["it's; $(id)", `corvo queue resume 'it'\\''s; $(id)'`],
  ["x\\'; id; #", String.raw`corvo queue resume 'x'\\''\''; id; #'`],
  ["--server=evil", "corvo queue resume -- --server=evil"],
  ["a\u0003id", ""],
])("the remedy for the queue %j runs nothing else", async (queue, command) => {
  const id = await admin().add(queue);
  await admin().post(`queues/${encodeURIComponent(queue)}/pause`);
  expect(await suggested(id)).toBe(command);
});

test.each(RemedyActionSchema.values.slice(1))("the remedy $localName is a valid command", async ({ localName }) => {
  const jobId = await admin().add("remedied");
  const command = remedyCommand({
    action: localName.toLowerCase(),
    jobId,
    name: localName === "RESUME_QUEUES" ? "r*" : "remedied",
    key: "-k",
    value: 2,
  });
  expect(command).toMatch(/^corvo /);
  expect((await corvo(command)).code).not.toBe(exitCodes.usage);
});

test("a job that hangs, and one that waits for its limit, both say how long it has been running", async () => {
  await corvo("limit set exports --queues exports --concurrency 2");
  const add = () => admin().add("exports", { flow: { limits: [{ name: "exports" }] } });
  const [hung, , waiting] = [await add(), await add(), await add()];
  for (const ms of [2000, 6000]) {
    await admin().take("exports", 60);
    await server.advance(ms);
  }
  expect((await corvo(`explain ${hung}`)).out).toContain("The job has been running for 8s on");
  expect((await corvo(`explain ${waiting}`)).out).toContain("2 jobs have been running for 6s to 8s.\n    job_");
});
