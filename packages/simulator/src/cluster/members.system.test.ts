import { readFileSync } from "node:fs";
import { Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { beforeAll, expect, test } from "vitest";
import { Cluster, type ClusterOptions } from "./cluster.js";
import type { Machine } from "./machine.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

const clusterOf = async (count: number, options: Partial<ClusterOptions> = {}) => {
  const cluster = new Cluster({ seed: 1, core, ...options });
  await cluster.form(count);
  return cluster;
};
/** Disks that are not fast: nothing is synced on the calling thread, so tests can make a sync take any time. */
const slowDisks = { syncMsMax: 1 };
const wait = (cluster: Cluster, ms: number) => cluster.world.run(() => false, ms);
const followerOf = (cluster: Cluster): Machine => cluster.running.find(({ serves }) => !serves) as Machine;
const remove = async (cluster: Cluster, name: string) =>
  cluster.world.await((await cluster.serving()).process!.nodes.remove(name));
const pause = (queue: string) => ({
  ...{ verb: Verb.PAUSE_QUEUE, flags: 0, namespace: "", principal: "", requestHash: undefined },
  body: Uint8Array.from([10, queue.length, ...new TextEncoder().encode(queue)]),
});
/** Entries, one every two milliseconds, so that logs do not reach back any more. */
const work = async (cluster: Cluster, entries: number) => {
  for (let i = 0; i < entries; i++) {
    await cluster.world.await((await cluster.serving()).process!.opened.replica.call(pause(`q${i % 10}`)));
    await wait(cluster, 2);
  }
};
const agree = (cluster: Cluster) =>
  cluster.until(() => {
    const states = cluster.running.map(({ engine }) => `${engine?.appliedIndex} ${JSON.stringify(engine?.stateHash)}`);
    return states.every((state) => state === states[0]);
  }, "all have the same state");
const healthy = (cluster: Cluster) => expect(cluster.machines.flatMap(({ fatal }) => fatal ?? [])).toEqual([]);

test("the second member stays a learner until a third one has caught up, and then three vote", async () => {
  const cluster = await clusterOf(1);
  expect(await cluster.join(cluster.add("n2"))).toEqual({ added: true });
  await wait(cluster, 5000);
  expect(cluster.voters()).toEqual(["n1"]);
  await cluster.join(cluster.add("n3"));
  await cluster.until(() => cluster.voters().length > 1, "others vote");
  expect(cluster.voters()).toEqual(["n1", "n2", "n3"]);
  await agree(cluster);
  healthy(cluster);
});

test("once three are shown as voters, the cluster survives the loss of its founder", async () => {
  const cluster = await clusterOf(3);
  const founder = await cluster.serving();
  expect(founder.process?.opened.raft.nodes.votersOutgoing).toEqual([]);
  await wait(cluster, 200); // a heartbeat tells the others
  founder.end("kill");
  await cluster.until(() => cluster.leader !== undefined, "another one leads");
  healthy(cluster);
});

test("a member whose copy takes long under load catches up with one copy", async () => {
  const cluster = await clusterOf(1);
  await work(cluster, 60);
  cluster.copyMs = 500;
  await cluster.join(cluster.add("n2"));
  await cluster.join(cluster.add("n3"));
  while (cluster.copies < 2) await work(cluster, 1);
  await cluster.until(() => cluster.voters().length === 3, "three vote");
  await agree(cluster);
  expect(cluster.copies).toBe(2);
  healthy(cluster);
});

test("a learner is measured against the log of now, not against that of an earlier join", async () => {
  const cluster = await clusterOf(3, { coreEntriesKept: 5000 });
  await work(cluster, 20);
  await wait(cluster, 3000);
  const old = followerOf(cluster);
  old.end("kill");
  const again = cluster.add(old.name);
  await cluster.join(again);
  const { raft } = (await cluster.serving()).process!.opened;
  // The leader needs a second to know what the last entry was a second ago.
  await wait(cluster, 900);
  expect(raft.nodes.learners).toEqual([again.id]);
  await cluster.until(() => raft.nodes.voters.includes(again.id), "it votes");
});

test("a member that lost its disk joins again under its name and takes its old place", async () => {
  const cluster = await clusterOf(3);
  const old = followerOf(cluster);
  old.end("kill");
  const again = cluster.add(old.name);
  expect(await cluster.join(again)).toEqual({ added: true });
  const votes = () => cluster.leader?.process?.nodes.all().some(({ id, voter }) => voter && id === again.id);
  await cluster.until(() => votes() === true, "it votes");
  const { nodes, opened } = (await cluster.serving()).process!;
  expect(cluster.voters().sort()).toEqual(["n1", "n2", "n3"]);
  expect(opened.raft.nodes.voters).not.toContain(old.id);
  expect([...nodes.removed()]).toEqual([old.id]);
  expect(await cluster.world.await(nodes.join(old.facts))).toMatchObject({ reason: "ALREADY_EXISTS" });
  expect(await cluster.world.await(nodes.rejoin(old.id, again.facts))).toMatchObject({ reason: "NOT_FOUND" });
  expect(await cluster.world.await(nodes.join({ ...old.facts, name: "n9" }))).toMatchObject({
    reason: "WRONG_STATE",
    message: `Node ${old.id} was removed from the cluster, and node IDs cannot be reused. Join it again with an empty data directory.`,
  });
  await agree(cluster);
  healthy(cluster);
});

test("members with damaged data take their own places, one at a time, and only if the others are a majority", async () => {
  const cluster = await clusterOf(3);
  await wait(cluster, 2000);
  const { nodes } = (await cluster.serving()).process!;
  const [one, other] = cluster.running.filter(({ serves }) => !serves);
  const rejoin = (former: number, { facts }: Machine) => cluster.world.await(nodes.rejoin(former, facts));
  one.end("kill");
  const again = cluster.add(one.name);
  await wait(cluster, 4000);
  expect(await rejoin(other.id, cluster.add(other.name))).toMatchObject({
    message: "Without this node, only 1 of the 3 voting nodes are reachable, which is not a majority.",
  });
  for (const _ of ["", "the answer was lost"]) expect(await rejoin(one.id, again)).toBeUndefined();
  expect(nodes.all().find(({ name }) => name === one.name)).toMatchObject({ voter: false, rejoining: true });
  expect(await rejoin(other.id, cluster.add(other.name))).toMatchObject({
    message: `Node ${one.name} is already rejoining the cluster, and only one node can rejoin at a time.`,
  });
  expect(await rejoin(one.id, cluster.add(one.name))).toMatchObject({ reason: "NOT_FOUND" });
});

test("a member whose data are damaged again before it votes joins once more", async () => {
  const cluster = await clusterOf(3);
  await wait(cluster, 2000);
  const { nodes } = (await cluster.serving()).process!;
  const one = followerOf(cluster);
  one.end("kill");
  const again = cluster.add(one.name);
  expect(await cluster.world.await(nodes.rejoin(one.id, again.facts))).toBeUndefined();
  await wait(cluster, 2000);
  expect(await cluster.world.await(nodes.rejoin(again.id, cluster.add(one.name).facts))).toBeUndefined();
});

test("a member keeps damaged data as long as the others do not have everything that it has acknowledged", async () => {
  const cluster = await clusterOf(3, slowDisks);
  await wait(cluster, 2000);
  const { nodes } = (await cluster.serving()).process!;
  const [one, other] = cluster.running.filter(({ serves }) => !serves);
  const again = cluster.add(one.name);
  const rejoin = () => cluster.world.await(nodes.rejoin(one.id, again.facts));
  other.disk.delay = ({ kind }) => (kind === "sync" ? cluster.world.sleep(5000) : undefined);
  await work(cluster, 30);
  expect(await rejoin()).toMatchObject({ message: "The other nodes have not caught up with the leader yet." });
  other.disk.delay = undefined;
  await wait(cluster, 10_000);
  expect(await rejoin()).toBeUndefined();
});

test("a name is taken as long as its member answers, and free after 10 s of silence", async () => {
  const cluster = await clusterOf(3);
  const old = followerOf(cluster);
  const stranger = cluster.add("n9");
  const facts = { ...stranger.facts, name: old.name };
  const join = async () => cluster.world.await((await cluster.serving()).process!.nodes.join(facts));
  expect(await join()).toMatchObject({ code: "already_exists", field: "name" });
  old.end("power");
  await wait(cluster, 9000);
  expect(await join()).toMatchObject({ code: "already_exists" });
  await wait(cluster, 3000);
  expect(await join()).toEqual({ added: true });
});

test("a member is removed, and what would leave no majority is refused", async () => {
  const cluster = await clusterOf(3);
  await wait(cluster, 2000);
  const [one, other] = cluster.running.filter(({ serves }) => !serves);
  one.end("power");
  await wait(cluster, 4000);
  expect(await remove(cluster, other.name)).toMatchObject({
    code: "failed_precondition",
    message: `Node ${other.name} cannot be removed: only 1 of the 2 remaining voting nodes are reachable, which is not a majority.`,
  });
  expect(await remove(cluster, "n7")).toMatchObject({ code: "not_found" });
  expect(await remove(cluster, one.name)).toBeUndefined();
  await cluster.until(() => cluster.voters().length === 2, "two vote");
  expect(await remove(cluster, other.name)).toBeUndefined();
  await cluster.until(() => cluster.voters().length === 1, "one votes");
  expect(await remove(cluster, cluster.voters()[0])).toMatchObject({ code: "failed_precondition" });
  await work(cluster, 3);
  healthy(cluster);
});

test("a leader that is removed hands over, and the next one goes on without it", async () => {
  const cluster = await clusterOf(3);
  const old = await cluster.serving();
  expect(await remove(cluster, old.name)).toBeUndefined();
  await cluster.until(() => cluster.leader !== undefined && cluster.leader !== old, "another one leads");
  await cluster.until(() => cluster.voters().length === 2, "two vote");
  expect(cluster.voters()).not.toContain(old.name);
  expect([...cluster.leader!.process!.nodes.removed()]).toEqual([old.id]);
  await work(cluster, 3);
  healthy(cluster);
});

test("the next leader goes on with a join where the last one stopped", async () => {
  const cluster = await clusterOf(3);
  const old = await cluster.serving();
  const [fourth, fifth] = [cluster.add("n4"), cluster.add("n5")];
  for (const machine of [fourth, fifth]) expect(await cluster.join(machine)).toEqual({ added: true });
  old.end("kill");
  await cluster.until(() => cluster.voters().length === 5, "five vote");
  expect(cluster.leader).not.toBe(old);
  await cluster.world.await(old.start());
  await agree(cluster);
  healthy(cluster);
});

test("a hand-over loses no command: those that wait go to the next leader", async () => {
  const cluster = await clusterOf(3);
  const old = await cluster.serving();
  const { replica } = old.process!.opened;
  const before = replica.call(pause("before"));
  const done = old.process!.nodes.handOver();
  const during = replica.call(pause("during"));
  expect(await cluster.world.await(done)).toBe(true);
  expect(await cluster.world.await(before)).toBeInstanceOf(Uint8Array);
  expect(await cluster.world.await(during)).toMatchObject({ reason: "NOT_LEADER" });
  const next = await cluster.serving();
  expect(next).not.toBe(old);
  expect(await cluster.world.await(old.process!.nodes.whenLeader(1000))).toMatchObject({ name: next.name });
});

test("a leader hands over although its disk is too slow to finish the entries in flight", async () => {
  const cluster = await clusterOf(3, slowDisks);
  const old = await cluster.serving();
  const { nodes, opened } = old.process!;
  old.disk.delay = ({ kind }) => (kind === "sync" ? cluster.world.sleep(1500) : undefined);
  const before = opened.replica.call(pause("before"));
  await wait(cluster, 10);
  expect(await cluster.world.await(nodes.handOver())).toBe(true);
  expect(await cluster.serving()).not.toBe(old);
  expect(await cluster.world.await(before)).toBeInstanceOf(Uint8Array);
});

test("a hand-over goes to a voter that runs", async () => {
  const cluster = await clusterOf(3);
  const old = await cluster.serving();
  const [gone, successor] = cluster.running.filter((machine) => machine !== old);
  for (const [off, next] of [
    [gone, successor],
    [successor, gone],
  ]) {
    off.end("power");
    await wait(cluster, 600);
    const leader = await cluster.serving();
    if (leader !== next) expect(await cluster.world.await(leader.process!.nodes.handOver())).toBe(true);
    expect(await cluster.serving()).toBe(next);
    await cluster.world.await(off.start());
    await wait(cluster, 600);
  }
});

test("without a voter that takes it, the leader goes on with the commands that waited", async () => {
  const cluster = await clusterOf(3);
  const leader = await cluster.serving();
  const { nodes, opened } = leader.process!;
  const successor = followerOf(cluster);
  cluster.links.cut(leader.name, successor.name);
  const done = nodes.handOver(successor.name);
  const during = opened.replica.call(pause("during"));
  expect(await cluster.world.await(done)).toBe(false);
  expect(await cluster.world.await(during)).toBeInstanceOf(Uint8Array);
  expect(cluster.leader).toBe(leader);
});
