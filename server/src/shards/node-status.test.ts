// Tests when another node counts as reachable in the cluster status, and what the status says about it.

import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { isReachable } from "../cluster/group-facts.js";
import { nodeRows } from "./node-status.js";

test.each([
  ["was just heard", 0, true, true],
  ["was just heard, and its process has ended since", 0, false, false],
  ["is silent on open connections", 2000, true, false],
])("a member that %s", (_, agoMs, isConnected, reachable) => {
  const clock = new ManualClock();
  const lastSeenMs = clock.monotonicMs() - agoMs;
  const peers = { lastSeenMs: () => lastSeenMs, isConnected: () => isConnected };
  expect(isReachable({ self: { id: 1 }, peers, clock } as never, 2)).toBe(reachable);
});

test("a follower shows the lags that its leader has reported, and no measurements of a node that is down", () => {
  const clock = new ManualClock();
  const nodes = ["self", "leader", "slow", "down"].map((name, i) => ({ id: i + 1, name }));
  const lags = new Map(Object.entries({ self: 3, slow: 40, down: 9000 }));
  const reports = {
    ofSelf: () => ({}),
    of: () => ({ roundTripUs: 400n }),
    isBehind: () => false,
    lagsFrom: (id: number) => (id === 2 ? lags : new Map()),
  };
  const peers = { lastSeenMs: () => clock.monotonicMs(), isConnected: (id: number) => id !== 4 };
  const one = { self: nodes[0], nodes: { all: () => nodes }, addresses: { of: () => "" }, stopped: new Set() };
  const group = { ...one, peers, clock, reports };
  const shards = [{ raft: { role: "follower", leaderId: 2 }, replica: { engine: {} } }];
  const deps = { membership: { ...group, inAllShards: [group] }, shards, clock, reports };
  expect(nodeRows(deps as never, "Follower").map(({ id, lag, roundTripUs }) => [id, lag, roundTripUs])).toEqual([
    ["self", 3n, undefined],
    ["leader", 0n, 400n],
    ["slow", 40n, 400n],
    ["down", 0n, 0n],
  ]);
});
