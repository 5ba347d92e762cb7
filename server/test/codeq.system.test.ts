import { createHmac } from "node:crypto";
import { beforeAll, describe, expect, test } from "vitest";
import { jobIdOf } from "../src/codeq/ids.js";
import { type CodeqClient, type CodeqServer, serveCodeq, testTokens, withSearch } from "./codeq-server.js";
import { serve, temporaryDirectory } from "./harness.js";
import { Receiver } from "./receiver.js";

let server: CodeqServer;
let producer: CodeqClient;
let worker: CodeqClient;
let admin: CodeqClient;

beforeAll(async () => {
  server = await serveCodeq({ ...testTokens, LOCAL_ARTIFACTS_DIR: temporaryDirectory() }, withSearch);
  [producer, worker, admin] = [server.as("producer"), server.as("worker"), server.as("admin")];
});

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;

test("the three requests of codeQ's README work on a fresh server without any setting", async () => {
  const { url } = await serve();
  const send = async (path: string, token: string, body: string) => {
    const headers = { Authorization: `Bearer <${token}>`, "Content-Type": "application/json" };
    const response = await fetch(`${url}/v1/codeq/tasks${path}`, { method: "POST", headers, body });
    return { status: response.status, json: await response.json() };
  };
  const added = await send(
    "",
    "producer-token",
    '{"command":"GENERATE_MASTER","payload":{"jobId":"j-123"},"priority":3}',
  );
  expect(added).toMatchObject({ status: 202, json: { command: "GENERATE_MASTER", priority: 3, status: "PENDING" } });
  expect(added.json.id).toMatch(uuid);
  expect(JSON.parse(added.json.payload)).toEqual({ jobId: "j-123" });
  const claimed = await send(
    "/claim",
    "worker-token",
    '{"commands":["GENERATE_MASTER"],"leaseSeconds":120,"waitSeconds":10}',
  );
  expect(claimed).toMatchObject({ status: 200, json: { id: added.json.id, status: "IN_PROGRESS", attempts: 1 } });
  const ended = await send(`/${added.json.id}/result`, "worker-token", '{"status":"COMPLETED","result":{"ok":true}}');
  expect(ended).toMatchObject({
    status: 200,
    json: { taskId: added.json.id, status: "COMPLETED", result: { ok: true } },
  });
});

