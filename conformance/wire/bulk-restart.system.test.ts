import * as pb from "@corvo/gen/corvo/v1/bulk_pb.js";
import { bulkBlockJobs, setFailpointHook } from "@corvo/protocol";
import { expect, onTestFinished, test } from "vitest";
import { same } from "../../packages/simulator/src/model-check.js";
import { serve, type TestServer } from "../../server/test/harness.js";
import { post, readTasks } from "./bulk.js";
import { Caller } from "./caller.js";
import { readLog, replayLog } from "./log.js";

const flags = { durable: "false", "snapshot-threshold": "1000000" };

async function add(server: TestServer, count: number): Promise<string[]> {
  const { json } = await server.rest.post("enqueue/batch", { jobs: Array(count).fill({ queue: "bulk" }) });
  return json.job_ids;
}

/** Lets bulk tasks run this many blocks of jobs. Later blocks fail, and are only retried when the clock moves. */
function stallAfter(blocks: number): void {
  let started = 0;
  setFailpointHook((name) => {
    if (name === "bulk-block-before" && ++started > blocks) throw new Error("The test holds this block back.");
  });
  onTestFinished(() => setFailpointHook(undefined));
}

/**
 * A task changes exactly the jobs of its preview, even if other jobs change meanwhile. It continues after a restart,
 * handles each job once, and its outcomes agree with the model that ran the server's log.
 */
test("a task on a preview's jobs goes on over restarts, and does to each job once what the model says", async () => {
  let server = await serve(flags);
  let caller = new Caller(server.port);
  const ids = await add(server, 4 * bulkBlockJobs);
  await server.idle();
  const preview = { action: "hold", filter: { queue: "bulk", state: ["pending"] } };
  const plan = await post(caller, "PreviewBulk", pb.PreviewBulkRequestSchema, preview, pb.PreviewBulkResponseSchema);
  expect([Number(plan.count), Number(plan.eligible)]).toEqual([ids.length, ids.length]);
  expect(plan.sample).toEqual(ids.slice(0, plan.sample.length));

  // Meanwhile some jobs change their state, and new ones appear. The selection stays the same.
  const gone = ids.splice(0, 5);
  for (const id of gone) await server.rest.post(`jobs/${id}/cancel`, {});
  const late = await add(server, 100);
  stallAfter(2);
  const request = { action: "hold", token: plan.token, async: true, expectedCount: plan.count, requestId: "task" };
  const begun = await post(caller, "Bulk", pb.BulkRequestSchema, request, pb.BulkResponseSchema);
  expect(Number(begun.estimatedTotal)).toBe(ids.length + gone.length);
  await expect(readTasks(server, caller)).rejects.toThrow(`stopped after ${2 * bulkBlockJobs} of`);
  caller.close();
  await server.stop();

  setFailpointHook(undefined);
  server = await serve(flags, server.dir);
  caller = new Caller(server.port);
  const [task] = await readTasks(server, caller);
  expect([task.status, task.affected, task.wrongState]).toEqual(["completed", ids.length, gone.length]);
  expect(task.items.map(({ jobId }) => jobId)).toEqual([...ids, ...gone].sort());
  expect(task.items.filter(({ outcome }) => outcome === "wrong_state").map(({ jobId }) => jobId)).toEqual(gone);
  const deleted = await server.rest.post("jobs/bulk", { action: "delete", job_ids: late });
  expect(deleted.json.affected).toBe(late.length);
  const tasks = await readTasks(server, caller);
  caller.close();
  await server.stop();
  same("bulk tasks", tasks, replayLog(await readLog(server.dir)).bulkTasks());
});
