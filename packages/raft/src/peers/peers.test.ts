import { PeerGoodbye_Reason as Reason } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import { beforeAll, describe, expect, test } from "vitest";
import { bytes, type Machine } from "../../test/support/cluster.js";
import { coreModule } from "../../test/support/core.js";
import { message } from "../../test/support/message.js";
import { PeerCluster } from "../../test/support/peer-cluster.js";
import { MessageType } from "../contract.js";
import { encodeFrame } from "../message.js";

beforeAll(async () => {
  await coreModule();
});

const ids = [1, 2, 3];
const othersOf = ({ id }: Machine) => ids.filter((other) => other !== id);
const propose = (machine: Machine, ...values: string[]) => {
  for (const value of values) expect(machine.node?.propose(bytes(value))).toBeDefined();
};
const everywhere = (cluster: PeerCluster, values: string[], among = ids) =>
  cluster.clock.until(() => among.every((id) => JSON.stringify(cluster.machine(id).state) === JSON.stringify(values)));
/** Virtual milliseconds until one of `among` leads. */
const electionMs = async (cluster: PeerCluster, among: readonly number[]) => {
  const beganMs = cluster.clock.monotonicMs();
  await cluster.leader(among);
  return cluster.clock.monotonicMs() - beganMs;
};
const reasons = (cluster: PeerCluster, id: number) => new Set(cluster.process(id).goodbyes.map(({ reason }) => reason));

describe("three members over connections", () => {
  test("elect a leader, replicate, and replace a killed leader at once", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const old = await cluster.leader();
    propose(old, "a", "b");
    await everywhere(cluster, ["a", "b"]);
    await cluster.end(old, "kill");
    expect(await electionMs(cluster, othersOf(old))).toBeLessThan(300);
    propose(await cluster.leader(othersOf(old)), "c");
    await everywhere(cluster, ["a", "b", "c"], othersOf(old));
    await cluster.run(old);
    await everywhere(cluster, ["a", "b", "c"]);
    expect(cluster.machines.map(({ fatal }) => fatal)).toEqual([undefined, undefined, undefined]);
  });

  test("replace a leader whose machine lost power within one and a half seconds", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const old = await cluster.leader();
    await cluster.clock.advance(2000);
    await cluster.end(old, "power");
    const ms = await electionMs(cluster, othersOf(old));
    expect(ms).toBeGreaterThan(900);
    expect(ms).toBeLessThan(1500);
    propose(await cluster.leader(), "a");
    await cluster.run(old);
    await everywhere(cluster, ["a"]);
  });

  test("go on without a leader that is cut off, and take it back", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const old = await cluster.leader();
    cluster.links.isolate(`n${old.id}`);
    propose(old, "lost");
    const next = await cluster.leader(othersOf(old));
    propose(next, "a");
    await everywhere(cluster, ["a"], othersOf(old));
    await cluster.clock.until(() => !old.isLeader);
    cluster.links.heal();
    await everywhere(cluster, ["a"]);
    expect(next.isLeader).toBe(true);
  });

  test("keep the leader while connections break and bytes in one direction stop for a moment", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const leader = await cluster.leader();
    const [follower, other] = othersOf(leader);
    const term = leader.node?.term;
    const values = Array.from({ length: 20 }, (_, n) => `v${n}`);
    for (const [n, value] of values.entries()) {
      propose(leader, value);
      if (n % 4 === 0) cluster.links.reset(`n${leader.id}`, `n${follower}`);
      if (n % 4 === 2) cluster.links.cut(`n${other}`, `n${leader.id}`);
      await cluster.clock.advance(200);
      cluster.links.heal();
    }
    await everywhere(cluster, values);
    expect([leader.isLeader, leader.node?.term]).toEqual([true, term]);
  });

  test.each(["leader", "follower"])("keep leader and term while the bytes of a %s come and go", async (side) => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const leader = await cluster.leader();
    const term = leader.node?.term;
    const [follower] = othersOf(leader);
    const [from, to] = side === "leader" ? [leader.id, follower] : [follower, leader.id];
    for (const ms of [1500, 300, 4000, 1100, 700]) {
      cluster.links.cut(`n${from}`, `n${to}`);
      await cluster.clock.advance(ms);
      cluster.links.heal();
      await cluster.clock.advance(500);
    }
    propose(leader, "a");
    await everywhere(cluster, ["a"]);
    expect([leader.isLeader, leader.node?.term]).toEqual([true, term]);
  });

  test("close connections that are half open, and connect again", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const leader = await cluster.leader();
    const [gone] = othersOf(leader);
    await cluster.clock.advance(1000);
    await cluster.end(cluster.machine(gone), "power");
    await cluster.clock.advance(2000);
    expect(cluster.process(leader.id).peers.isConnected(gone)).toBe(true);
    await cluster.clock.advance(3000);
    expect(cluster.process(leader.id).peers.isConnected(gone)).toBe(false);
    await cluster.run(cluster.machine(gone));
    await cluster.clock.advance(100);
    expect(cluster.process(leader.id).peers.isConnected(gone)).toBe(true);
  });

  test("report to each other every second", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    propose(await cluster.leader(), "a");
    await cluster.clock.advance(2100);
    for (const id of ids)
      for (const other of ids)
        expect(cluster.process(id).reports.get(other)?.appliedIndex).toBe(id === other ? undefined : 3n);
  });
});

