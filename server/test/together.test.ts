import { ConnectError, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId } from "@corvo/protocol";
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

/** The error over RPC: code, reason and field. */
async function refused(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "taken";
  } catch (thrown) {
    const error = ConnectError.from(thrown);
    const [detail] = error.findDetails(ErrorDetailSchema);
    return `${error.code} ${detail?.reason} ${detail?.field || "-"}`;
  }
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

/** The same error over REST and RPC, and the field that both name. */
const faults: [what: string, rest: object, rpc: object, reason: string, field: string][] = [
  ["no steps", { chain: { steps: [] } }, { chain: { steps: [] } }, "INVALID_VALUE", "chain.steps"],
  ["no steps at all", { chain: {} }, { chain: {} }, "INVALID_VALUE", "chain.steps"],
  ["one step", { chain: { steps: two("q") } }, { chain: { steps: two("q") } }, "INVALID_VALUE", "chain.steps"],
  [
    "a step without queue",
    { chain: { steps: [{ queue: "q" }, {}] } },
    { chain: { steps: [{ queue: "q" }, {}] } },
    "REQUIRED",
    "chain.steps[1].queue",
  ],
  [
    "another first queue",
    { chain: { steps: two("r", "b") } },
    { chain: { steps: two("r", "b") } },
    "INVALID_VALUE",
    "chain.steps[0].queue",
  ],
  [
    "on_failure without queue",
    { chain: { steps: two("q", "b"), on_failure: {} } },
    { chain: { steps: two("q", "b"), onFailure: {} } },
    "REQUIRED",
    "chain.on_failure.queue",
  ],
  [
    "on_exit without queue",
    { chain: { steps: two("q", "b"), on_exit: {} } },
    { chain: { steps: two("q", "b"), onExit: {} } },
    "REQUIRED",
    "chain.on_exit.queue",
  ],
  [
    "too many steps",
    { chain: { steps: Array(1001).fill({ queue: "q" }) } },
    { chain: { steps: Array(1001).fill({ queue: "q" }) } },
    "TOO_LARGE",
    "chain.steps",
  ],
  ["no id", { depends_on: ["nope"] }, { dependsOn: ["nope"] }, "INVALID_VALUE", "depends_on[0]"],
  [
    "too many dependencies",
    { depends_on: Array.from({ length: 1001 }, (_, i) => `job_${String(i).padStart(26, "0")}`) },
    { dependsOn: Array.from({ length: 1001 }, (_, i) => `job_${String(i).padStart(26, "0")}`) },
    "TOO_LARGE",
    "depends_on",
  ],
];

test.each(faults)(
  "%s is refused over REST and RPC, alone and among others",
  async (_what, rest, rpc, reason, field) => {
    expect(await said("enqueue", { queue: "q", ...rest })).toBe(`400 VALIDATION_ERROR ${field}`);
    expect(await said("enqueue/batch", { jobs: [{ queue: "q" }, { queue: "q", ...rest }] })).toBe(
      `400 VALIDATION_ERROR jobs[1].${field}`,
    );
    expect(await refused(server.rpc.worker.enqueue({ queue: "q", ...rpc }))).toBe(`3 ${reason} ${field}`);
    expect(await refused(server.rpc.worker.enqueueBatch({ jobs: [{ queue: "q" }, { queue: "q", ...rpc }] }))).toBe(
      `3 ${reason} jobs[1].${field}`,
    );
  },
);

test("how many batches may be open is the server's to say, not the request's", async () => {
  const batches = createClient(BatchService, createConnectTransport({ baseUrl: server.url, httpVersion: "2" }));
  const opened = [];
  for (let i = 0; i < 3; i++) opened.push((await batches.createBatch({ openMax: 1 })).batchId);
  expect(new Set(opened).size).toBe(3);
  for (const batchId of opened) expect((await batches.sealBatch({ batchId })).status).toBe("completed");
});

