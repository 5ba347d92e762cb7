// A condition as an operator sees it in the log, `/healthz`, the dashboard, `corvo doctor` and the metrics.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { runCli, wellMachine } from "../../packages/cli/test/support/run-cli.js";
import { serve, type TestServer } from "../../server/test/harness.js";
import { inMemory } from "../../server/test/in-memory.js";

const doctor = ({ url, clock }: TestServer) =>
  runCli(["doctor", "--server", url], { ...wellMachine, nowMs: () => clock.nowMs() });
const metrics = async ({ rest }: TestServer) => (await rest.get("metrics")).text;

test("a condition has the same sentence everywhere, and ends everywhere", async () => {
  const server = await serve({ "read-view": "false", "max-memory": "64MiB" });
  const { rest, lines } = server;
  while ((await rest.post("enqueue", { queue: "big", ...inMemory(250_000) })).status === 201);
  await server.advance(1000);
  const ofDashboard = async () => (await rest.post("live", { topics: ["overview"] })).json.server_conditions;
  const [full, noBackup, open] = await ofDashboard();
  expect([full.kind, noBackup.kind, open.kind]).toEqual(["memory_full", "no_backup", "authentication_off"]);
  const { message, remedy, runbook, since } = full;
  const { code, out } = await doctor(server);
  expect([code, out]).toEqual([1, expect.stringMatching(/^warn +backup +this server has never been backed up$/m)]);
  for (const text of [message, remedy, runbook, open.message]) {
    expect(out).toContain(text);
    expect(lines.join("\n")).toContain(text);
  }
  expect((await rest.get("/healthz")).json).toMatchObject({ status: "read_only", reason: message, remedy });
  expect(await metrics(server)).toContain('\ncorvo_condition{kind="memory_full"} 1\n');
  await server.advance(5000);
  expect((await ofDashboard())[0].since).toBe(since);

  await rest.post("queues/big/clear");
  await server.advance(5000);
  expect(lines).toContain("info a condition is no longer reported condition=memory_full subject=node-1 duration=10s");
  expect([(await doctor(server)).code, (await rest.get("/healthz")).json.status]).toEqual([0, "ok"]);
  expect(await metrics(server)).not.toContain("memory_full");
  await server.stop();
});

test.each([
  { kind: "memory full", namespace: "default" },
  { kind: "a namespace is full", namespace: "acme" },
])("if a webhook's events take the memory, the remedy for '$kind' frees it", async ({ kind, namespace }) => {
  const server = await serve({ "read-view": "false", "max-memory": "12MiB", "webhook-allow-private": "true" });
  const down = createServer((_, response) => response.writeHead(503).end()).listen(0, "127.0.0.1");
  await once(down, "listening");
  const url = `http://127.0.0.1:${(down.address() as AddressInfo).port}/`;
  if (namespace !== "default") await server.rest.post("namespaces", { name: namespace });
  const rest = server.rest.with({ "x-corvo-namespace": namespace });
  const { id } = (await rest.post("webhooks", { url, events: ["enqueued"] })).json;
  const queue = "q".repeat(240);
  const jobs = Array(1000).fill({ queue });
  for (let i = 0; i < 40 && (await rest.post("enqueue/batch", { jobs })).status === 201; i++)
    await rest.post(`queues/${queue}/clear`);
  await server.advance(11_000);
  const { out } = await doctor(server);
  expect(out).toMatch(new RegExp(`${kind}.*events that wait for webhooks.*\\n.*corvo webhook delete`));
  expect(out).not.toContain("job purge");

  await rest.call("DELETE", `webhooks/${id}`);
  await server.advance(1000);
  expect((await rest.post("enqueue/batch", { jobs })).status).toBe(201);
  await server.stop();
  down.close();
});

test("the conditions of queues are found in any shard, and only their namespace sees them", async () => {
  const server = await serve({ "read-view": "false", "raft-shards": "2" });
  await server.rest.post("namespaces", { name: "acme" });
  const acme = server.rest.with({ "x-corvo-namespace": "acme" });
  for (const queue of ["mail", "celery-temp.results.1"]) await acme.add(queue);
  const id = await acme.add("video", { max_attempts: 1 });
  await acme.take("video");
  for (const ms of [70_000, 20_000, 20_000]) await server.advance(ms);
  const { code, out } = await doctor(server);
  expect([code, ...out.match(/^fail.*/gm)!]).toEqual([
    1,
    expect.stringMatching(/queues +namespace acme: queue mail has 1 pending job, but no worker/),
    expect.stringMatching(`workers +namespace acme: jobs died in queue video.* ${id}`),
  ]);
  expect(server.lines).toContainEqual(expect.stringMatching(/^warn queue acme::mail has 1 pending job/));
  expect(await metrics(server)).toContain('\ncorvo_condition{kind="no_worker",queue="acme::mail"} 1\n');
  expect((await server.rest.post("live", { topics: ["overview"] })).json.conditions).toBeUndefined();

  await acme.take("mail");
  await acme.call("DELETE", `jobs/${id}`);
  expect((await doctor(server)).code).toBe(0);
  await server.stop();
});
