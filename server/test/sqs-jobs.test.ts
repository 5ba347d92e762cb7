// The messages of SQS clients are ordinary jobs, and those clients can consume the jobs of Corvo's own API.
import type { SQS } from "@aws-sdk/client-sqs";
import { connect, Worker } from "@corvo/sdk";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { awsClient, outcomeOf } from "./aws-client.js";
import { serve, type TestServer } from "./harness.js";
import { jobIdOf, TestQueue } from "./sqs-queue.js";

let server: TestServer;
let sqs: SQS;
beforeAll(async () => {
  server = await serve();
  sqs = awsClient(server.url);
});

test("search and Corvo's workers read a body as a payload, and an SQS client reads a payload as a body", async () => {
  const queue = await TestQueue.create(sqs);
  const id = jobIdOf(await queue.send(' { "order" : 7 } '));
  await queue.send("<order/>");
  await server.idle();
  const found = await server.rest.post("jobs/search", { queue: queue.name, payload_jq: ".order == 7" });
  expect(found.json.jobs).toMatchObject([{ id }]);
  for (const payload of [{ order: 7 }, "<order/>"])
    expect((await server.rest.take(queue.name)).payload).toEqual(payload);
  for (const payload of [{ a: [1] }, "text"]) await server.rest.add(queue.name, { payload });
  expect(await queue.bodies()).toEqual(['{"a":[1]}', '"text"']);
});

test("no producer can store a message that would break a receive", async () => {
  const enqueue = (hex: string) => server.rpc.worker.enqueue({ queue: "bad", sqsMessage: Buffer.from(hex, "hex") });
  await expect(enqueue("12020a09")).rejects.toThrow("invalid_argument");
  await expect(enqueue("1200".repeat(11))).rejects.toThrow("11 entries");
  await expect(enqueue("0801".repeat(600_000))).rejects.toThrow("1200000 bytes");
});

test("a message backs off when one of Corvo's workers fails it", async () => {
  const queue = await TestQueue.create(sqs);
  const id = jobIdOf(await queue.send());
  await server.rest.take(queue.name);
  const { json } = await server.rest.post(`fail/${id}`, { error: "down" });
  expect(Date.parse(json.next_attempt_at) - server.clock.nowMs()).toBe(5000);
});

test("an erased message leaves nothing readable behind", async () => {
  const source = await serve();
  const queue = await TestQueue.create(awsClient(source.url), {
    FifoQueue: "true",
    DeduplicationScope: "messageGroup",
  });
  const MessageAttributes = { customer: { DataType: "String", StringValue: "private" } };
  const message = { MessageGroupId: "private", MessageDeduplicationId: "private", MessageAttributes };
  await source.rest.delete(`jobs/${jobIdOf(await queue.send("private", message))}`);
  await source.advance(1000);
  const { text } = await source.rest.get("admin/backup?format=archive");
  expect([text.includes(queue.name), text.includes("private")]).toEqual([true, false]);
});

test("an expired visibility timeout blames no worker, and isolates no job", async () => {
  const queue = await TestQueue.create(sqs);
  const id = jobIdOf(await queue.send());
  await queue.send();
  for (let i = 0; i < 4; i++) {
    expect(await queue.receive()).toHaveLength(2);
    await server.advance(29_000);
    expect((await server.rest.get(`jobs/${id}/explain`)).text).toContain("Its lease expires at");
    await server.advance(1001);
  }
  expect((await server.rest.job(id)).errors[0]).toMatchObject({
    kind: "not_deleted",
    error: expect.stringMatching(/^not deleted in time/),
  });
  expect((await server.rest.get("workers")).text).toContain(`"sqs:${queue.name}"`);
  const metrics = (await server.rest.get("metrics")).text;
  expect(metrics).toContain(`corvo_queue_failed_total{queue="${queue.name}"} 8\n`);
  expect(metrics).toContain(`corvo_queue_lease_expiries_total{queue="${queue.name}"} 0\n`);
  expect(metrics).not.toContain(`kind="leases_expiring",queue="${queue.name}"`);
});