describe("tasks", () => {
  test("have the fields of codeQ, and are ordinary jobs", async () => {
    const webhook = "http://127.0.0.1:9/";
    const body = { command: "Resize", payload: { a: "<b>", big: 1 }, priority: 10, webhook, maxAttempts: 2, extra: 1 };
    const { status, json, headers } = await producer.post("tasks", body);
    expect(status).toBe(202);
    expect(headers["content-type"]).toBe("application/json; charset=utf-8");
    expect(json).toEqual({
      id: expect.stringMatching(uuid),
      command: "Resize",
      payload: '{"a":"<b>","big":1}',
      priority: 9,
      webhook,
      status: "PENDING",
      lastKnownLocation: "PENDING_LIST",
      maxAttempts: 2,
      createdAt: expect.stringMatching(/^20.*Z$/),
      updatedAt: expect.stringMatching(/^20.*Z$/),
    });
    expect((await worker.get(`tasks/${json.id}`)).json).toEqual(json);
    expect((await worker.post("tasks/claim", { commands: ["RESIZE"] })).json).toMatchObject({
      id: json.id,
      workerId: "worker",
      attempts: 1,
      leaseUntil: expect.stringMatching(/^20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ$/),
      lastKnownLocation: "INPROG_SET",
    });
  });

  test("with a mistake are refused with codeQ's words", async () => {
    const of = async (body: unknown): Promise<unknown[]> => {
      const { status, json } = await producer.post("tasks", body);
      return [status, json];
    };
    expect(await of("{")).toEqual([400, { error: "invalid body" }]);
    expect(await of({ payload: 1 })).toEqual([400, { error: "invalid body" }]);
    expect(await of({ command: "a", payload: null })).toEqual([400, { error: "invalid body" }]);
    expect(await of({ command: "a", payload: 1, priority: "x" })).toEqual([400, { error: "invalid body" }]);
    expect(await of({ command: " ", payload: 1 })).toEqual([400, { error: "invalid command" }]);
    expect(await of({ command: "acme::a", payload: 1 })).toEqual([400, { error: "invalid command" }]);
    expect(await of({ command: "a", payload: 1, webhook: "ftp://x" })).toEqual([400, { error: "invalid webhook url" }]);
    expect(await of({ command: "a", payload: 1, runAt: "soon" })).toEqual([
      400,
      { error: "invalid 'runAt' (use RFC3339)" },
    ]);
    expect(await of({ command: "a", payload: 1, delaySeconds: 40_000_000 })).toEqual([
      400,
      { error: "invalid 'delaySeconds' (must be <= 31622400)" },
    ]);
    expect(await of({ command: "a", payload: 1, delaySeconds: -1 })).toEqual([
      400,
      { error: "invalid 'delaySeconds' (must be >= 0)" },
    ]);
  });

  test("come by priority, and each claim sees its commands in order", async () => {
    for (const priority of [0, 9, 5, -3]) await producer.add("order", { priority, payload: priority });
    await producer.add("before", { payload: "first" });
    const payloads: string[] = [];
    for (let i = 0; i < 5; i++)
      payloads.push((await worker.post("tasks/claim", { commands: ["before", "order"] })).json.payload);
    expect(payloads).toEqual(['"first"', "9", "5", "0", "-3"]);
    expect((await worker.post("tasks/claim", { commands: ["order"] })).status).toBe(204);
  });

  test("wake a waiting claim at once, not at the end of its wait", async () => {
    const waiting = worker.post("tasks/claim", { commands: ["wake"], waitSeconds: 30 });
    await server.whenFetchesWait();
    const id = await producer.add("WAKE");
    await producer.add("after"); // comes after the claim in the log
    expect((await producer.get(`tasks/${id}`)).json.status).toBe("IN_PROGRESS");
    expect((await waiting).json.id).toBe(id);
  });

  test("are found by a claim for any command, also if their command is new", async () => {
    const waiting = server.as("worker-of-acme").post("tasks/claim", { waitSeconds: 30 });
    await server.clock.whenTimerIsSet(100); // It looks for new queues after this time.
    const id = await server.as("producer-of-acme").add("any");
    await server.advance(100);
    expect((await waiting).json.id).toBe(id);
  });

  test("have one idempotency key per tenant, whatever became of the first", async () => {
    const same = await Promise.all(
      ["one", "two"].map((command) => producer.post("tasks", { command, payload: 1, idempotencyKey: " k " })),
    );
    expect(same.map(({ status }) => status)).toEqual([202, 202]);
    expect(same[0].json.id).toBe(same[1].json.id);
    const id = await worker.take(same[0].json.command);
    await worker.post(`tasks/${id}/result`, { status: "COMPLETED", result: {} });
    expect((await producer.post("tasks", { command: "one", payload: 2, idempotencyKey: "k" })).json).toMatchObject({
      id,
      status: "COMPLETED",
    });
    expect(await server.as("producer-of-acme").add("one", { idempotencyKey: "k" })).not.toBe(id);
  });

  test("in batches succeed or fail one by one", async () => {
    const tasks = [{ command: "batch" }, { payload: 1 }, { command: "batch", payload: 2 }];
    const { status, json } = await producer.post("tasks/batch", { tasks });
    expect(status).toBe(200);
    expect(json.results).toMatchObject([{ task: { payload: "null" } }, { error: "invalid command" }, { task: {} }]);
    expect((await producer.post("tasks/batch", { tasks: [] })).json).toEqual({ error: "invalid body" });
    expect((await producer.post("tasks/batch", { tasks: Array(101).fill({}) })).json).toEqual({
      error: "batch size exceeds maximum of 100",
    });
    const claimed = await worker.post("tasks/claim/batch", { count: 5, commands: ["batch"] });
    expect(claimed.json.tasks).toHaveLength(2);
    expect((await worker.post("tasks/claim/batch", { count: 5, commands: ["batch"] })).status).toBe(204);
    expect((await worker.post("tasks/claim/batch", { count: 11 })).json).toEqual({
      error: "count exceeds maximum of 10",
    });
    const [one, two] = claimed.json.tasks.map((task: { id: string }) => task.id);
    const results = [
      { taskId: one, status: "COMPLETED", result: { n: 1 } },
      { taskId: one, status: "COMPLETED", result: { n: 2 } },
      { taskId: two, status: "FAILED" },
      { taskId: "none", status: "COMPLETED", result: {} },
    ];
    expect((await worker.post("tasks/batch/results", { results })).json.results).toEqual([
      { taskId: one, result: expect.objectContaining({ result: { n: 1 } }) },
      { taskId: one, error: "not-in-progress" },
      { taskId: two, error: "error required when status=FAILED" },
      { taskId: "none", error: "task not found" },
    ]);
  });
});

