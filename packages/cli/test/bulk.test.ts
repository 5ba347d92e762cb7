// What the exit code of a bulk action promises, against a real server.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { call, startJob, suspendAt, writeSteps } from "../../../server/test/step-updates.js";
import { exitCodes } from "../src/core/failure.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const corvo = (line: string, stdin?: string) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url }, stdin });
const erase = (customer: string, flags = "") => corvo(`bulk delete --where tag.customer:${customer} --yes ${flags}`);
const jobsOf = async (customer: string) => (await corvo(`search --tag customer=${customer} -o name`)).out;

/** Starts a workflow that waits for this many children in another queue. */
async function startImport(customer: string, children: number) {
  const lease = await startJob(server.rest, `${customer}.imports`, { tags: { customer } });
  const calls = Array.from({ length: children }, (_, i) => call(`page${i}`, { queue: `${customer}.pages` }));
  while (calls.length > 500) await writeSteps(server.rest, lease, { start: calls.splice(0, 500) });
  await suspendAt(server.rest, lease, ...calls);
  return lease.job_id;
}

test.each(["", "--async", "--output-json"])("an action that skips a job has partly failed: %s", async (flags) => {
  const ids = [await server.rest.add("mail"), await server.rest.add("mail")];
  await corvo(`cancel ${ids[0]}`);
  expect(await corvo(`bulk hold ${flags}`, ids.join("\n"))).toMatchObject({
    code: exitCodes.partly,
    err: expect.stringContaining("skipped: 1 wrong state"),
  });
});

test.each(["", "--async", "--detach", "--force"])("so has one that names no job: %s", async (flags) => {
  const id = await server.rest.add("mail");
  await corvo(`job delete ${id}`);
  const ids = flags === "--detach" ? "job_unknown" : id;
  expect(await corvo(`bulk delete ${flags}`, ids)).toMatchObject({
    code: exitCodes.partly,
    err: expect.stringContaining("skipped: 1 not found"),
  });
});

test("a deletion that leaves workflows behind says how many jobs still match", async () => {
  await startImport("acme", 2);
  await server.rest.add("mail", { tags: { customer: "acme" } });
  expect(await erase("acme")).toMatchObject({
    code: exitCodes.partly,
    out: expect.stringContaining("Affected: 1 jobs"),
    err: expect.stringMatching(/only with --force[\s\S]*3 jobs still match/),
  });
  expect(await erase("acme", "--force")).toMatchObject({ code: exitCodes.ok });
  expect(await jobsOf("acme")).toBe("");
});

test.each(["", "--async"])("children that go with their workflow count as deleted: %s", async (flags) => {
  // The children are more than one command of the action takes.
  await startImport("globex", 520);
  expect(await erase("globex", `--force ${flags}`)).toMatchObject({
    code: exitCodes.ok,
    out: expect.stringContaining("Affected: 521 jobs"),
  });
});

test("a deleted workflow takes more children with it than one log entry can delete", async () => {
  await corvo(`job delete ${await startImport("hooli", 1100)} --force`);
  await server.advance(1);
  expect(await jobsOf("hooli")).toBe("");
});

test("a child that starts after the selection is deleted, and a job that arrives then is reported", async () => {
  const tags = { customer: "initech" };
  const lease = await startJob(server.rest, "imports", { tags });
  const selection = { action: "delete", force: true, filter: { tags } };
  const { token } = (await server.rest.post("jobs/bulk/preview", selection)).json;
  await suspendAt(server.rest, lease, call("page", { queue: "pages" }));
  await server.rest.post("jobs/bulk", { action: "delete", force: true, token });
  expect(await jobsOf("initech")).toBe("");

  // The callback of a batch arrives when the batch's last job is deleted.
  const batch = { jobs: [{ queue: "arrivals" }], batch: { callback_queue: "arrivals" } };
  expect((await server.rest.post("enqueue/batch", batch)).status).toBe(201);
  expect(await corvo("bulk delete --queue arrivals --yes")).toMatchObject({
    code: exitCodes.partly,
    err: expect.stringContaining("1 job still matches"),
  });
});

test.each(["umbrella.imports", "--pattern umbrella.i*"])(
  "clearing a queue that keeps a workflow has partly failed: %s",
  async (queue) => {
    await startImport("umbrella", 1);
    const clear = (flags: string) => corvo(`queue clear ${queue} --yes ${flags}`);
    expect((await clear("")).code).toBe(exitCodes.partly);
    expect((await clear("--include-workflows")).code).toBe(exitCodes.ok);
    expect(await jobsOf("umbrella")).toBe("");
  },
);
