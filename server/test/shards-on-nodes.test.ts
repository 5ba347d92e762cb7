import { beforeAll, expect, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { serve, type TestServer } from "./harness.js";
import { type OneAndFour, oneAndFour } from "./one-and-four.js";
import { linkRows } from "./shard-link-rows.js";
import { moreRows } from "./shard-more-rows.js";
import { everyRow, hour, queues } from "./shard-rows.js";

const flags = { "idle-fetch-sleep": "20ms", "stream-max-fps": "0", "webhook-allow-private": "true" };

async function node(name: string, join?: TestServer): Promise<TestServer> {
  const bind = `127.0.0.1:${await freePort(4)}`;
  const own = { "raft-shards": "4", "node-id": name, "raft-bind": bind, ...(join && { join: join.url }) };
  return serve({ ...flags, ...own });
}

/** How many shards each of these nodes leads. */
async function led(nodes: readonly TestServer[]): Promise<number[]> {
  const groups = await Promise.all(nodes.map(async ({ rest }) => (await rest.get("cluster/status")).json.groups));
  return groups.map((all) => all.filter(({ state }: { state: string }) => state === "Leader").length);
}

let nodes: TestServer[];
let pair: OneAndFour;
const early: string[] = [];
beforeAll(async () => {
  const first = await node("a");
  for (const queue of queues) early.push(await first.rest.add(`early-${queue}`));
  nodes = [first, await node("b", first), await node("c", first)];
  pair = await oneAndFour(flags, async () => nodes[0]);
}, 180_000);

test("the nodes share the leadership, and each answers for all shards", { timeout: 120_000 }, async () => {
  // Nothing moves after this. The first shard stays with its leader.
  const leaders = async (): Promise<string[]> =>
    (await nodes[0].rest.get("cluster/status")).json.groups.map(({ leader_id }: { leader_id: string }) => leader_id);
  await expect.poll(leaders, { timeout: 90_000 }).toEqual([expect.stringMatching(/^[abc]$/), "b", "c", "a"]);
  for (const [node, shard] of [3, 1, 2].entries()) {
    const { text } = await nodes[node].rest.get("metrics");
    for (const one of [1, 2, 3])
      expect(text).toContain(`corvo_shard_is_leader{shard="${one}"} ${Number(one === shard)}`);
  }
  for (const [n, id] of early.entries()) expect((await nodes[n % 3].rest.job(id)).queue).toBe(`early-${queues[n]}`);
  for (const { rest } of nodes)
    for (const queue of queues.map((name) => `any-${name}`)) {
      const id = await rest.add(queue);
      expect((await rest.take(queue, hour)).job_id).toBe(id);
      expect((await rest.post(`ack/${id}`)).status).toBe(200);
      expect((await rest.job(id)).state).toBe("completed");
    }
});

everyRow(() => pair);
moreRows(() => pair);
linkRows(() => pair);

test("two nodes go on with all shards when the third has stopped", async () => {
  const ids = await Promise.all(queues.map((queue) => nodes[0].rest.add(`kept-${queue}`, { idempotency_key: queue })));
  await nodes[0].stop();
  const left = nodes.slice(1);
  await expect.poll(async () => (await led(left)).reduce((a, b) => a + b)).toBe(4);
  for (const [n, queue] of queues.entries())
    expect((await left[n % 2].rest.take(`kept-${queue}`, hour)).job_id).toBe(ids[n]);
  for (const [n, idempotency_key] of queues.entries())
    expect((await left[n % 2].rest.post("enqueue", { queue: "again", idempotency_key })).json.job_id).toBe(ids[n]);
  const removed = await left[0].rest.call("DELETE", "cluster/nodes/a");
  expect(removed.status).toBe(200);
  const names = async () => (await left[0].rest.get("cluster/status")).json.nodes.map(({ id }: { id: string }) => id);
  await expect.poll(names).toEqual(["b", "c"]);
  for (const queue of queues) expect(await left[1].rest.add(`after-${queue}`)).toMatch(/^job_/);
});
