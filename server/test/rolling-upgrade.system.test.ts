import { sleep, Verb } from "@corvo/protocol";
import type { Levels } from "@corvo/replica";
import { connect, Worker } from "@corvo/sdk";
import { expect, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { Events } from "../../sdks/typescript/src/testing/events.js";
import { cleanUps } from "./clean-up.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { runningClock } from "./running-clock.js";

/** Two programs. In the later one, pausing a queue stands for a verb that is new. */
const former: Levels = { max: 1, neededBy: () => 1, waitMs: 0 };
const later: Levels = { max: 2, neededBy: ({ verb }) => (verb === Verb.PAUSE_QUEUE ? 2 : 1), waitMs: 600_000 };
/** One in each shard. */
const namespaces = ["default", "acme"];
/** Between two jobs of a namespace, because all nodes share this thread. */
const paceMs = 100;
const clock = runningClock(2);

/** A node that has the same ports and data at each start. */
async function node(name: string, join?: TestServer): Promise<(levels: Levels) => Promise<TestServer>> {
  const ports = { bind: `127.0.0.1:${await freePort()}`, "raft-bind": `127.0.0.1:${await freePort(2)}` };
  const flags = {
    ...ports,
    "raft-shards": "2",
    "read-view": "false",
    "node-id": name,
    ...(join && { join: join.url }),
  };
  const dir = temporaryDirectory();
  return (levels) => serve(flags, dir, { levels, clock });
}

/** The level of the cluster, and that of each voter that answers. */
async function levelsAt({ rest }: TestServer): Promise<string> {
  const { engine_level, nodes = [] } = (await rest.get("cluster/status")).json;
  const whole = nodes.filter(({ voter, reachable }: Record<string, boolean>) => voter && reachable);
  return `${engine_level}: ${whole.map(({ engine_level_max }: Record<string, number>) => engine_level_max).join(" ")}`;
}

/** Adds and works off jobs until `end` is called, which rejects if any call has failed. */
function load(servers: readonly TestServer[], namespace: string) {
  const client = connect({ url: servers.map(({ url }) => url), namespace });
  const events = new Events();
  const worker = new Worker(client, { shutdownSignals: false, onEvent: (event) => events.onEvent(event as never) });
  worker.handle("work", () => ({}));
  const ids: string[] = [];
  let isOver = false;
  const add = async (): Promise<void> => {
    for (; !isOver; await sleep(clock, paceMs)) ids.push((await client.enqueue("work", {})).id);
  };
  const adding = Promise.allSettled([add()]);
  const working = worker.run();
  cleanUps.push(async () => {
    isOver = true;
    worker.stop();
    await Promise.all([adding, working]);
    client.close();
  });
  return {
    goesOn: () => events.until("acked", events.of("acked").length + 5),
    async end(): Promise<void> {
      isOver = true;
      expect((await adding).filter(({ status }) => status === "rejected")).toEqual([]);
      await events.until("acked", ids.length);
      const acked = events.of("acked").map(({ job }) => job.id);
      expect(acked.sort()).toEqual(ids.sort());
      expect(events.of("ack_refused")).toEqual([]);
      worker.stop();
      await working;
    },
  };
}

test("three nodes get a later program one after the other, and no call of the SDK fails", async () => {
  const starts = [await node("n1")];
  const servers = [await starts[0](former)];
  for (const name of ["n2", "n3"]) {
    starts.push(await node(name, servers[0]));
    servers.push(await starts[servers.length](former));
  }
  const allSay = async (levels: string): Promise<void> => {
    for (const server of servers) await expect.poll(() => levelsAt(server)).toBe(levels);
  };
  const upgrade = async (at: number): Promise<void> => {
    await Promise.all(loads.map((one) => one.goesOn()));
    await servers[at].stop();
    servers[at] = await starts[at](later);
  };
  const pausing = async (namespace: string): Promise<number> =>
    (await servers[0].rest.post("queues/idle/pause", {}, { "x-corvo-namespace": namespace })).status;
  await allSay("1: 1 1 1");
  await servers[0].rest.post("namespaces", { name: "acme", shard: 1 });
  const loads = namespaces.map((namespace) => load(servers, namespace));

  await upgrade(1);
  await allSay("1: 1 2 1");
  await upgrade(0);
  await allSay("1: 2 2 1");
  // n1 rejects the new command as the leader, and also as the follower of a leader that runs the former program.
  for (const node_id of ["n1", "n3"]) {
    await expect.poll(async () => (await servers[0].rest.post("cluster/transfer", { node_id })).status).toBe(200);
    for (const namespace of namespaces) expect(await pausing(namespace)).toBe(501);
  }
  await upgrade(2);
  const logOf = ({ lines }: TestServer): string => lines.join("\n");
  const countdown = /^info all nodes support a higher .* engine_level=2 rises_at=\d{4}-/m;
  await expect.poll(() => servers.map(logOf).join("\n")).toMatch(countdown);
  Object.assign(later, { waitMs: 0 }); // This skips the ten minutes.
  await allSay("2: 2 2 2");
  for (const server of servers) await expect.poll(() => logOf(server)).toMatch(/^info the engine level has risen/m);
  await Promise.all(loads.map((one) => one.goesOn()));
  await Promise.all(loads.map((one) => one.end()));

  for (const namespace of namespaces) await expect.poll(() => pausing(namespace)).toBe(200);
  await expect((await node("n4", servers[0]))(former)).rejects.toThrow("Node n4 runs a Corvo version that is too old");
});
