import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const ghost = "job_00000000000000000000000000";
const two = (...queues: string[]) => queues.map((queue) => ({ queue }));

/** The error over REST: status, code and field. */
async function said(path: string, body: unknown): Promise<string> {
  const { status, json } = await server.rest.post(path, body);
  return status < 300 ? `${status}` : `${status} ${json.code} ${json.field ?? "-"}`;
}

// Wrong types exist only in JSON, because the schema of RPC excludes them.
test.each([
  [{ chain: [] }, "400 PARSE_ERROR chain"],
  [{ chain: "a,b" }, "400 PARSE_ERROR chain"],
  [{ chain: { steps: "a" } }, "400 PARSE_ERROR chain.steps"],
  [{ chain: { steps: ["a", "b"] } }, "400 PARSE_ERROR chain.steps[0]"],
  [{ chain: { steps: [{ queue: "q" }, 7] } }, "400 PARSE_ERROR chain.steps[1]"],
  [{ chain: { steps: [{ queue: "q" }, { queue: 7 }] } }, "400 PARSE_ERROR chain.steps[1].queue"],
  [{ chain: { steps: two("q", "b"), on_failure: "x" } }, "400 PARSE_ERROR chain.on_failure"],
  [{ chain: { steps: two("q", "b"), on_exit: [] } }, "400 PARSE_ERROR chain.on_exit"],
  [{ depends_on: "x" }, "400 PARSE_ERROR depends_on"],
  [{ depends_on: { id: ghost } }, "400 PARSE_ERROR depends_on"],
  [{ depends_on: [1] }, "400 PARSE_ERROR depends_on[0]"],
  [{ depends_on: [ghost, null] }, "400 PARSE_ERROR depends_on[1]"],
  [{ batch_id: 1 }, "400 PARSE_ERROR batch_id"],
  [{ chain_config: [] }, "400 PARSE_ERROR chain_config"],
])("a wrong type is refused by its field: %j", async (more, answer) => {
  expect(await said("enqueue", { queue: "q", ...more })).toBe(answer);
  expect(await said("enqueue/batch", { jobs: [{ queue: "q" }, { queue: "q", ...more }] })).toBe(
    answer.replace(/ERROR /, "ERROR jobs[1]."),
  );
});

test("how many batches may be open is the server's to say, not the request's", async () => {
  const batches = createClient(BatchService, createConnectTransport({ baseUrl: server.url, httpVersion: "2" }));
  const opened = [];
  for (let i = 0; i < 3; i++) opened.push((await batches.createBatch({ openMax: 1 })).batchId);
  expect(new Set(opened).size).toBe(3);
  for (const batchId of opened) expect((await batches.sealBatch({ batchId })).status).toBe("completed");
});

test("explain says that a job whose dependency is gone will never run", async () => {
  const gone = await server.rest.add("gone");
  const { jobId } = await server.rpc.worker.enqueue({ queue: "blocked", dependsOn: [gone] });
  await server.rest.delete(`jobs/${gone}`);
  expect((await server.rest.get(`jobs/${jobId}/explain`)).json.reasons[0]).toMatchObject({
    message: `The job depends on job ${gone}, which was deleted or purged, so it will never run.`,
    remedy: { action: "cancel", job_id: jobId },
  });
});

test("a job dies when its dependency is deleted, cleared or purged, and waits while that can be retried", async () => {
  const { rest, clock } = await serve({ "read-view": "false" });
  const [purged, deleted, cleared, cancelled] = [
    await rest.add("a"),
    await rest.add("a"),
    await rest.add("b"),
    await rest.add("a"),
  ];
  const after = (id: string) => rest.add("after", { depends_on: [id] });
  // The newest dependency is checked first, so the others' results come after its own.
  const doomed = new Map<string, string>();
  for (const id of [purged, deleted, cleared]) doomed.set(id, await after(id));
  const [waiting, held] = [await after(cancelled), await after(deleted)];
  await rest.post(`jobs/${held}/hold`, {});
  await rest.post(`jobs/${purged}/cancel`, {});
  await rest.post("admin/purge", { older_than: "0s" });
  await rest.delete(`jobs/${deleted}`);
  await rest.post("queues/b/clear", {});
  await rest.post(`jobs/${cancelled}/cancel`, {});
  await clock.advance(10_000);
  const job = async (id: string) => (await rest.get(`jobs/${id}`)).json;
  for (const [dependency, id] of doomed)
    await expect
      .poll(() => job(id))
      .toMatchObject({
        state: "dead",
        errors: [{ error: expect.stringContaining(`${dependency}, which was deleted or purged`) }],
      });
  expect([(await job(waiting)).state, (await job(held)).state]).toEqual(["pending", "held"]);
});

test("a retried job does not wait for a dependency that it saw complete, even if that is gone", async () => {
  const { rest } = await serve({ "read-view": "false" });
  const [completed, unfinished] = [await rest.add("a"), await rest.add("b")];
  const blocked = await rest.add("after", { depends_on: [completed, unfinished] });
  const ready = await rest.add("after", { depends_on: [completed] });
  await rest.post(`ack/${(await rest.take("a")).job_id}`, {});
  for (const id of [blocked, ready]) await rest.post(`jobs/${id}/cancel`, {});
  for (const id of [completed, unfinished]) await rest.delete(`jobs/${id}`);
  for (const id of [blocked, ready]) await rest.post(`jobs/${id}/retry`, {});
  const waiting = async (id: string) => (await rest.get(`jobs/${id}/dependencies`)).json.waiting ?? 0;
  expect(await waiting(ready)).toBe(0);
  expect(await waiting(blocked)).toBeGreaterThan(0);
});
