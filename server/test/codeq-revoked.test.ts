import type { MessageInitShape } from "@bufbuild/protobuf";
import { Code, createClient } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { type WorkerEventSchema, WorkerStream } from "@corvo/gen/workerpb/worker_pb.js";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { TaskHolder } from "../src/codeq/end.js";
import { WebhookSender } from "../src/features/webhooks/sender.js";
import { cleanUps } from "./clean-up.js";
import { type CodeqServer, serveCodeq, testTokens } from "./codeq-server.js";
import { clients } from "./harness.js";

const admin = { "x-api-key": "the password of an admin" };
let server: CodeqServer;
/** Of the port for codeQ's workers. */
let url: string;

beforeAll(async () => {
  server = await serveCodeq(
    { WORKER_STREAM_ADDR: "127.0.0.1:0", PRODUCER_STREAM_ADDR: "off" },
    { "admin-password": admin["x-api-key"] },
  );
  url = `http://127.0.0.1:${server.streamPorts[0]}`;
});

async function newKey(role: string): Promise<{ key: string; revoke: () => Promise<unknown> }> {
  const { json } = await server.rest.post("auth/keys", { name: role, role }, admin);
  const revoke = () => server.rest.call("DELETE", "auth/keys", { key_hash: json.key_hash }, admin);
  return { key: json.api_key, revoke };
}

const codeOf = (answer: Promise<unknown>): Promise<unknown> => answer.then(String, ({ code }) => code);

/** The answers of a worker's stream after its Hello. */
async function streamOf(token: string, event: MessageInitShape<typeof WorkerEventSchema>["event"], baseUrl = url) {
  const sessionManager = new Http2SessionManager(baseUrl);
  cleanUps.push(() => sessionManager.abort());
  const worker = createClient(WorkerStream, createGrpcTransport({ baseUrl, sessionManager }));
  const over = new Promise<void>((resolve) => cleanUps.push(resolve));
  const events = (async function* (): AsyncGenerator<MessageInitShape<typeof WorkerEventSchema>> {
    yield { event: { case: "hello", value: { token } } };
    yield { event };
    await over;
  })();
  const answers = worker.stream(events)[Symbol.asyncIterator]();
  expect((await answers.next()).value.event.case).toBe("helloAck");
  return answers;
}

test("a revoked key gets no more events", async () => {
  const { key, revoke } = await newKey("readonly");
  await server.rest.post("enqueue", { queue: "seen" }, admin);
  const wish = { queues: ["seen"], types: ["enqueued"] };
  const events = clients(server.url)
    .worker.subscribe(wish, { headers: { "x-api-key": key } })
    [Symbol.asyncIterator]();
  expect((await events.next()).value.type).toBe("enqueued");
  const next = codeOf(events.next());
  await revoke();
  expect(await next).toBe(Code.Unauthenticated);
});

test.each([
  ["is revoked", Code.Unauthenticated],
  ["loses its role", Code.PermissionDenied],
])("a key that %s gets no more tasks", async (change, code) => {
  const { key: token, revoke } = await newKey("worker");
  const answers = await streamOf(token, { case: "ready", value: { commands: [`secret-${code}`] } });
  const next = codeOf(answers.next());
  if (change === "is revoked") await revoke();
  else await server.rest.post("auth/keys", { name: "worker", key: token, role: "readonly" }, admin);
  await server.rest.post("enqueue", { queue: `secret-${code}` }, admin);
  expect(await next).toBe(code);
});

test("an event that waits while its key is revoked changes nothing", async () => {
  const { key, revoke } = await newKey("worker");
  await server.as(key).add("late");
  const taskId = await server.as(key).take("late");
  const { abandon } = TaskHolder.prototype;
  // The wait stands for a read of the archive.
  const spy = vi.spyOn(TaskHolder.prototype, "abandon").mockImplementation(async function (this: TaskHolder, ...given) {
    await revoke();
    return abandon.apply(this, given);
  });
  onTestFinished(() => spy.mockRestore());
  const answers = await streamOf(key, { case: "abandon", value: { taskId } });
  expect(await codeOf(answers.next())).toBe(Code.Unauthenticated);
  await Promise.allSettled([spy.mock.results[0].value]);
  expect((await server.rest.get(`/v1/codeq/tasks/${taskId}`, admin)).json.status).toBe("IN_PROGRESS");
});

test("a key that may only fetch cannot end a task", async () => {
  await server.rest.post(
    "auth/roles",
    { name: "taker", permissions: [{ resource: "fetch", actions: ["write"] }] },
    admin,
  );
  const { key } = await newKey("taker");
  const answers = await streamOf(key, { case: "result", value: { taskId: "any" } });
  expect((await answers.next()).value.event).toMatchObject({ case: "error", value: { code: "PermissionDenied" } });
});

test("a subscription tells nothing after its key has lost access", async () => {
  const post = vi.spyOn(WebhookSender.prototype, "post").mockResolvedValue({ status: 200, error: "" });
  onTestFinished(() => post.mockRestore());
  const subscribe = async (name: string, more: object = {}) => {
    const made = await newKey("worker");
    const body = { callbackUrl: `http://127.0.0.1:1/${name}`, eventTypes: ["news"], ...more };
    expect((await server.as(made.key).post("workers/subscriptions", body)).status).toBe(200);
    return made;
  };
  const change = async (name: string, more: object) => {
    const { key } = await subscribe(name);
    await server.rest.post("auth/keys", { name, role: "worker", key, ...more }, admin);
  };
  const inGroup = { deliveryMode: "group", groupId: "g" };
  await (await subscribe("revoked")).revoke();
  await (await subscribe("revoked-member", inGroup)).revoke();
  await change("expired", { expires_at: "2020-01-01T00:00:00Z" });
  await change("moved", { namespace: "acme" });
  await change("scoped", { queue_scope: "other" });
  await change("reader", { role: "readonly" });
  // Groups are told last.
  await subscribe("valid", inGroup);
  await server.rest.post("enqueue", { queue: "news" }, admin);
  await server.idle();
  expect(post.mock.calls.map(([url]) => url)).toEqual(["http://127.0.0.1:1/valid"]);
});

test("the codeQ tokens of a deleted namespace stop working, also on an open stream", async () => {
  const { rest, as, streamPorts } = await serveCodeq({
    ...testTokens,
    WORKER_STREAM_ADDR: "127.0.0.1:0",
    PRODUCER_STREAM_ADDR: "off",
  });
  await rest.post("namespaces", { name: "acme" });
  await as("producer-of-acme").add("before");
  const ready = { case: "ready" as const, value: { commands: ["later"] } };
  const next = codeOf((await streamOf("worker-of-acme", ready, `http://127.0.0.1:${streamPorts[0]}`)).next());
  await rest.delete("namespaces/acme");
  expect((await as("producer-of-acme").post("tasks", { command: "after", payload: 1 })).status).toBe(401);
  await rest.post("enqueue", { queue: "acme::later" });
  expect(await next).toBe(Code.Unauthenticated);
});