test("a ring cannot close: an id that is still to come is refused", async () => {
  const { jobId } = await server.rpc.worker.enqueue({ queue: "q" });
  // The same millisecond or later, with a sequence that no job has yet.
  const later = formatJobId(server.clock.nowMs() + 3_600_000, 2 ** 39);
  const answer = await server.rest.post("enqueue", { queue: "q", depends_on: [jobId, later] });
  expect([answer.status, answer.json.field]).toEqual([404, "depends_on[1]"]);
  expect(await refused(server.rpc.worker.enqueue({ queue: "q", dependsOn: [later] }))).toBe(
    "5 NOT_FOUND depends_on[0]",
  );
});

test("ids that nothing has: batches are refused by their field; a job that is gone blocks, and says so", async () => {
  const batches = createClient(BatchService, createConnectTransport({ baseUrl: server.url, httpVersion: "1.1" }));
  expect(await said("enqueue", { queue: "q", batch_id: "nope" })).toMatch(/^4\d\d \w+ batch_id$/);
  expect(await refused(server.rpc.worker.enqueue({ queue: "q", batchId: "nope" }))).toBe("5 NOT_FOUND batch_id");
  expect(await refused(batches.sealBatch({ batchId: "nope" }))).toBe("5 NOT_FOUND batch_id");
  expect(await refused(batches.getChain({ chainId: "nope" }))).toBe("5 NOT_FOUND chain_id");
  expect(await refused(batches.getDependencies({ jobId: ghost }))).toBe("5 NOT_FOUND job_id");
  const gone = await server.rest.add("gone");
  const { jobId } = await server.rpc.worker.enqueue({ queue: "blocked", dependsOn: [gone] });
  await server.rest.delete(`jobs/${gone}`);
  const { dependsOn, waiting } = await batches.getDependencies({ jobId });
  expect([waiting, dependsOn[0]]).toMatchObject([1, { jobId: gone, state: "missing", met: false }]);
  expect((await server.rest.get(`jobs/${jobId}/explain`)).json.reasons[0]).toMatchObject({
    message: `The job depends on job ${gone}, which was deleted or purged, so it will never run.`,
    remedy: { action: "cancel", job_id: jobId },
  });
});

test("a dependency that was completed and deleted is rejected, unless the request counts it as completed", async () => {
  const done = await server.rest.add("done");
  await server.rest.post(`ack/${(await server.rest.take("done")).job_id}`);
  await server.rest.delete(`jobs/${done}`);
  const job = { queue: "after-done", depends_on: [done] };
  const { status, json } = await server.rest.post("enqueue", job);
  expect([status, json.code, json.field]).toEqual([404, "NOT_FOUND", "depends_on[0]"]);
  expect(json.error).toContain("set ignore_missing_dependencies");
  const id = await server.rest.add(job.queue, { ...job, ignore_missing_dependencies: true });
  expect((await server.rest.take(job.queue)).job_id).toBe(id);
});

test("dependencies in the raw form: none at all is no fault, what is no list is refused; neither is an internal error", async () => {
  for (const none of [[], null, [""]])
    expect(await said("enqueue", { queue: "raw", chain_config: { depends_on: none } })).toBe("201");
  expect(await said("enqueue", { queue: "raw", chain_config: { depends_on: "x" } })).toBe(
    "400 VALIDATION_ERROR chain_config",
  );
  expect(await said("enqueue", { queue: "raw", chain_config: { depends_on: [1] } })).toBe(
    "400 VALIDATION_ERROR chain_config",
  );
  expect(await said("enqueue", { queue: "raw", chain_config: { depends_on: ["x"] } })).toBe(
    "400 VALIDATION_ERROR depends_on[0]",
  );
});

test("a refused batch adds nothing", async () => {
  expect(
    await said("enqueue/batch", { jobs: [{ queue: "untouched" }, { queue: "untouched", depends_on: ["nope"] }] }),
  ).toMatch(/^400 /);
  const queues = (await server.rest.get("queues")).json as { name: string }[];
  expect(queues.map(({ name }) => name)).not.toContain("untouched");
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
