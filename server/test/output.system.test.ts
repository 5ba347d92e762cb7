// Reading and following a job's output, as server-sent events and with ReadOutput.
import { once } from "node:events";
import { createClient } from "@connectrpc/connect";
import { OutputKind, OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { EventSource } from "eventsource";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { until } from "../../conformance/test/cluster/nodes.js";
import { freePort } from "../../packages/bench/src/free-port.js";
import { admin, password } from "./auth-server.js";
import { targetOf } from "./call-any.js";
import { serve, type TestServer } from "./harness.js";
import { member } from "./members.js";
import { entriesIn, follow, lineOf, runningJob } from "./output-client.js";
import { Rest } from "./rest.js";
import { runningClock } from "./running-clock.js";
import { shardsOf, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve(withoutSearch);
  ({ rest } = server);
});

test("a stream has the stored entries, then new ones, and can be resumed until its end", async () => {
  const job = await runningJob(rest);
  await job.write(["a"]);
  const lines = await follow(server.url, job.path);
  await job.write(["b"]);
  await rest.post("heartbeat", { jobs: { [job.id]: { progress: { percent: 50 }, stream_delta: "c" } } });
  await job.complete();
  expect(await lines()).toEqual(["1 a", "2 b", "3 progress", "4 c", "5 completed"]);
  expect((await rest.get(`${job.path}?after=1`, { "last-event-id": "3" })).text.match(/^id: .*/gm)).toEqual([
    "id: 4",
    "id: 5",
  ]);
  expect((await rest.get(`${job.path}?after=5`)).status).toBe(204);

  expect((await rest.post(`jobs/${job.id}/retry`)).json).toHaveProperty("status");
  const retried = await follow(server.url, `${job.path}?after=4`);
  expect((await rest.post(`jobs/${job.id}/cancel`)).json).toHaveProperty("status");
  expect(await retried()).toEqual(["5 completed", "6 cancelled"]);
});

test("line breaks in an entry cannot forge an event", async () => {
  const job = await runningJob(rest);
  const entries = [{ kind: OutputKind.LOG, step: "s", text: "é\r\n\ndata: {}", dataJson: '{\r\n\n"n": null}' }];
  await createClient(OutputService, targetOf(server).rpc.get("grpc")!).appendOutput({
    chunks: [{ jobId: job.id, fence: BigInt(job.fence), entries }],
  });
  expect(entriesIn((await rest.get(`${job.path}?follow=false`)).text)).toEqual([
    {
      seq: 1,
      kind: "log",
      at: expect.any(String),
      attempt: 1,
      step: "s",
      level: "info",
      text: entries[0].text,
      data: { n: null },
    },
  ]);
});

test.each([
  ["POST", "jobs/ID/cancel", "cancelled"],
  ["DELETE", "jobs/ID", "deleted"],
  ["POST", "queues/silent/clear", "deleted"],
  ["DELETE", "queues/silent", "deleted"],
])("a job without output can be followed until %s %s", async (method, path, state) => {
  const id = await rest.add("silent");
  const lines = await follow(server.url, `jobs/${id}/output`);
  await rest.call(method, path.replace("ID", id));
  expect(await lines()).toEqual([`1 ${state}`]);
});

test("a follower gets the end of a job that is not retained", async () => {
  const job = await runningJob(rest);
  expect((await rest.post(`queues/${job.queue}/retention`, { completed_ms: 0 })).status).toBe(200);
  const lines = await follow(server.url, job.path);
  await job.write(["a"]);
  await job.complete();
  await server.advance(2000);
  expect(await lines()).toEqual(["1 a", "2 completed"]);
  expect((await rest.get(job.path)).status).toBe(404);
});

test("dropped entries are reported as a gap", async () => {
  const job = await runningJob(rest);
  for (let i = 0; i < 3; i++) await job.write(Array(10).fill("x".repeat(50_000)));
  await job.complete();
  const entries = entriesIn((await rest.get(`${job.path}?after=2`)).text);
  expect(entries.map(({ kind }) => kind)).toEqual(["gap", ...Array(20).fill("text"), "end"]);
  expect(entries.map(({ seq }) => seq)).toEqual(entries.map((_, i) => 10 + i));
});

test.each(["connect json", "grpc"] as const)(
  "ReadOutput follows a job over %s, and keeps the connection alive",
  async (protocol) => {
    const { readOutput } = createClient(OutputService, targetOf(server).rpc.get(protocol)!);
    const job = await runningJob(rest);
    const actions = [() => server.advance(15_000), () => job.write(["a"]), () => job.complete()];
    const batches: string[][] = [];
    for await (const { entries } of readOutput({ jobId: job.id, follow: true })) {
      batches.push(entries.map(({ text, state }) => text + state));
      await actions.shift()?.();
    }
    expect(batches).toEqual([[], [], ["a"], ["completed"]]);
  },
);

test("a node without a leader makes an EventSource reconnect, and gives other clients an error", async () => {
  const node = await member();
  node.cluster.isConfirmed = false;
  const lines = await follow(node.clientUrl, "jobs/job_unknown/output");
  expect(await lines()).toEqual([]);
  expect((await new Rest(node.port).get("jobs/job_unknown/output")).status).toBe(503);
});

test("an EventSource gets each entry once while the leader of three nodes goes away", async () => {
  const clock = runningClock(4);
  const nodes: TestServer[] = [];
  for (const name of ["0", "1", "2"]) {
    const flags = {
      ...withoutSearch,
      "admin-password": password,
      "raft-shards": "2",
      "node-id": name,
      bind: `127.0.0.1:${await freePort()}`,
      "raft-bind": `127.0.0.1:${await freePort(2)}`,
      ...(nodes.length > 0 && { join: nodes[0].url }),
    };
    nodes.push(await serve(flags, undefined, { clock }));
  }
  const hasLeaders = async () =>
    new Set((await shardsOf(nodes[0])).map(({ leader_id }) => leader_id).filter(Boolean)).size === 2;
  await until(hasLeaders);
  await nodes[0].rest.post("namespaces", { name: "acme", shard: 1 }, admin);
  const [leader] = nodes.splice(Number((await shardsOf(nodes[0]))[1].leader_id), 1);
  const job = await runningJob(within(nodes[0], "acme"));
  const token = await job.token({ signals: ["stop"] });
  const path = `${job.path}?token=${token}`;
  for (const node of nodes)
    expect((await node.rest.post(`signals?token=${token}`, { job_id: job.id, name: "stop" })).status).toBe(200);

  // Like a load balancer, this sends each connection to the next node.
  let connections = 0;
  const source = new EventSource(leader.url, {
    fetch: (_, init) => fetch(`${(connections++ === 0 ? leader : nodes[connections % 2]).url}/api/v1/${path}`, init),
  });
  onTestFinished(() => source.close());
  const lines: string[] = [];
  source.addEventListener("message", ({ data }) => lines.push(lineOf(JSON.parse(data))));
  const lastStatus = new Promise((resolve) =>
    source.addEventListener("error", ({ code }) => source.readyState === source.CLOSED && resolve(code)),
  );
  const atFollower = await follow(nodes[1].url, path);
  await Promise.all([once(source, "message"), job.write(["a"])]);
  await leader.stop();
  await job.write(["b", "c"]);
  await job.complete();

  expect(await lastStatus).toBe(204);
  expect(lines).toEqual(["1 a", "2 b", "3 c", "4 completed"]);
  expect(await atFollower()).toEqual(lines);
}, 120_000);
