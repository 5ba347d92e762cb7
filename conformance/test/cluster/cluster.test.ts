import { cpSync, rmSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { corvo } from "../kill/aimed.js";
import {
  type ClusterNode,
  documented,
  freePort,
  leaderOf,
  nodesOf,
  settled,
  threeVoters,
  until,
  voting,
} from "./nodes.js";

beforeEach(cleanUpFromHere);

vi.setConfig({ testTimeout: 120_000 });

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

test("a member that starts again with another port for the others tells them", async () => {
  const nodes = await threeVoters();
  const leader = await leaderOf(nodes);
  const moved = nodes.find((node) => node !== leader) as ClusterNode;
  await moved.kill();
  const port = await freePort();
  moved.command = moved.command.replace(/--raft-bind :\d+/, `--raft-bind :${port}`);
  await moved.start();
  await until(async () => (await leader.status())?.nodes.some(({ address }) => address.endsWith(`:${port}`)));
  await voting(nodes);
  expect((await moved.rest.post("enqueue", { queue: "q" })).status).toBe(201);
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
  for (const { process } of [second, third]) await process.line(/took a copy of the leader's state/);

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
  expect(leader.process.lines.join("\n")).toContain("handed leadership over");
  const { rest } = await leaderOf(nodes.filter((node) => node !== leader));
  expect((await rest.get("queues")).json).toEqual([
    expect.objectContaining({ name: "done", completed: 1 }),
    expect.objectContaining({ name: "waits", pending: waiting.length }),
  ]);
});

test("one node that is left becomes a new cluster with all jobs, and others join it", async () => {
  const nodes = await threeVoters();
  const [, second, third] = nodes;
  const ids = await Promise.all(Array.from({ length: 20 }, () => second.rest.add("kept")));
  const { job_id } = await second.rest.take("kept");
  expect((await second.rest.post(`ack/${job_id}`, {})).status).toBe(200);
  await settled(nodes);
  for (const node of nodes) await node.kill();
  const dataDir = join(second.folder, "data/node-2");
  const looked = await corvo(["cluster", "recover", "--data-dir", dataDir, "--examine"]);
  expect(looked.out).toMatch(/^term \d+, index \d+: 19 live and 1 finished jobs in 1 queues\n$/);
  expect(await corvo(["cluster", "recover", "--data-dir", dataDir, "--yes"])).toMatchObject({ code: 0 });

  await second.start();
  for (const id of ids) expect((await second.rest.get(`jobs/${id}`)).status).toBe(200);
  rmSync(join(second.folder, "data/node-3"), { recursive: true });
  third.command = third.command.replace(/--join \S+/, `--join ${second.process.url}`);
  await third.start();
  await until(async () => (await second.status())?.nodes.length === 2);
  await settled([second, third]);
});

test("operators move leadership and remove a node, which stops and can join again without its data", async () => {
  const nodes = await threeVoters();
  const [first, second, third] = nodes;
  const run = (...args: string[]) => corvo(["cluster", ...args, "--server", second.process.url]);
  const elections = async () =>
    Number(/^corvo_cluster_elections_total (\d+)$/m.exec((await first.rest.get("metrics")).text)?.[1]);
  // A busy machine may have caused an election.
  await first.rest.post("cluster/transfer", { node_id: "node-1" });
  const before = await elections();
  expect(await run("transfer", "node-2")).toMatchObject({ code: 0, out: "Node node-2 leads\n", err: "" });
  expect(await elections()).toBeGreaterThan(before);
  expect((await first.rest.post("admin/restore", "CORVOSEG")).status).toBe(409);

  expect(await run("remove", "node-3")).toMatchObject({ code: 0, out: "Node node-3 removed\n" });
  expect(await third.process.exit).toBe(1);
  const errors = third.process.lines.filter((line) => line.includes("level=ERROR"));
  expect(errors).toEqual([expect.stringContaining("start this node with an empty data directory and --join")]);
  await expect(third.start()).rejects.toThrow("removed from its cluster");
  rmSync(join(third.folder, "data/node-3"), { recursive: true });
  await third.start();
  expect(await run("status", "--wait", "--voters", "3", "-o", "name")).toMatchObject({
    code: 0,
    out: "node-1\nnode-2\nnode-3\n",
  });
});

/** An address of this machine that other machines use. */
const outside = Object.values(networkInterfaces())
  .flatMap((all) => all ?? [])
  .find(({ family, internal }) => family === "IPv4" && !internal)?.address;

test.skipIf(outside === undefined)("the first node takes the address at which the second one reaches it", async () => {
  const secret = { CORVO_ADMIN_PASSWORD: "a-password-of-the-tests" };
  const [first, second, third] = await nodesOf(documented);
  await first.start(secret);
  second.command = second.command.replace("localhost", String(outside));
  await second.start(secret);
  const key = { "x-api-key": secret.CORVO_ADMIN_PASSWORD };
  const { nodes } = (await second.rest.get("cluster/status", key)).json;
  for (const { address, client_url } of nodes) {
    expect(address).toContain(`${outside}:`);
    expect(client_url).toContain(`http://${outside}:`);
  }
  // 127.0.0.1 would be another machine for some of them.
  await expect(third.start(secret)).rejects.toThrow(/other machines cannot reach node node-3 at 127\.0\.0\.1/);
});
