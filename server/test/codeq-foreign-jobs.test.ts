import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { TaskService } from "@corvo/gen/codeq/v1/task_pb.js";
import { putStringOrBytes, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type CodeqClient, type CodeqServer, serveCodeq, withSearch } from "./codeq-server.js";
import { Receiver } from "./receiver.js";

/** codeQ's API keeps data in tags and checkpoints, where callers of Corvo's API can write anything. */

let server: CodeqServer;
let worker: CodeqClient;
beforeAll(async () => {
  server = await serveCodeq(undefined, withSearch);
  worker = server.as("worker");
});

const notText = { length: "200", toString: 1 };

test.each([{ error: notText }, { artifacts: [{ name: notText, url: "u" }, null] }, { artifacts: notText }])(
  "a result has nothing of the checkpoint %j",
  async (codeq) => {
    await server.rest.add("odd", { checkpoint: { codeq } });
    const tasks = createClient(TaskService, createConnectTransport({ baseUrl: server.url, httpVersion: "1.1" }));
    const request = { id: await worker.take("odd"), status: "COMPLETED", resultJson: "{}" };
    const { result } = await tasks.submitResult(request, { headers: { authorization: "Bearer worker" } });
    expect(result).toMatchObject({ taskId: request.id, error: "", artifacts: [] });
  },
);

test("a writer refuses an object that only has a length", () => {
  expect(() => putStringOrBytes(new Writer(), 10, notText as never)).toThrow("must be a string or bytes");
});

test.each(['{},"taskId":"forged"', " "])("the stored result %j does not get into a signed callback", async (result) => {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  const tags = { "codeq.command": "signed" };
  await server.rest.add("signed", {
    checkpoint: { codeq: { result } },
    tags,
    callback_url: receiver.url,
    max_retries: 1,
  });
  const taskId = await worker.take("signed");
  await worker.post(`tasks/${taskId}/nack`, {});
  const [{ json }] = await receiver.until((received) => received.length > 0);
  expect(json).toMatchObject({ taskId, status: "FAILED", result: null });
});

test("tags of other types do not fail a claim", async () => {
  for (const name of ["max_attempts", "command", "trace_state"])
    await server.rest.add("tagged", { tags: { [`codeq.${name}`]: notText } });
  const { json } = await worker.post("tasks/claim/batch", { commands: ["tagged"], count: 3 });
  expect(json.tasks).toHaveLength(3);
});

test("a tag cannot name another command than that of its queue", async () => {
  await server.rest.add("harmless", { tags: { "codeq.command": "PAYOUT" } });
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

test("objects in tags and checkpoints are not parsed", async () => {
  const nested = { costly: { a: 1 } };
  await server.rest.add("nested", { tags: nested, checkpoint: { codeq: { error: "kept", result: nested } } });
  const parse = vi.spyOn(JSON, "parse");
  onTestFinished(() => parse.mockRestore());
  const { json } = await worker.post(`tasks/${await worker.take("nested")}/result`, {
    status: "COMPLETED",
    result: {},
  });
  expect(json.error).toBe("kept");
  expect(parse.mock.calls.filter(([text]) => String(text).includes("costly"))).toEqual([]);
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
