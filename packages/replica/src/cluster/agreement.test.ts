// Tests which nodes stop when their state hashes differ.

import { confOf, type RaftNode } from "@corvo/raft";
import { expect, test } from "vitest";
import type { Replica } from "../replica.js";
import { Agreement } from "./agreement.js";

/** Creates node 1 of `voters`, whose state has the hash 7 after entry 1024. */
function memberOf(voters: number[], role = "follower", leaderId = 2) {
  const stopped: string[] = [];
  const replica = {
    engine: { hashMarks: () => [{ index: 1024, low: 7, high: 0 }] },
    stopNow: ({ name, message }: Error) => stopped.push(`${name}: ${message}`),
  } as unknown as Replica;
  const raft = { id: 1, role, leaderId, nodes: confOf(...voters) } as unknown as RaftNode;
  const agreement = new Agreement({ replica, raft });
  const report = (from: number, hash: number) => agreement.compare(from, [{ index: 1024n, hash: BigInt(hash) }]);
  return { agreement, report, stopped };
}

test("a member stops when a majority has another state, and goes on when only one has", () => {
  const { report, stopped } = memberOf([1, 2, 3]);
  report(2, 8);
  expect(stopped).toEqual([]);
  report(3, 8);
  expect(stopped).toEqual([
    "StateDiffers: this node's state after log index 1024 differs from the state of most other nodes",
  ]);
});

test("a member that has not accepted a leader keeps its state, because it may be the only complete one", () => {
  const { report, stopped } = memberOf([1, 2, 3], "follower", 0);
  report(2, 8);
  report(3, 8);
  expect(stopped).toEqual([]);
});

test("a wrong leader stops no follower that agrees with the others", () => {
  const { report, stopped } = memberOf([1, 2, 3]);
  report(2, 8);
  report(3, 7);
  expect(stopped).toEqual([]);
});

test("a leader stops when no majority can have its state", () => {
  const { report, stopped } = memberOf([1, 2, 3], "leader");
  report(2, 8);
  expect(stopped).toEqual([]);
  report(3, 9);
  expect(stopped).toEqual([
    "InvariantBroken: this node's state after log index 1024 is not shared by a majority of the nodes",
  ]);
  const two = memberOf([1, 2], "leader");
  two.report(2, 8);
  expect(two.stopped).toHaveLength(1);
});

test("hashes have 64 bits, and those of entries that this member has not applied say nothing", () => {
  const { agreement, stopped } = memberOf([1, 2, 3], "leader");
  for (const from of [2, 3]) agreement.compare(from, [{ index: 2048n, hash: 1n }]);
  expect([agreement.hashes(), stopped]).toEqual([[{ index: 1024n, hash: 7n }], []]);
});
