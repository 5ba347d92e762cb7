import { readFileSync } from "node:fs";
import { isRefusal, Verb } from "@corvo/protocol";
import { corvoVersion } from "@corvo/protocol/formats";
import { coreUrl } from "@corvo/raft";
import type { Levels } from "@corvo/replica";
import { beforeAll, expect, test } from "vitest";
import { Cluster } from "./cluster.js";
import type { Machine } from "./machine.js";
import { ClusterRun } from "./run.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

const waitMs = 8000;
/** Two programs. In the later one, resuming a queue stands for a verb that is new. */
const former: Levels = { max: 1, neededBy: () => 1, waitMs };
const later: Levels = { max: 2, neededBy: ({ verb }) => (verb === Verb.RESUME_QUEUE ? 2 : 1), waitMs };
const tooOld = `OtherVersion: This version of Corvo is too old for the data: a newer version wrote it with engine level 2, but Corvo ${corvoVersion} supports engine level 1. The data is unharmed.`;

async function clusterOf(count: number, levels: Levels): Promise<Cluster> {
  const cluster = new Cluster({ seed: 1, core, founders: count, levels, syncMsMax: 1 });
  await cluster.form(count);
  return cluster;
}
const wait = (cluster: Cluster, ms: number) => cluster.world.run(() => false, ms);
const levelsOf = (cluster: Cluster) => cluster.running.map(({ engine }) => engine?.level);
const risen = (cluster: Cluster, limitMs?: number) =>
  cluster.until(() => levelsOf(cluster).every((level) => level === 2), "all are at level 2", limitMs);
const followerOf = (cluster: Cluster) => cluster.running.find(({ serves }) => !serves) as Machine;
const healthy = (cluster: Cluster) => expect(cluster.machines.flatMap(({ fatal }) => fatal ?? [])).toEqual([]);

async function restart(machine: Machine, levels: Levels): Promise<void> {
  await machine.cluster.world.await(machine.stop());
  machine.levels = levels;
  await machine.cluster.world.await(machine.start());
}

/** The reason of the refusal, in a dry run and for real. */
async function call(cluster: Cluster, verb: Verb): Promise<(string | undefined)[]> {
  const { replica } = (await cluster.serving()).process!.opened;
  const body = Uint8Array.of(10, 1, 113);
  const command = { verb, flags: 0, namespace: "", principal: "", requestHash: undefined, body };
  const responses = [
    await cluster.world.await(replica.dryRun(command)),
    await cluster.world.await(replica.call(command)),
  ];
  return responses.map((response) => (response !== undefined && isRefusal(response) ? response.reason : undefined));
}

/** So many entries that every member writes snapshots, and a new one needs a copy. */
async function work(cluster: Cluster): Promise<void> {
  for (let i = 0; i < 100; i++) {
    await call(cluster, Verb.PAUSE_QUEUE);
    await wait(cluster, 2);
  }
}

test("while one member has the former program, the level stays, and that program reads everything", async () => {
  const cluster = await clusterOf(3, former);
  const [a, b, c] = cluster.machines;
  await restart(a, later);
  await restart(b, later);
  if ((await cluster.serving()) === c) await cluster.world.await(c.process!.nodes.handOver());
  await wait(cluster, 2 * waitMs);
  expect(cluster.leader?.levels).toBe(later);
  expect(await call(cluster, Verb.RESUME_QUEUE)).toEqual(["UNSUPPORTED", "UNSUPPORTED"]);
  await work(cluster);
  expect(c.process?.nodes.all().map(({ name, engineLevelMax }) => `${name} ${engineLevelMax}`)).toEqual(
    expect.arrayContaining(["n1 2", "n2 2", "n3 1"]),
  );

  const copies = cluster.copies;
  const joiner = cluster.add("n4");
  expect(await cluster.join(joiner)).toEqual({ added: true });
  await cluster.until(() => cluster.copies > copies && joiner.process !== undefined, "it has a copy");
  await restart(a, former);
  expect(a.process?.opened.restoredFrom).toBeDefined();
  await work(cluster);
  expect(levelsOf(cluster)).toEqual([1, 1, 1, 1]);
  healthy(cluster);
});

