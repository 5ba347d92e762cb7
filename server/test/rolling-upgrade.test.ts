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
const later: Levels = { max: 2, neededBy: ({ verb }) => (verb === Verb.PAUSE_QUEUE ? 2 : 1), waitMs: 0 };
/** One in each shard. */
const queues = ["a", "b"];
/** Between two jobs of a queue, because all nodes share this thread. */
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
function load(servers: readonly TestServer[]) {
  const client = connect({ url: servers.map(({ url }) => url) });
  const events = new Events();
  const worker = new Worker(client, { signals: false, onEvent: (event) => events.onEvent(event as never) });
  for (const queue of queues) worker.handle(queue, () => ({}));
  const ids: string[] = [];
  let isOver = false;
  const adding = Promise.allSettled(
    queues.map(async (queue) => {
      for (; !isOver; await sleep(clock, paceMs)) ids.push((await client.enqueue(queue, {})).id);
    }),
  );
  const working = worker.run();
  cleanUps.push(async () => {
    isOver = true;
    worker.stop();
    await Promise.all([adding, working]);
    client.close();
  });
  return {
    goesOn: () => events.until("acked", events.of("acked").length + 10),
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
    await clients.goesOn();
    await servers[at].stop();
    servers[at] = await starts[at](later);
  };
  /** The leader decides, and only n1 is sure to have the later program. */
  const pausing = async (): Promise<number[]> => {
    const [{ rest }] = servers;
    await rest.post("cluster/transfer", { node_id: "n1" });
    return Promise.all(queues.map(async (name) => (await rest.post(`queues/idle-${name}/pause`)).status));
  };
  await allSay("1: 1 1 1");
  const clients = load(servers);

  await upgrade(1);
  await allSay("1: 1 2 1");
  await upgrade(0);
  await allSay("1: 2 2 1");
  await expect.poll(pausing).toEqual([501, 501]);
  await upgrade(2);
  await allSay("2: 2 2 2");
  await clients.goesOn();
  await clients.end();

  await expect.poll(pausing).toEqual([200, 200]);
  await expect((await node("n4", servers[0]))(former)).rejects.toThrow("the program of node n4 is too old");
});