test("a queue's pause and limits apply", async () => {
  const queue = await TestQueue.create(sqs);
  await server.rest.post(`queues/${queue.name}/depth`, { max: 2 });
  await server.rest.post(`queues/${queue.name}/concurrency`, { max: 1 });
  await server.rest.post(`queues/${queue.name}/pause`);
  for (const outcome of ["ok", "ok", "403 RequestThrottled"]) expect(await outcomeOf(queue.send())).toBe(outcome);
  expect(await queue.receive()).toEqual([]);
  await server.rest.post(`queues/${queue.name}/resume`);
  const [first, ...others] = await queue.receive();
  expect(others).toEqual([]);
  // The delete cannot complete a cancelled job, but it frees the job's place.
  await server.rest.post(`jobs/${jobIdOf(first)}/cancel`);
  expect(await queue.receive()).toEqual([]);
  await queue.delete(first);
  expect(await queue.receive()).toHaveLength(1);
  expect((await server.rest.job(jobIdOf(first))).state).toBe("cancelled");
});

test.each(["archive", "json"])("a backup in the format %s keeps messages whole", async (format) => {
  const source = await serve();
  const queue = await TestQueue.create(awsClient(source.url), { FifoQueue: "true", VisibilityTimeout: "5" });
  const MessageAttributes = { type: { DataType: "String", StringValue: "Order".repeat(5000) } };
  // An export has the payload as a JSON value, which cannot have whitespace around it.
  const bodies = ['{ "a" :1.0}', "<é>\n", format === "json" ? '{\n"b": 2}' : ' {\n"b": 2}\n'];
  for (const [i, body] of bodies.entries()) {
    await queue.send(body, { MessageGroupId: `${i}`, MessageDeduplicationId: "same", MessageAttributes });
    await source.advance(300_000);
  }
  const backup = await (await fetch(`${source.url}/api/v1/admin/backup?format=${format}`)).arrayBuffer();
  const target = await serve();
  expect(await target.rest.post("admin/restore", Buffer.from(backup))).toMatchObject({ status: 200 });
  const restored = new TestQueue(awsClient(target.url), queue.name);
  await expect.poll(() => outcomeOf(restored.attributes()), { timeout: 20_000 }).toBe("ok");
  const messages = await restored.receive({ MessageAttributeNames: ["All"] });
  expect(messages).toMatchObject(bodies.map((Body) => ({ Body, MessageAttributes })));
  await target.advance(30_001);
  await target.advance(5);
  expect(await restored.receive()).toHaveLength(bodies.length);
  if (format === "archive") expect((await restored.attributes()).VisibilityTimeout).toBe("5");
});

test("a workflow calls an SQS consumer, and learns of its failure instead of losing the child as a dead letter", async () => {
  const dead = await TestQueue.create(sqs);
  const queue = await TestQueue.create(sqs, { RedrivePolicy: dead.asTarget(1) });
  const client = connect({ url: server.url });
  const worker = new Worker(client, { shutdownSignals: false, onEvent() {} });
  worker.handle("checkout", async (_payload, job) => {
    await job.call("in-time", queue.name, { order: 1 });
    await job.call("late", queue.name, { order: 2 });
    return await job.call("never", queue.name, { order: 3 }).catch((error: Error) => error.message);
  });
  const running = worker.run();
  onTestFinished(async () => {
    worker.stop();
    await running;
    client.close();
  });
  const id = await server.rest.add("checkout");
  const next = async () => (await queue.receive({ WaitTimeSeconds: 20, VisibilityTimeout: 1 }))[0];
  await queue.delete(await next());
  const late = await next();
  expect(late.Body).toBe('{"order":2}');
  await server.advance(1001);
  await queue.delete(late);
  for (let attempt = 1; attempt <= 3; attempt++) await queue.hide(await next(), 0);
  await expect
    .poll(async () => (await server.rest.job(id)).result, { timeout: 20_000 })
    .toContain("not deleted in time");
});