test("the level rises a while after the last upgrade, also if another member leads by then", async () => {
  const cluster = await clusterOf(3, former);
  for (const machine of cluster.machines) {
    await wait(cluster, waitMs);
    await restart(machine, later);
  }
  await wait(cluster, waitMs - 2000);
  const first = await cluster.serving();
  expect(await cluster.world.await(first.process!.nodes.handOver())).toBe(true);
  await cluster.serving();
  expect(levelsOf(cluster)).toEqual([1, 1, 1]);
  await risen(cluster, 4000);
  await call(cluster, Verb.PAUSE_QUEUE);
  expect(await call(cluster, Verb.RESUME_QUEUE)).toEqual([undefined, undefined]);
  healthy(cluster);
});

test("a member that is down keeps the level, and can come back with its former program", async () => {
  const cluster = await clusterOf(3, later);
  await wait(cluster, 1000);
  const node = followerOf(cluster);
  node.end("kill");
  await wait(cluster, 2 * waitMs);
  await restart(node, former);
  await wait(cluster, 2 * waitMs);
  expect(levelsOf(cluster)).toEqual([1, 1, 1]);
  healthy(cluster);
  await cluster.world.await((await cluster.serving()).process!.nodes.remove(node.name));
  cluster.gone.add(node);
  await risen(cluster);
});

test("the level does not rise behind the entry of a former program that is joining", async () => {
  const cluster = await clusterOf(3, later);
  await wait(cluster, waitMs - 700 - cluster.world.nowMs); // the members have known each other from the start
  for (const { disk } of cluster.machines)
    disk.delay = ({ kind }) => (kind === "sync" ? cluster.world.sleep(1400) : undefined);
  const joiner = cluster.add("n4");
  joiner.levels = former;
  expect(await cluster.join(joiner)).toEqual({ added: true });
  for (const { disk } of cluster.machines) disk.delay = () => undefined;
  await wait(cluster, 2 * waitMs);
  expect(levelsOf(cluster)).toEqual([1, 1, 1, 1]);
  healthy(cluster);
});

test("alone, a node has the level of its program before it serves", async () => {
  const cluster = await clusterOf(1, former);
  await restart(cluster.machines[0], later);
  expect((await cluster.serving()).engine?.level).toBe(2);
});

test("a former program is refused by its own log, by its own snapshot, at a join, and by the members", async () => {
  const cluster = await clusterOf(3, later);
  await risen(cluster);
  await call(cluster, Verb.PAUSE_QUEUE); // the entry before it is known to be committed
  const node = followerOf(cluster);
  await restart(node, former);
  expect([node.process?.opened.restoredFrom, String(node.fatal)]).toEqual([undefined, tooOld]);
  await restart(node, later);
  await work(cluster);
  await restart(node, former);
  expect([node.process, String(node.fatal)]).toEqual([undefined, tooOld]);
  node.end("kill");

  const joiner = cluster.add("n4");
  joiner.levels = former;
  expect(await cluster.join(joiner)).toMatchObject({
    reason: "JOIN_ERROR",
    message:
      "Node n4 runs a Corvo version that is too old: it supports engine level 1, but the cluster is at level 2. Upgrade the node before it joins.",
  });
  // It joins with the later program, and starts with the former one.
  const { nodes } = (await cluster.serving()).process!;
  await cluster.world.await(nodes.join({ ...joiner.facts, engineLevelMax: 2 }));
  joiner.contacts = node.contacts;
  await cluster.world.await(joiner.start());
  await cluster.until(() => joiner.tooOld !== undefined, "it is told");
  expect(joiner.tooOld).toBe(
    "the node with the Raft ID 4 runs a Corvo version that is too old: it supports engine level 1, but the cluster is at level 2",
  );
});

test("under faults, all members have the same level after each entry", async () => {
  const run = new ClusterRun({ seed: 1, core, levels: { ...later, waitMs: 500 } });
  await run.run();
  await risen(run.cluster);
});
