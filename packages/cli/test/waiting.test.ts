// `corvo explain` follows waits to their root cause, against a real server.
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
    expect((await corvo(root_cause.reason.remedy)).code).toBe(0);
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
    reason: { code: "dependency_failed", remedy: `corvo cancel ${last} --force` },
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
    remedy: `corvo cancel ${second} --force`,
  });
  expect((await explain(third)).summary).toMatch(/^The job is waiting for jobs that are in a deadlock: job /);
  for (const line of [reason.remedy, `retry ${second}`]) await corvo(line);
  expect((await admin().take("large")).job_id).toBe(third);
  expect((await explain(second)).root_cause).toBeDefined();
});
