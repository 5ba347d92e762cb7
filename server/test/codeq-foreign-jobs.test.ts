import { putStringOrBytes, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { jobIdOf } from "../src/codeq/ids.js";
import { type CodeqClient, type CodeqServer, serveCodeq, withSearch } from "./codeq-server.js";
import { Receiver } from "./receiver.js";

/** codeQ's workers also get jobs from Corvo's API, and the reverse. */

let server: CodeqServer;
let worker: CodeqClient;
beforeAll(async () => {
  server = await serveCodeq(undefined, withSearch);
  worker = server.as("worker");
});

const notText = { length: "200", toString: 1 };

test("tags and checkpoints mean nothing to codeQ's API, and it leaves them as they are", async () => {
  const own = { tags: { "codeq.command": "OWN" }, checkpoint: { codeq: { error: "mine" }, offset: 7 } };
  const [first, second] = [await server.rest.add("own", own), await server.rest.add("own", own)];
  const { json: task } = await worker.post("tasks/claim", { commands: ["own"] });
  const completed = await worker.post(`tasks/${task.id}/result`, { status: "COMPLETED", result: {} });
  expect([task.command, completed.json.error]).toEqual(["own", undefined]);
  const failure = { status: "FAILED", error: "no", result: { a: 1 } };
  expect((await worker.post(`tasks/${await worker.take("own")}/result`, failure)).json).toMatchObject(failure);
  for (const id of [first, second]) expect(await server.rest.job(id)).toMatchObject(own);
});

test("a task has no tags, and what its worker reported is gone when it runs again", async () => {
  const id = await server.as("producer").add("Again");
  const failure = { status: "FAILED", error: "no", result: { a: 1 }, artifacts: [{ name: "log", url: "s3://log" }] };
  await worker.post(`tasks/${await worker.take("again")}/result`, failure);
  const { id: jobId, tags, checkpoint, artifacts } = await server.rest.job(jobIdOf(id));
  expect([tags, checkpoint, artifacts]).toEqual([undefined, undefined, failure.artifacts]);
  await server.rest.post(`jobs/${jobId}/retry`);
  await server.rest.post(`jobs/${jobId}/cancel`);
  const { task, result } = (await worker.get(`tasks/${id}/result`)).json;
  expect([task.command, result.result, result.artifacts]).toEqual(["Again", undefined, undefined]);
});

test("a writer refuses an object that only has a length", () => {
  expect(() => putStringOrBytes(new Writer(), 10, notText as never)).toThrow("must be a string or bytes");
});

test("a release takes what a failed task has reported only if it is valid and cancels the job", async () => {
  await server.rest.add("released");
  const { job_id: jobId } = await server.rest.take("released");
  const release = (more: object) => server.rpc.worker.release({ jobId, ...more });
  await expect(release({ cancel: true, codeqResultJson: '{},"taskId":"forged"' })).rejects.toThrow("codeq_result_json");
  await expect(release({ cancel: true, artifacts: [{ name: "n" }] })).rejects.toThrow("artifacts[0]");
  await expect(release({ codeqError: "no" })).rejects.toThrow("cancel");
});

test("a job cannot name another command than that of its queue", async () => {
  await server.rpc.worker.enqueue({ queue: "harmless", codeqCommand: "PAYOUT" });
  expect((await worker.post("tasks/claim", { commands: ["harmless"] })).json.command).toBe("harmless");
  const { text } = await server.rest.get("/metrics");
  expect([text.includes("harmless"), text.includes("PAYOUT")]).toEqual([true, false]);
});

test("the callback of a tenant has the command as it was written", async () => {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  await server.as("producer-of-acme").add("Bill", { webhook: receiver.url });
  const own = server.as("worker-of-acme");
  await own.post(`tasks/${await own.take("bill")}/result`, { status: "COMPLETED", result: {} });
  const [{ json }] = await receiver.until((received) => received.length > 0);
  expect(json.eventType).toBe("Bill");
});

test("the callback is valid JSON if a worker with a codec has completed the task", async () => {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  const id = await server.as("producer").add("sealed", { webhook: receiver.url });
  await server.rest.post("fetch", { queues: ["sealed"], worker_id: "with-codec", can_decode: true });
  await server.rest.post(`ack/${jobIdOf(id)}`, { encoded_result: { data: "AAAA" } });
  const [{ json }] = await receiver.until((received) => received.length > 0);
  expect(json).toMatchObject({ status: "COMPLETED", encoded_result: { data: "AAAA" } });
});

test("a create ends if the deleted jobs of its key form a cycle", async () => {
  const { rest } = server;
  const first = await rest.add("cycle", { idempotency_key: "k", unique_key: "u" });
  const second = await rest.add("cycle", { idempotency_key: `k ${first}` });
  await rest.post("enqueue", { queue: "cycle", idempotency_key: `k ${second}`, unique_key: "u" });
  // Only a job that has started keeps its key when it is deleted.
  for (const _ of [first, second]) await rest.take("cycle", 60);
  for (const id of [first, second]) await rest.delete(`jobs/${id}`);
  const { status, json } = await server
    .as("producer")
    .post("tasks", { command: "cycle", payload: {}, idempotencyKey: "k" });
  expect([status, json.error]).toEqual([400, expect.stringContaining("use another key")]);
});

test("a list of dead letters counts their errors", async () => {
  for (let i = 0; i < 75; i++) {
    await server.rest.add("long-errors", { max_retries: 1 });
    await server.rest.post(`fail/${(await server.rest.take("long-errors")).job_id}`, { error: "x".repeat(60_000) });
  }
  expect((await server.as("admin").get("admin/dlq/long-errors")).json.tasks).toHaveLength(70);
});
