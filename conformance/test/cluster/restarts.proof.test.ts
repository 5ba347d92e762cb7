// Scenarios that each need a new cluster and many starts. An ordinary run makes the same kinds of check more cheaply, in
// faults.system.test.ts, cluster.system.test.ts and the simulator.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { type ClusterNode, freePort, leaderOf, settled, threeVoters, until, voting } from "./nodes.js";

beforeEach(cleanUpFromHere);

/**
 * Adds jobs, each at another node, until `stop` is called, which resolves with the IDs of those that were acknowledged.
 */
function adding(nodes: readonly ClusterNode[]) {
  const ids: string[] = [];
  let stopped = false;
  const done = (async () => {
    for (let i = 0; !stopped; i++) {
      const answer = await nodes[i % nodes.length].rest.post("enqueue", { queue: "q" }).catch(() => undefined);
      if (answer?.status === 201) ids.push(answer.json.job_id);
    }
  })();
  return {
    ids,
    stop: async () => {
      stopped = true;
      await done;
      return ids;
    },
  };
}

test("the documented commands form a cluster; each node is killed and started again, and nothing acknowledged is lost", async () => {
  const nodes = await threeVoters();
  const load = adding(nodes);
  for (const node of nodes) {
    await node.kill();
    const before = load.ids.length;
    await until(async () => load.ids.length > before + 20);
    await node.start();
    const rest = nodes.filter((one) => one !== node);
    const reached = Number((await (await leaderOf(rest)).status())?.applied_index);
    await until(async () => Number((await node.status())?.applied_index) >= reached);
  }
  const ids = await load.stop();
  await settled(nodes);
  for (const [i, id] of ids.entries())
    expect((await nodes[i % nodes.length].rest.get(`jobs/${id}`)).status, id).toBe(200);
});

test("nodes that all start again with other ports for each other find each other by --join", async () => {
  const nodes = await threeVoters();
  const id = await nodes[0].rest.add("kept");
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) node.command = node.command.replace(/--raft-bind :\d+/, `--raft-bind :${await freePort()}`);
  await Promise.all(nodes.map((node) => node.start()));
  await voting(nodes);
  expect((await nodes[2].rest.get(`jobs/${id}`)).status).toBe(200);
});

test("nodes get a copy of what the log does not contain any more, also one that has lost its data", async () => {
  const waiting: string[] = [];
  const nodes = await threeVoters(async ({ rest }) => {
    // An entry each: the first node alone forgets them after a thousand.
    for (let i = 0; i < 1200; i++) waiting.push(await rest.add("waits"));
    await rest.add("done");
    const { job_id } = await rest.take("done");
    expect((await rest.post(`ack/${job_id}`, {})).status).toBe(200);
  });
  const [, second, third] = nodes;
  await settled(nodes);
  for (const { process } of [second, third]) await process.line(/installed a snapshot from the leader/);

  await second.kill();
  rmSync(join(second.folder, "data/node-2"), { recursive: true });
  // Copied snapshot files do no harm.
  cpSync(join(second.folder, "data/node-3/snapshots"), join(second.folder, "data/node-2/snapshots"), {
    recursive: true,
  });
  await second.start();
  await voting(nodes);
  await settled(nodes);

  // The leader stops: another one leads, with all jobs.
  const leader = await leaderOf(nodes);
  expect(await leader.process.signal("SIGTERM")).toBe(0);
  expect(leader.process.lines.join("\n")).toContain("transferred leadership to another node");
  const { rest } = await leaderOf(nodes.filter((node) => node !== leader));
  expect((await rest.get("queues")).json).toEqual([
    expect.objectContaining({ name: "done", completed: 1 }),
    expect.objectContaining({ name: "waits", pending: waiting.length }),
  ]);
});
