// Tests when the start and the end of a condition are logged, in general and for the conditions of a cluster.

import { expect, it } from "vitest";
import { conditionLog } from "../../../test/condition-log.js";
import type { GroupFacts, NodeInGroup } from "../../cluster/group-facts.js";
import { nodes, noLeader, watchLeaders, wrongClock } from "./cluster.js";
import type { Condition } from "./condition-log.js";
import { diskSpace, watchSyncs } from "./storage.js";

const full: Condition = { starts: "full", ends: "room", level: "warn", facts: {} };
const starting = (text: string) => expect.stringMatching(new RegExp(`^${text}`));

it("logs a condition that comes and goes twice, and then only when it has stayed away for a minute", () => {
  const { after } = conditionLog();
  let isFull = false;
  expect(after(200, () => ((isFull = !isFull) ? [full] : []))).toEqual([
    "warn full",
    "info room duration=1s",
    "warn full",
  ]);
  expect(after(59, () => [])).toEqual([]);
  expect(after(1, () => [])).toEqual(["info room duration=3m17s"]);
});

it("logs twenty conditions of one kind, and says that there are more", () => {
  const { after } = conditionLog();
  const many = Array.from({ length: 1000 }, (_, i) => ({ ...full, subject: { queue: `q${i}` } }));
  const lines = after(5, () => many);
  expect(lines).toHaveLength(21);
  expect(lines[20]).toEqual(
    starting("warn too many problems of the same kind; further ones are not logged condition=full"),
  );
  expect(after(5, () => [])).toHaveLength(21);
});

/** Three nodes with three shards, as node `a` sees them. */
function cluster() {
  const well = { voter: true, rejoining: false, isReachable: true, wasSeen: true, hasStopped: false, isBehind: false };
  const groups = [0, 1, 2].map((): GroupFacts => {
    const nodes = ["a", "b", "c"].map((name) => ({ name, ...well, mayLead: true }));
    return { hasPeers: true, receivesCopy: false, leader: "b", nodes };
  });
  const { log, after } = conditionLog();
  const logLeaders = watchLeaders(() => groups, log);
  const find = () => {
    logLeaders();
    return [...nodes(() => groups, "a"), ...noLeader(() => groups)];
  };
  return {
    groups,
    check: (seconds: number) => after(seconds, find),
    set(node: string, facts: Partial<NodeInGroup>) {
      for (const { nodes } of groups) Object.assign(nodes.find(({ name }) => name === node)!, facts);
    },
    elect(leader: string | undefined) {
      for (const group of groups) group.leader = leader;
    },
  };
}

it("logs a lost majority and its return once for all shards, with the names of the nodes", () => {
  const { check, set, elect } = cluster();
  for (const node of ["b", "c"]) set(node, { isReachable: false });
  elect(undefined);
  expect(check(90)).toEqual([
    starting("warn a node is unreachable node=b hint"),
    starting("warn a node is unreachable node=c hint"),
    starting(
      "error this node cannot reach a leader.* reachable_voters=1/3 unreachable=b,c hint=no majority of the nodes is reachable",
    ),
  ]);
  set("c", { isReachable: true });
  elect("c");
  expect(check(90)).toEqual([
    "info a new leader was elected leader=c previous=b",
    "info a node is reachable again node=c duration=1m30s",
    "info this node can reach a leader again leader=c duration=1m30s",
  ]);
});

it("names the shards if only some have no leader", () => {
  const { check, groups } = cluster();
  groups[2].leader = undefined;
  expect(check(9)).toEqual([starting("error this node cannot reach a leader.* shards=2 reachable_voters=3/3")]);
});

it.each([{ hasStopped: true }, { wasSeen: false }, { voter: false }])("gives a node with %o time to start", (facts) => {
  const { check, set } = cluster();
  set("c", { isReachable: false, ...facts });
  expect(check(10)).toEqual([]);
  set("c", { hasStopped: false, wasSeen: true }); // it has connected, and is still busy with its start
  expect(check(15)).toEqual([]);
  expect(check(60)).toEqual([starting("warn a node is unreachable node=c")]);
});

it("does not say that a node has recovered when it has only disappeared", () => {
  const { check, set, groups } = cluster();
  set("c", { isBehind: true });
  expect(check(20)).toEqual([starting("warn a node is lagging behind the leader node=c")]);
  set("c", { isReachable: false });
  expect(check(1)).toEqual([starting("info this node can no longer tell .* node=c reason=the node is unreachable")]);
  check(9);
  for (const { nodes } of groups) nodes.pop();
  expect(check(1)).toEqual([starting("info this node can no longer tell .* node=c reason=the node was removed")]);
});

it("logs the repair of another node", () => {
  const { check, set } = cluster();
  set("c", { voter: false, rejoining: true });
  expect(check(8)).toEqual([starting("warn a node has damaged or lost data.* node=c runbook")]);
  set("c", { voter: true, rejoining: false });
  expect(check(1)).toEqual(["info a node has been repaired and is voting again node=c duration=8s"]);
});

it("logs a clock that differs by more than a second", () => {
  const { after } = conditionLog();
  expect(after(9, () => [...wrongClock(-900)])).toEqual([]);
  expect(after(3601, () => [...wrongClock(-61_000)])).toEqual([
    starting("warn this node's clock differs .* seconds=-61 "),
  ]);
});

it("logs a disk that is low or hangs, also if the sync has blocked the whole process", () => {
  const counters = { syncMsSum: 0, syncingSinceMs: undefined as number | undefined };
  const space = { freeBytes: 3e9, totalBytes: 1e11 };
  const server = {
    shards: [{ stores: { log: { counters } } }],
    options: { dataDir: "data" },
    reports: { diskSpace: () => space },
    diskUsage: { read: () => ({ unfinished: 9e10, finished: 1e9 }) },
    clock: { monotonicMs: () => 10_000 },
  } as never;
  const { after } = conditionLog();
  const syncs = watchSyncs(server);
  const check = (seconds: number) => after(seconds, () => [...syncs(), ...diskSpace(server)]);
  expect(check(2)).toEqual([]);
  counters.syncMsSum = 8000;
  expect(check(99)).toEqual([
    starting("error the disk is not responding.* sync_ms=8000"),
    "info the disk is responding again duration=9s",
  ]);
  counters.syncingSinceMs = 6000;
  space.freeBytes = 1e9;
  expect(check(9)).toEqual([
    starting("error the disk is not responding"),
    starting("warn disk space is low .*free_mib=953.*start more workers"),
  ]);
});