describe("a member that is not wanted", () => {
  test.each([
    ["another cluster", { clusterId: "f".repeat(32) }, Reason.WRONG_CLUSTER],
    ["another shard", { shard: 1, shardCount: 2 }, Reason.WRONG_SHARDS],
    ["an old program", { engineLevelMax: 1 }, Reason.TOO_OLD],
  ])("of %s learns why, and does not reach the core", async (_, over, reason) => {
    const cluster = new PeerCluster(ids);
    for (const id of ids) cluster.addresses.set(id, `n${id}:9400`);
    for (const id of ids) await cluster.run(cluster.machine(id), id === 3 ? over : {});
    await cluster.leader([1, 2]);
    await cluster.clock.advance(3000);
    expect(reasons(cluster, 3)).toEqual(new Set([reason]));
    expect([1, 2].map((id) => cluster.process(id).stepped.get(3))).toEqual([undefined, undefined]);
  });

  test("because it was removed is told so", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    await cluster.clock.advance(3000);
    for (const id of [1, 2]) cluster.process(id).peers.update(cluster.addresses, new Set([3]));
    await cluster.clock.advance(3000);
    expect(reasons(cluster, 3)).toEqual(new Set([Reason.REMOVED]));
    expect(cluster.process(1).peers.isConnected(3)).toBe(false);
  });

  test("because it is not known is accepted only by members without a leader, which cannot learn of it", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    const leader = await cluster.leader();
    await cluster.clock.advance(1000);
    const stranger = cluster.add(4);
    await cluster.run(stranger);
    const known = new Map([...cluster.addresses].filter(([id]) => id !== 4));
    for (const id of ids) cluster.process(id).peers.update(known);
    await cluster.clock.advance(2000);
    expect(ids.map((id) => cluster.process(id).peers.isConnected(4))).toEqual([false, false, false]);
    expect(reasons(cluster, 4)).toEqual(new Set([Reason.NOT_MEMBER]));
    const [last, other] = othersOf(leader);
    await cluster.end(leader, "kill");
    await cluster.end(cluster.machine(other), "kill");
    await cluster.clock.advance(4000);
    expect(cluster.process(last).peers.isConnected(4)).toBe(true);
  });

  test("because it runs already is refused, until the other process is gone", async () => {
    const cluster = await PeerCluster.startedOverLinks(ids);
    await cluster.clock.advance(2000);
    const original = cluster.process(3);
    const clone = cluster.add(3);
    cluster.linksOf = () => cluster.links.of("clone");
    cluster.bindOf = () => "clone:9400";
    const { peers } = await cluster.run(clone, { bootId: new Uint8Array(16).fill(99) });
    for (const id of [1, 2]) cluster.process(id).peers.update(new Map([...cluster.addresses, [3, "n3:9400"]]));
    await cluster.clock.advance(3000);
    expect(reasons(cluster, 3)).toEqual(new Set([Reason.DUPLICATE]));
    expect([original.peers.isConnected(1), peers.isConnected(1)]).toEqual([true, false]);
    cluster.links.kill("n3");
    await original.peers.close();
    await cluster.clock.advance(1100);
    expect(peers.isConnected(1)).toBe(true);
  });
});

test("a member that stops says so, and is replaced at once", async () => {
  const cluster = await PeerCluster.startedOverLinks(ids);
  const old = await cluster.leader();
  await cluster.clock.advance(1000);
  await cluster.end(old, "stop");
  expect(await electionMs(cluster, othersOf(old))).toBeLessThan(300);
  expect(reasons(cluster, othersOf(old)[0])).toEqual(new Set([Reason.STOPPING]));
});

test("frames that cannot be sent are reported once a turn, and never inside send", async () => {
  const cluster = await PeerCluster.startedOverLinks(ids);
  const { peers } = cluster.process(1);
  await cluster.clock.advance(100);
  const reported: number[] = [];
  peers.onMessage(undefined, (to) => reported.push(to));
  for (const to of [2, 9, 9, 8]) peers.send(to, encodeFrame(message(MessageType.Heartbeat, 1, to)));
  expect([reported, peers.counters.droppedFrames]).toEqual([[], 3]);
  await cluster.clock.advance(0);
  expect(reported).toEqual([9, 8]);
  cluster.links.reset("n1", "n2");
  await cluster.clock.advance(5);
  expect(new Set(reported)).toEqual(new Set([9, 8, 2]));
});
