// Tests how often a receiver is called that is down, overloaded or gone, and that it gets all its events afterwards.
import { expect, onTestFinished, test } from "vitest";
import { runCli, shellWords } from "../../packages/cli/test/support/run-cli.js";
import { serve, type TestServer } from "./harness.js";
import { type Behaviour, Receiver } from "./receiver.js";
import type { Rest } from "./rest.js";

const flags = { "read-view": "false", "webhook-allow-private": "true" };

async function startServer(more: Record<string, string> = {}, dir?: string): Promise<TestServer> {
  const server = await serve({ ...flags, ...more }, dir);
  onTestFinished(server.stop);
  return server;
}

async function startReceiver(behaviour: Behaviour): Promise<Receiver> {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  receiver.behave = () => behaviour;
  return receiver;
}

/** Starts a server with the webhook `hook`, which gets an event for each new job. */
async function startBoth(behaviour: Behaviour, more: Record<string, string> = {}) {
  const [server, receiver] = [await startServer(more), await startReceiver(behaviour)];
  await server.rest.post("webhooks", { id: "hook", url: receiver.url, events: ["enqueued"], all_namespaces: true });
  return { server, receiver };
}

const enqueue = (rest: Rest, count: number, queue = "mail") =>
  rest.post("enqueue/batch", { jobs: Array(count).fill({ queue }) });

async function shown(server: TestServer) {
  await server.idle();
  return (await server.rest.get("webhooks")).json[0];
}

async function letPass(server: TestServer, seconds: number, stepSeconds = 1): Promise<void> {
  await server.idle();
  for (let passed = 0; passed < seconds; passed += stepSeconds) await server.advance(stepSeconds * 1000);
}

const conditionsOf = async ({ rest }: TestServer) =>
  (await rest.post("live", { topics: ["overview"] })).json.conditions;

async function corvo(server: TestServer, command: string): Promise<string> {
  const { out, err } = await runCli(shellWords(`${command} --server ${server.url}`));
  return out + err;
}

test("a receiver that is down gets a call a minute, and all its events when it is back", async () => {
  const { server, receiver } = await startBoth(503);
  await enqueue(server.rest, 100);
  await letPass(server, 1800, 60);
  expect(receiver.received.length).toBeLessThanOrEqual(15 + 30);
  expect(await shown(server)).toMatchObject({ pending: 100, dead: 0, backoff_until: expect.any(String) });
  expect(await corvo(server, "webhook list")).toContain("backing off");
  expect(await conditionsOf(server)).toContainEqual(
    expect.objectContaining({ message: "webhook hook is backing off, and 100 events are waiting" }),
  );

  receiver.behave = () => 200;
  await letPass(server, 60, 60);
  const recovered = await shown(server);
  expect(recovered).toMatchObject({ pending: 0, delivered: 100 });
  expect(recovered).not.toHaveProperty("backoff_until");
});

test("Retry-After pauses the whole webhook, also across a restart", async () => {
  const { server, receiver } = await startBoth({ status: 429, retryAfter: "600" });
  await enqueue(server.rest, 1);
  await server.idle();
  await enqueue(server.rest, 20);
  const untilMs = Date.parse((await shown(server)).backoff_until);
  expect(untilMs - server.clock.nowMs()).toBe(600_000);
  await server.stop();

  receiver.behave = () => 200;
  const restarted = await startServer({}, server.dir);
  await restarted.advance(untilMs - restarted.clock.nowMs() - 1);
  expect(receiver.received).toHaveLength(1);
  await restarted.advance(1);
  expect(await shown(restarted)).toMatchObject({ pending: 0, delivered: 21 });
});

test("a test event is sent during a backoff, and its success ends the backoff", async () => {
  const { server, receiver } = await startBoth({ status: 503, retryAfter: "3600" });
  await enqueue(server.rest, 20);
  await letPass(server, 1);
  receiver.behave = () => 200;
  await server.rest.post("webhooks/hook/test");
  expect(await shown(server)).toMatchObject({ pending: 0, delivered: 21 });
});

test("redelivering the dead letters ends a backoff", async () => {
  const { server, receiver } = await startBoth({ status: 503, retryAfter: "3600" });
  await server.rest.post("webhooks", { id: "hook", url: receiver.url, retry_limit: 1 });
  await enqueue(server.rest, 20);
  await server.idle();
  receiver.behave = () => 200;
  await server.rest.post("webhooks/hook/redeliver");
  const resumed = await shown(server);
  expect(resumed).toMatchObject({ pending: 0, dead: 0, delivered: 20 });
  expect(resumed).not.toHaveProperty("backoff_until");
});

test.each(["1", "2"])("status 410 disables a webhook, whose events wait (%s shards)", async (shards) => {
  const { server, receiver } = await startBoth(410, { "raft-shards": shards });
  const tenant = server.rest.with({ "X-Corvo-Namespace": "acme" });
  await enqueue(tenant, 20);
  await letPass(server, 600, 60);
  await enqueue(tenant, 5);
  expect(await shown(server)).toMatchObject({ enabled: false, gone: true, pending: 25, dead: 0 });
  expect(receiver.received.length).toBeLessThanOrEqual(8);
  expect(await conditionsOf(server)).toContainEqual(
    expect.objectContaining({ remedy: expect.stringContaining("corvo webhook enable hook") }),
  );

  receiver.behave = () => 200;
  expect(await corvo(server, "webhook enable hook")).toContain("Webhook hook enabled");
  expect(await shown(server)).toMatchObject({ enabled: true, pending: 0, delivered: 25 });
  await corvo(server, "webhook disable hook");
  await enqueue(tenant, 1);
  expect(await shown(server)).toMatchObject({ enabled: false, pending: 0, delivered: 25 });
});

test("a run of events that the receiver rejects does not hold up the later ones for long", async () => {
  const { server, receiver } = await startBoth(200);
  receiver.behave = ({ json }) => (json.event.queue === "bad" ? 400 : 200);
  await enqueue(server.rest, 10, "bad");
  await letPass(server, 300, 10);
  await enqueue(server.rest, 1);
  await letPass(server, 60, 60);
  expect(await shown(server)).toMatchObject({ delivered: 1 });
});

test("a callback outlasts a deploy of its receiver", async () => {
  const [server, receiver] = [await startServer(), await startReceiver(502)];
  await server.rest.post(`jobs/${await server.rest.add("mail", { callback_url: receiver.url })}/cancel`);
  await letPass(server, 10);
  receiver.behave = () => 200;
  await letPass(server, 10, 10);
  expect(await shown(server)).toMatchObject({ id: "corvo-callbacks", delivered: 1, dead: 0 });
});

test("codeQ's callbacks keep their own delays, however many of them fail", async () => {
  const [server, receiver] = [await startServer(), await startReceiver({ status: 503, retryAfter: "600" })];
  for (let i = 0; i < 20; i++) {
    await server.rest.post("/v1/codeq/tasks", { command: "mail", payload: i, webhook: receiver.url });
    await server.rest.post(`ack/${(await server.rest.take("mail")).job_id}`, {});
  }
  await server.idle();
  for (const [attempts, waitMs] of [2000, 4000, 8000, 16_000].entries()) {
    await server.advance(waitMs - 1);
    expect(receiver.received).toHaveLength(20 * (attempts + 1));
    await server.advance(1);
  }
  expect(await shown(server)).toMatchObject({ pending: 0, dead: 20 });
});