describe("a worker", () => {
  test("that holds a task can extend its lease, and nobody else can", async () => {
    await producer.add("beat");
    const id = await worker.take("beat", 600);
    expect((await worker.post(`tasks/${id}/heartbeat`, { extendSeconds: 3000 })).json).toEqual({ ok: true });
    const { leaseUntil } = (await worker.get(`tasks/${id}`)).json;
    expect(Date.parse(leaseUntil) - server.clock.nowMs()).toBeGreaterThan(2_900_000);
    const of = async (who: CodeqClient, path: string, body: unknown = {}): Promise<unknown[]> => {
      const { status, json } = await who.post(`tasks/${path}`, body);
      return [status, json.error];
    };
    const other = server.as("other-worker");
    for (const what of ["heartbeat", "abandon", "nack"])
      expect(await of(other, `${id}/${what}`)).toEqual([403, "not-owner"]);
    expect(await of(other, `${id}/result`, { status: "COMPLETED", result: {} })).toEqual([403, "not-owner"]);
    expect(await of(worker, "none/heartbeat")).toEqual([404, "not-found"]);
    expect(await of(worker, `${id}/heartbeat`, "")).toEqual([400, "invalid body"]);
  });

  test("abandons a task: it is last in line, and the attempt counts", async () => {
    const first = await producer.add("abandon");
    const second = await producer.add("abandon");
    expect(await worker.take("abandon")).toBe(first);
    const { status, json } = await worker.call("POST", `tasks/${first}/abandon`);
    expect([status, json]).toEqual([200, { status: "requeued" }]);
    expect(await worker.take("abandon")).toBe(second);
    expect(await worker.take("abandon")).toBe(first);
    expect((await worker.get(`tasks/${first}`)).json.attempts).toBe(2);
  });

  test("refuses a task: it comes later, and at last it is a dead letter with a result", async () => {
    const id = await producer.add("nack", { maxAttempts: 2 });
    await worker.take("nack");
    const again = await worker.post(`tasks/${id}/nack`, { delaySeconds: 1, reason: "busy" });
    expect(again.json).toEqual({ status: "requeued", delaySeconds: 1 });
    expect((await worker.get(`tasks/${id}`)).json).toMatchObject({
      status: "PENDING",
      lastKnownLocation: "DELAYED_ZSET",
    });
    expect((await worker.post(`tasks/${id}/nack`, {})).json).toEqual({ error: "not-owner" });
    await server.advance(1000);
    expect(await worker.take("nack")).toBe(id);
    expect((await worker.post(`tasks/${id}/nack`, {})).json).toEqual({ status: "dlq", delaySeconds: 0 });
    const { json } = await producer.get(`tasks/${id}/result`);
    expect(json).toMatchObject({
      task: { status: "FAILED", lastKnownLocation: "DLQ_SET", error: "MAX_ATTEMPTS", resultKey: "codeq:results" },
      result: { taskId: id, status: "FAILED", error: "MAX_ATTEMPTS" },
    });
    expect((await admin.get("admin/queues/NACK")).json).toEqual({
      command: "NACK",
      ready: 0,
      delayed: 0,
      inProgress: 0,
      dlq: 1,
    });
    expect((await admin.get("admin/dlq/nack")).json.tasks).toMatchObject([{ id }]);
    expect((await admin.post("admin/dlq/nack/replay")).json).toEqual({ replayed: 1 });
    expect(await worker.take("nack")).toBe(id);
  });

  test("ends one of two tasks, and only its readers learn of it", async () => {
    const [first, second] = [await producer.add("two"), await producer.add("two")];
    const read = (id: string, seconds: number) => producer.get(`tasks/${id}/result?waitSeconds=${seconds}`);
    const readers = Promise.all([read(first, 60), read(first, 60)]);
    const other = read(second, 7);
    await server.clock.whenTimerIsSet(7000);
    expect(await worker.take("two")).toBe(first);
    await worker.post(`tasks/${first}/result`, { status: "COMPLETED", result: { n: 1 } });
    expect((await readers).map(({ json }) => json.result.result)).toEqual([{ n: 1 }, { n: 1 }]);
    await server.advance(7000);
    expect(await other).toMatchObject({ status: 404, json: { error: "result not found" } });
  });

  test("ends a task with what it found", async () => {
    const id = await producer.add("end");
    const reader = producer.get(`tasks/${id}/result?waitSeconds=60`);
    expect((await producer.get(`tasks/${id}/result`)).json).toEqual({ error: "result not found" });
    expect((await producer.get("tasks/none/result?waitSeconds=20")).json).toEqual({ error: "task not found" });
    expect((await producer.get("tasks/none")).json).toEqual({ error: "not found" });
    await worker.take("end");
    const end = async (body: unknown): Promise<unknown> => (await worker.post(`tasks/${id}/result`, body)).json;
    expect(await end({ status: "COMPLETED" })).toEqual({ error: "result required when status=COMPLETED" });
    expect(await end({ status: "DONE" })).toEqual({ error: "invalid status" });
    expect(await end({ status: "COMPLETED", result: 1 })).toEqual({ error: "invalid request body" });
    const artifacts = [
      { name: "a.txt", contentBase64: "aGVsbG8" },
      { name: "b", url: "https://example.com/b" },
      { name: "c" },
    ];
    expect(
      await end({
        status: "FAILED",
        error: "e",
        artifacts: [
          { name: "../x", contentBase64: "" },
          { name: "../../y", contentBase64: "aa" },
        ],
      }),
    ).toEqual({ error: expect.stringContaining('artifact "../../y"') });
    const stored = await end({
      status: "FAILED",
      error: "broken",
      result: { at: 12345678901234567890n.toString() },
      artifacts,
    });
    expect(stored).toEqual({
      taskId: id,
      status: "FAILED",
      result: { at: "12345678901234567890" },
      error: "broken",
      artifacts: [
        { name: "a.txt", url: expect.stringMatching(/^file:.*a\.txt$/) },
        { name: "b", url: "https://example.com/b" },
      ],
      completedAt: expect.any(String),
    });
    expect((await reader).json).toEqual({
      task: expect.objectContaining({ lastKnownLocation: "NONE" }),
      result: stored,
    });
    expect(await end({ status: "COMPLETED", result: {} })).toEqual({ error: "not-in-progress" });
    expect((await admin.get("admin/queues/end")).json.dlq).toBe(0);
    const { artifacts: ofJob } = (await server.rest.get(`jobs/${jobIdOf(id)}`)).json;
    expect(stored).toMatchObject({ artifacts: ofJob });
  });
});

