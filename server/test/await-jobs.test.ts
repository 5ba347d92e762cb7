// `AwaitJobs` on a single node. conformance/test/cluster/await-jobs.system.test.ts has the cases that need a cluster.
import { beforeAll, describe, expect, it } from "vitest";
import { password } from "./auth-server.js";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";
import { apart } from "./tenant-layouts.js";

const ghost = "job_18a2b3c4d5e6f7080000000001";
const nothing = { jobs: [], errors: [] };
const notFound = (job_id: string) => ({ job_id, code: "not_found", reason: "NOT_FOUND" });

const awaitJobs = async (rest: Rest, job_ids: string[], more = {}) =>
  (await rest.post("jobs/await", { job_ids, ...more })).json;

async function whenAwaited(admin: Rest, count: number): Promise<void> {
  while (!(await admin.get("metrics")).text.includes(`\ncorvo_awaited_jobs ${count}\n`));
}

async function complete(rest: Rest, queue: string, result: unknown): Promise<void> {
  const { job_id, fence } = await rest.take(queue);
  await rest.post(`ack/${job_id}`, { fence, result });
}

describe("with one shard", () => {
  let server: TestServer;
  let rest: Rest;
  beforeAll(async () => {
    server = await serve(withoutSearch);
    ({ rest } = server);
  });

  it("returns a job with its result as soon as it finishes, and at once afterwards", async () => {
    const ids = [await rest.add("idle"), await rest.add("result")];
    const waiting = awaitJobs(rest, ids);
    await whenAwaited(rest, 2);
    await complete(rest, "result", { n: 1 });
    const expected = { jobs: [await rest.job(ids[1])], errors: [] };
    expect(expected.jobs[0].result).toEqual({ n: 1 });
    expect(await waiting).toEqual(expected);
    expect(await awaitJobs(rest, [...ids, ...ids])).toEqual(expected);
    await whenAwaited(rest, 0);
  });

  it("returns a job that reaches a wanted state", async () => {
    const id = await rest.add("states");
    const waiting = awaitJobs(rest, [id], { states: ["held"] });
    await whenAwaited(rest, 1);
    await rest.post(`jobs/${id}/hold`, {});
    expect((await waiting).jobs).toMatchObject([{ id, state: "held" }]);
    expect((await rest.post("jobs/await", { job_ids: [id], states: ["hold"] })).status).toBe(400);
  });

  it("returns nothing when the time is up", async () => {
    const id = await rest.add("idle");
    expect(await awaitJobs(rest, [id], { timeout_ms: 0 })).toEqual(nothing);
    const waiting = awaitJobs(rest, [id], { timeout_ms: 500 });
    await whenAwaited(rest, 1);
    await server.advance(500);
    expect(await waiting).toEqual(nothing);
  });

  it("lists the jobs that do not exist beside those that have finished", async () => {
    const id = await rest.add("mixed");
    await complete(rest, "mixed", 1);
    expect(await awaitJobs(rest, [ghost, id, "nonsense"])).toMatchObject({
      jobs: [{ id }],
      errors: [notFound(ghost), notFound("nonsense")],
    });
  });

  it.each([
    ["the job is deleted", (id: string) => rest.call("DELETE", `jobs/${id}`)],
    ["its queue is cleared", () => rest.post("queues/gone/clear", {})],
    ["its queue is deleted", () => rest.call("DELETE", "queues/gone")],
  ])("ends when %s", async (_, remove) => {
    const id = await rest.add("gone");
    const waiting = awaitJobs(rest, [id, await rest.add("idle"), await rest.add("idle")]);
    await whenAwaited(rest, 3);
    expect((await remove(id)).status).toBe(200);
    expect(await waiting).toMatchObject({ jobs: [], errors: [notFound(id)] });
  });

  it("ends when another request with its wait ID arrives", async () => {
    const [first, second] = [await rest.add("idle"), await rest.add("replaced")];
    const replaced = awaitJobs(rest, [first], { wait_id: "w" });
    await whenAwaited(rest, 1);
    const waiting = awaitJobs(rest, [first, second], { wait_id: "w" });
    expect(await replaced).toEqual(nothing);
    await complete(rest, "replaced", 1);
    expect((await waiting).jobs).toMatchObject([{ id: second }]);
  });

  it("returns as many jobs as fit", async () => {
    const ids: string[] = [];
    for (let i = 0; i < 12; i++) {
      ids.push(await rest.add("large"));
      await complete(rest, "large", "x".repeat(200_000));
    }
    expect((await awaitJobs(rest, ids)).jobs.map(({ id }: { id: string }) => id)).toEqual(ids.slice(0, 10));
  });
});

it("returns a result that is not retained, and does not delay a shutdown", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  expect((await rest.post("queues/q/retention", { completed_ms: 0 })).status).toBe(200);
  const finishing = awaitJobs(rest, [await rest.add("q")]);
  // Stopping the test server closes the connections of `rest`.
  const body = JSON.stringify({ job_ids: [await rest.add("idle")] });
  const headers = { "content-type": "application/json" };
  const waiting = fetch(`${server.url}/api/v1/jobs/await`, { method: "POST", headers, body });
  await whenAwaited(rest, 2);
  await complete(rest, "q", 7);
  await server.advance(5_000);
  expect((await finishing).jobs).toMatchObject([{ result: 7 }]);
  const stopping = server.stop();
  expect(await (await waiting).json()).toMatchObject({ reason: "SHUTTING_DOWN" });
  await stopping;
});

it("serves a worker's key in its own shard and queues, until the key is revoked", async () => {
  const server = await apart.serve({ ...withoutSearch, "admin-password": password });
  const admin = server.rest.with({ "x-api-key": password });
  const acme = admin.with({ "x-corvo-namespace": "acme" });
  const key = (await acme.post("auth/keys", { name: "w", role: "worker", queue_scope: "own" })).json;
  const worker = server.rest.with({ "x-api-key": key.api_key });
  const [own, other, last] = [await acme.add("own"), await acme.add("other"), await acme.add("own")];
  expect(await awaitJobs(worker, [own, other])).toMatchObject({ jobs: [], errors: [notFound(other)] });

  const finishing = awaitJobs(worker, [own]);
  const waiting = worker.post("jobs/await", { job_ids: [last] });
  await whenAwaited(admin, 2);
  await complete(worker, "own", 1);
  expect((await finishing).jobs).toMatchObject([{ id: own, queue: "own" }]);
  expect((await acme.call("DELETE", "auth/keys", { key_hash: key.key_hash })).status).toBe(200);
  expect((await waiting).status).toBe(401);
});
