import { describe, expect, test } from "vitest";
import { bytes, Cluster, type Machine } from "../test/support/cluster.js";
import { Diverged } from "./divergence.js";
import { LogHistory } from "./history.js";
import { Cursor } from "./layout.js";

async function commit(cluster: Cluster, leader: Machine, ...values: string[]): Promise<void> {
  for (const value of values) expect(leader.node?.propose(bytes(value))).toBeDefined();
  await cluster.clock.until(() => leader.state.at(-1) === values.at(-1));
}

/**
 * One member commits an entry together with a second one, which then gets an old copy of its disk and elects a leader
 * with the third. `elections`: how many elections the old copy has missed.
 */
async function afterRollback(elections: number) {
  const cluster = await Cluster.started([1, 2, 3], { coreEntriesKept: 2 });
  const intact = await cluster.leader();
  const [rolledBack, lagging] = cluster.machines.filter((machine) => machine !== intact);
  await commit(cluster, intact, "old");
  await cluster.clock.advance(500);
  lagging.crash();
  const oldDisk = structuredClone(rolledBack.disk);
  for (let left = elections; left > 0; left--) {
    const term = intact.node!.term;
    intact.crash();
    await intact.start();
    intact.node!.leaderLost(0);
    rolledBack.node!.leaderLost(20);
    await cluster.clock.until(() => intact.isLeader && intact.node!.term === term + 1);
    await cluster.clock.advance(100);
  }
  await commit(cluster, intact, "acknowledged");
  await cluster.clock.advance(500);
  intact.crash();
  rolledBack.crash();
  rolledBack.disk = oldDisk;
  await rolledBack.start();
  await lagging.start();
  const leader = await cluster.leader();
  await commit(cluster, leader, "new 1", "new 2", "new 3", "new 4", "new 5", "new 6");
  return { cluster, intact, leader };
}

async function expectToStop(cluster: Cluster, intact: Machine, leader: Machine): Promise<void> {
  const { entries } = structuredClone(intact.disk);
  await intact.start();
  await cluster.clock.until(() => intact.fatal !== undefined);
  expect(intact.fatal).toBeInstanceOf(Diverged);
  await commit(cluster, leader, "goes on");
  await cluster.clock.advance(1000);
  expect([intact.state, intact.disk.entries]).toEqual([["old", "acknowledged"], entries]);
  expect(cluster.machines.filter(({ fatal }) => fatal !== undefined)).toEqual([intact]);
}

describe("a member with committed entries that the leader lacks stops and keeps them", () => {
  test.each([
    ["a higher term", 0],
    ["the same term", 1],
    ["a lower term", 2],
  ])("when the leader has %s", async (_, elections) => {
    const { cluster, intact, leader } = await afterRollback(elections);
    expect(leader.node!.term - intact.disk.hardState!.term).toBe(1 - elections);
    await expectToStop(cluster, intact, leader);
  });

  test("when the others have replaced their logs with snapshots, and have restarted", async () => {
    const { cluster, intact } = await afterRollback(0);
    await cluster.clock.advance(500);
    for (const machine of cluster.machines.filter((one) => one !== intact)) {
      await machine.snapshot();
      expect(machine.disk.firstIndex).toBeGreaterThan(intact.disk.entries.length + 1);
      machine.crash();
      await machine.start();
    }
    await expectToStop(cluster, intact, await cluster.leader());
  });
});

describe("the history of a log", () => {
  const historyOf = (...entries: [index: number, term: number, data: string][]): LogHistory => {
    const history = new LogHistory();
    for (const [index, term, data] of entries) history.add({ index, term, type: 0, data: bytes(data) });
    return LogHistory.read(new Cursor(history.encode()));
  };

  test("forgets entries that a later leader has replaced", () => {
    const before = historyOf([2, 2, "a"], [3, 2, "b"], [4, 3, "c"]);
    const after = historyOf([2, 2, "a"], [3, 2, "b"], [4, 3, "c"], [3, 4, ""], [4, 4, "d"]);
    expect([2, 3, 4].map((index) => after.compare(before.through(index).newest!))).toEqual([
      "contains",
      "lacks",
      "lacks",
    ]);
  });

  test("stays small, and does not judge terms that it has forgotten", () => {
    const history = historyOf(
      ...Array.from({ length: 1000 }, (_, at): [number, number, string] => [at + 2, at + 2, "a"]),
    );
    expect(history.encode().length).toBeLessThan(8000);
    expect(history.compare(historyOf([2, 2, "other"]).newest!)).toBe("contains");
    expect(history.compare(historyOf([1001, 1001, "other"]).newest!)).toBe("conflicts");
  });
});