describe("callbacks", () => {
  test("are signed on every attempt, for each way to end", async () => {
    const receiver = await new Receiver().start();
    receiver.behave = (_received, n) => (n === 0 ? 503 : 200);
    const ids = [];
    for (const priority of [9, 8])
      ids.push(await producer.add("Call", { webhook: receiver.url, maxAttempts: 1, priority }));
    await worker.take("call");
    await worker.post(`tasks/${ids[0]}/result`, { status: "COMPLETED", result: { big: 1 } });
    await worker.take("call");
    expect((await worker.post(`tasks/${ids[1]}/nack`, { reason: "no" })).json.status).toBe("dlq");
    await server.advance(10_000); // The first attempt failed, and is repeated.
    await receiver.until((received) => received.length === 3);
    const said = receiver.received.map(({ json }) => json);
    expect(said).toContainEqual({
      taskId: ids[0],
      eventType: "Call",
      status: "COMPLETED",
      result: { big: 1 },
      error: "",
      artifacts: null,
      completedAt: expect.any(String),
    });
    expect(said).toContainEqual(
      expect.objectContaining({ taskId: ids[1], status: "FAILED", result: null, error: "no" }),
    );
    for (const { headers, body } of receiver.received) {
      const signed = createHmac("sha256", "between us").update(`${headers["x-codeq-timestamp"]}.${body}`).digest("hex");
      expect(headers["x-codeq-signature"]).toBe(signed);
    }
    await receiver.stop();
  });

  test.each(["replay", "purge"])("stay the same after a %s of the dead letter", async (action) => {
    const receiver = await new Receiver().start();
    receiver.behave = () => 503;
    await producer.add(action, { webhook: receiver.url, maxAttempts: 1 });
    await worker.post(`tasks/${await worker.take(action)}/nack`, { reason: "no" });
    const [first] = await receiver.until((received) => received.length > 0);
    await server.idle();
    expect((await admin.get(`admin/dlq/${action}`)).text).toContain(first.json.taskId);
    expect((await admin.post(`admin/dlq/${action}/${action}`, {})).status).toBe(200);
    receiver.behave = () => 200;
    await server.advance(10_000);
    const received = await receiver.until((all) => all.at(-1)?.status === 200);
    expect(received.at(-1)?.body).toBe(first.body);
    await receiver.stop();
  });

  test("carry the trace state of their task, unless a header cannot have it", async () => {
    const receiver = await new Receiver().start();
    const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    await producer.call(
      "POST",
      "tasks",
      { command: "traced", payload: {}, priority: 9, webhook: receiver.url },
      { traceparent, tracestate: "a=1" },
    );
    const forged = { codeqCommand: "traced", codeqTraceState: "a\nb" };
    await server.rpc.worker.enqueue({ queue: "traced", traceparent, callbackUrl: receiver.url, ...forged });
    for (const [at, state] of ["a=1", undefined].entries()) {
      await worker.post(`tasks/${await worker.take("traced")}/result`, { status: "COMPLETED", result: {} });
      const { headers } = (await receiver.until((received) => received.length > at))[at];
      expect([headers.traceparent, headers.tracestate]).toEqual([traceparent, state]);
    }
    await receiver.stop();
  });

  test("to private addresses are rejected unless they are allowed, also within a batch", async () => {
    const strict = await serveCodeq(testTokens, { "webhook-allow-private": "false" });
    const tasks = ["http://127.0.0.1:9/", ""].map((webhook) => ({ command: "call", payload: 1, webhook }));
    const { json } = await strict.as("producer").post("tasks/batch", { tasks });
    expect(json.results).toMatchObject([
      { error: expect.stringMatching(/^invalid webhook url: 127.0.0.1 .* --webhook-allow-private$/) },
      { task: { command: "call" } },
    ]);
  });
});
