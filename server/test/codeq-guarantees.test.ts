import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { issuer } from "./codeq-issuer.js";
import { devToken, serveCodeq, testTokens } from "./codeq-server.js";
import { temporaryDirectory } from "./harness.js";
import { Receiver } from "./receiver.js";

test("a task passes from a producer of one issuer to a worker of another", async () => {
  const [people, machines] = await Promise.all([issuer("people"), issuer("machines")]);
  const server = await serveCodeq({
    IDENTITY_JWKS_URL: people.jwksUrl,
    IDENTITY_ISSUER: people.name,
    WORKER_JWKS_URL: machines.jwksUrl,
    WORKER_ISSUER: machines.name,
  });
  const ofWorker = { aud: "codeq-worker", scope: "codeq:claim codeq:result", eventTypes: ["GENERATE_MASTER"] };
  const producer = server.as(await people.sign({}));
  const worker = server.as(await machines.sign(ofWorker));
  const claim = worker.post("tasks/claim", { commands: ["GENERATE_MASTER"], waitSeconds: 30 });
  const id = await producer.add("GENERATE_MASTER");
  expect((await claim).json).toMatchObject({ id, workerId: "machines" });
  expect((await worker.post(`tasks/${id}/nack`)).json).toEqual({ error: "missing scope" });
  expect((await worker.post(`tasks/${id}/result`, { status: "COMPLETED", result: {} })).status).toBe(200);
  expect((await producer.get(`tasks/${id}/result`)).json.task.status).toBe("COMPLETED");
  for (const claims of [
    { ...ofWorker, aud: "another" },
    { ...ofWorker, eventTypes: [] },
    { ...ofWorker, scope: "" },
  ])
    expect((await server.as(await machines.sign(claims)).post("tasks/claim", {})).status).toBe(401);
  expect((await server.as(await machines.sign({})).post("tasks", { command: "x", payload: {} })).status).toBe(401);
});

test("a JWT has one rate limit, however its signature is written", async () => {
  const people = await issuer("people");
  const CODEQ_CONFIG_PATH = join(temporaryDirectory(), "codeq.yaml");
  writeFileSync(CODEQ_CONFIG_PATH, "rateLimit: { producer: { requestsPerMinute: 1, burstSize: 1 } }");
  const env = { CODEQ_CONFIG_PATH, IDENTITY_JWKS_URL: people.jwksUrl, IDENTITY_ISSUER: people.name };
  const server = await serveCodeq(env);
  const add = async (token: string) => (await server.as(token).post("tasks", { command: "x", payload: 1 })).status;
  const token = await people.sign({});
  // The last character of 256 bytes in Base64 has four bits that mean nothing.
  const rewritten = token.slice(0, -1) + String.fromCharCode(token.charCodeAt(token.length - 1) + 1);
  expect([await add(token), await add(rewritten), await add(`${token}==`)]).toEqual([202, 429, 429]);
});

test("time decides: a task for later is delivered then, and a lease that expires is a failure", async () => {
  const server = await serveCodeq(testTokens);
  const receiver = await new Receiver().start();
  const [producer, worker] = [server.as("producer"), server.as("worker")];
  const advance = (seconds: number) => server.advance(seconds * 1000);
  const days = 86_400;
  const runAt = new Date(server.clock.nowMs() + 3 * days * 1000).toISOString();
  const webhook = receiver.url;
  const id = await producer.add("later", { runAt, maxAttempts: 1, webhook });
  const claim = (waitSeconds = 0) => worker.post("tasks/claim", { commands: ["later"], leaseSeconds: 60, waitSeconds });
  await advance(3 * days - 600);
  expect((await claim()).status).toBe(204);
  await advance(1200);
  expect((await claim(20)).json.id).toBe(id);
  await advance(61);
  await receiver.until((received) => received.length === 1);
  expect(receiver.received[0].json).toMatchObject({ taskId: id, status: "FAILED", error: "LEASE_EXPIRED" });
  expect((await producer.get(`tasks/${id}`)).json).toMatchObject({ status: "FAILED", lastKnownLocation: "DLQ_SET" });
  expect((await server.rest.get("/metrics")).text).toContain('codeq_lease_expired_total{command="later"} 1');
  await receiver.stop();
});

test("load tests with one token for all roles get each task once, and none of their results is refused", async () => {
  const client = (await serveCodeq(devToken)).as("dev-token");
  const cycle = async (_: unknown, i: number): Promise<string> => {
    await client.add("shared", { priority: i % 11 });
    const id = await client.take("shared");
    expect((await client.post(`tasks/${id}/result`, { status: "COMPLETED", result: {} })).status).toBe(200);
    expect((await client.get("admin/queues/shared")).status).toBe(200);
    return id;
  };
  expect(new Set(await Promise.all(Array.from({ length: 100 }, cycle))).size).toBe(100);
});

test("with `attemptCounting: codeq`, a NACK and an expired lease count as attempts, too", async () => {
  const settings = { ...testTokens, ATTEMPT_COUNTING: "codeq", BACKOFF_POLICY: "linear" };
  const server = await serveCodeq(settings);
  const worker = server.as("worker");
  const id = await server.as("producer").add("twice");
  const claim = async () => {
    // The lease expires in the first step, and the delay before the next attempt passes in the second.
    for (let step = 0; step < 2; step++) await server.advance(3_600_000);
    return (await worker.post("tasks/claim", { commands: ["twice"] })).json;
  };
  expect(await claim()).toMatchObject({ attempts: 1, maxAttempts: 5 });
  expect(await claim()).toMatchObject({ attempts: 3 });
  expect((await worker.post(`tasks/${id}/nack`, {})).json).toEqual({ status: "requeued", delaySeconds: 3 * 5 });
  expect(await claim()).toMatchObject({ attempts: 5 });
  expect((await worker.post(`tasks/${id}/nack`, {})).json.status).toBe("dlq");
  expect((await worker.get(`tasks/${id}`)).json).toMatchObject({ attempts: 6, maxAttempts: 5, error: "MAX_ATTEMPTS" });
});
