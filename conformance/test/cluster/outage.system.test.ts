// A provider goes down and comes back, while real workers call it through limits with circuit breakers.
import { spawn } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import { connect, Worker } from "@corvo/sdk";
import { expect, onTestFinished, test } from "vitest";
import { serve } from "../../../server/test/harness.js";
import { corvoArgs } from "../../../server/test/process.js";
import { type ClusterNode, documentedWithoutSearch, freePort, leaderOf, threeVoters, until } from "./nodes.js";

test("plain jobs, steps and the jobs of an HTTP handler all complete after an outage of ten minutes", async () => {
  const server = await serve({ "read-view": "false" });
  const corvo = connect({ url: server.url });
  onTestFinished(() => corvo.close());
  const queues = ["plain", "workflow", "http"];
  const failedCalls: Record<string, number> = { plain: 0, workflow: 0, http: 0 };
  let isDown = true;
  function callProvider(queue: string): void {
    if (!isDown) return;
    failedCalls[queue]++;
    throw new Error("connection refused");
  }
  for (const queue of queues) {
    await corvo.limits.put(queue, { queues: [queue], breaker: true });
    for (let n = 0; n < 20; n++) await corvo.enqueue(queue, n);
  }

  const worker = new Worker(corvo, { shutdownSignals: false, concurrency: 4, onEvent() {} });
  worker.handle("plain", () => callProvider("plain"));
  worker.handle("workflow", async (_payload, job) => {
    await job.step("load", () => "has nothing to do with the provider");
    await job.step("call", () => callProvider("workflow"));
  });
  const running = worker.run();
  onTestFinished(async () => {
    worker.stop();
    await running;
  });
  const handler = http.createServer((_request, response) => {
    failedCalls.http += Number(isDown);
    response.writeHead(isDown ? 500 : 204).end();
  });
  const port = await freePort();
  await once(handler.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => handler.close().closeAllConnections());
  const env = { ...process.env, CORVO_SERVER: server.url, CORVO_PUSH_SECRET: `whsec_${btoa("x".repeat(24))}` };
  const flags = ["run", "-q", "http", "-c", "4", "--url", `http://127.0.0.1:${port}`];
  const pusher = spawn(process.execPath, [...corvoArgs, ...flags], { env, stdio: "ignore" });
  onTestFinished(() => void pusher.kill("SIGKILL"));

  /** The clock moves only while the workers have nothing to do, so that no lease expires. */
  async function pass(seconds: number): Promise<void> {
    const isIdle = async () => (await server.rest.get(`demand?queues=${queues}`)).json.demand === 0;
    for (let left = seconds; left > 0; left -= 5) {
      await until(isIdle);
      await server.advance(5_000);
    }
    await until(isIdle);
  }
  await pass(600);
  // These are the four that can be running, five more, and the probes.
  for (const queue of queues) expect(failedCalls[queue]).toBeLessThanOrEqual(4 + 5 + 12);
  const { conditions } = (await server.rest.post("live", { topics: ["overview"] })).json;
  expect(conditions).toContainEqual(
    expect.objectContaining({ kind: "breaker_tripped", subject: "workflow", example: "connection refused" }),
  );

  isDown = false;
  await pass(70);
  const counts: { name: string; completed: number }[] = (await server.rest.get("queues")).json;
  expect(counts.map(({ completed }) => completed)).toEqual([20, 20, 20]);
});

test("a key stays tripped and goes on probing after a failover, and after a restart of all nodes", async () => {
  const nodes = await threeVoters(undefined, documentedWithoutSearch);
  const keyOn = async ({ rest }: ClusterNode) => (await rest.get("limits/crm/keys?key=")).json.keys[0];
  async function failNextJob({ rest }: ClusterNode): Promise<void> {
    const { job_id } = await until(async () => (await rest.post("fetch", { queues: ["q"], timeout: 5 })).json);
    await rest.post(`fail/${job_id}`, { error: "refused" });
  }
  let leader = await leaderOf(nodes);
  await leader.rest.call("PUT", "limits/crm", { queues: ["q"], breaker: true });
  for (let n = 0; n < 20; n++) await leader.rest.add("q");
  for (let n = 0; n < 5; n++) await failNextJob(leader);
  const { tripped_at } = (await keyOn(leader)).breaker;

  await leader.kill();
  leader = await leaderOf(nodes.filter((node) => node !== leader));
  await failNextJob(leader);
  expect(await keyOn(leader)).toMatchObject({ state: "tripped", breaker: { tripped_at, probes: 1 } });

  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  leader = await leaderOf(nodes);
  await failNextJob(leader);
  expect(await keyOn(leader)).toMatchObject({ state: "tripped", breaker: { tripped_at, probes: 2 } });
});
