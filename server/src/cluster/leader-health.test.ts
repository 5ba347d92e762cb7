// Tests when an unhealthy leader transfers leadership, and which node it chooses.

import type { Clock } from "@corvo/protocol";
import { beforeEach, expect, test } from "vitest";
import { LeaderHealth, type LeaderHealthOptions } from "./leader-health.js";
import { SyncSpeed } from "./sync-speed.js";

let nowMs = 0;
let next = (): void => {};
const clock = {
  monotonicMs: () => nowMs,
  after: (_: number, run: () => void) => {
    next = run;
    return () => {};
  },
} as unknown as Clock;
const state = { connected: [2, 3], called: [2, 3], pressure: "none" as "none" | "reserve", leads: true };
const syncs: LeaderHealthOptions["syncs"] = { syncMsLast: 1, syncMsSum: 0, syncs: 0, syncingSinceMs: undefined };
const healthy = { diskFull: false, slowestSyncUs: 0 };
let drained: number[] = [];
let lagging: number[] = [];
let idleShare = 1;
let longestDelayMs = 0;
let handed: string[] = [];
let health: LeaderHealth;

beforeEach(() => {
  Object.assign(state, { connected: [2, 3], called: [2, 3], pressure: "none", leads: true });
  Object.assign(syncs, { syncMsLast: 1, syncMsSum: 0, syncs: 0, syncingSinceMs: undefined });
  handed = [];
  idleShare = 1;
  longestDelayMs = 0;
  drained = [];
  lagging = [];
  health = new LeaderHealth({
    clock,
    peers: { isConnected: (id) => state.connected.includes(id), isCalledBy: (id) => state.called.includes(id) },
    space: {
      get pressure() {
        return state.pressure;
      },
    },
    syncs,
    mainThread: { measure: () => ({ idleShare, longestDelayMs }) },
    isDrained: (id) => drained.includes(id),
    hasCaughtUp: (id) => !lagging.includes(id),
    followers: () => (state.leads ? [2, 3] : undefined),
    handOver: (to, why) => handed.push(`${to}: ${why}`),
  });
});

/** Lets time pass while the other nodes report and this node checks its own health. */
function seconds(count: number, reports = { 2: healthy, 3: healthy }): void {
  for (let i = 0; i < count; i++) {
    nowMs += 1000;
    for (const [id, report] of Object.entries(reports)) health.observe(Number(id), report);
    if (syncs.syncingSinceMs === undefined) syncs.syncs++;
    next();
  }
}

test("a leader that others cannot connect with, but that reaches them, hands over after 3 s", () => {
  seconds(5);
  state.called = [2];
  seconds(3);
  expect(handed).toEqual([]);
  seconds(1);
  expect(handed).toEqual(["2: other nodes cannot connect to it"]);
});

test("a node that has resigned should get nothing to lead for 5 minutes, although its fault has ended", () => {
  expect(health.mayLead).toBe(true);
  state.called = [2];
  seconds(4);
  state.called = [2, 3];
  seconds(299);
  expect([health.hasResigned, health.mayLead]).toEqual([true, false]);
  seconds(1);
  expect([health.hasResigned, health.mayLead]).toEqual([false, true]);
  health.observe(2, { ...healthy, resigned: true });
  expect([2, 3, 4].map((id) => health.otherMayLead(id))).toEqual([false, true, false]);
});

test("nodes that are gone are no reason", () => {
  state.called = state.connected = [2];
  seconds(10);
  expect(handed).toEqual([]);
});

test("a leader with a full disk hands over to a node that has room, once a minute at most", () => {
  state.pressure = "reserve";
  seconds(10, { 2: { ...healthy, diskFull: true }, 3: { ...healthy, slowestSyncUs: 2_000_000 } });
  expect(handed).toEqual([]);
  seconds(10, { 2: { ...healthy, diskFull: true }, 3: healthy });
  expect(handed).toEqual(["3: its disk is full"]);
  seconds(51);
  expect(handed).toHaveLength(2);
});

test("a leader whose syncs take over a second hands over, and others learn of them", () => {
  syncs.syncMsLast = 1500;
  seconds(1);
  expect(health.slowSyncUs).toBe(1_500_000);
  seconds(4);
  expect(handed).toEqual(["2: its disk takes more than a second to sync"]);
  syncs.syncMsLast = 2;
  seconds(1);
  expect(health.slowSyncUs).toBe(0);
});

test("so does one whose disk does not answer any more", () => {
  seconds(1);
  syncs.syncingSinceMs = nowMs;
  seconds(3);
  expect(handed).toEqual([]);
  expect(health.slowSyncUs).toBe(3_000_000);
  seconds(1);
  expect(handed).toEqual(["2: its disk takes more than a second to sync"]);
});

test("one slow sync is no reason, also if none follows", () => {
  Object.assign(syncs, { syncMsLast: 1500, syncs: 100 });
  next();
  for (let i = 0; i < 10; i++) {
    syncs.syncs--;
    seconds(1);
  }
  expect(handed).toEqual([]);
});

test("a follower hands nothing over", () => {
  Object.assign(state, { leads: false, pressure: "reserve", called: [] });
  seconds(10);
  expect(handed).toEqual([]);
});

test("an unhealthy leader does not hand over to a drained node", () => {
  state.pressure = "reserve";
  drained = [2];
  seconds(10);
  expect(handed).toEqual(["3: its disk is full"]);
});

/** Returns a function that lets seconds pass in which the syncs of this node and its followers take these times. */
function disks(resigned = false) {
  const counters = [syncs, { syncs: 0, syncMsSum: 0 }, { syncs: 0, syncMsSum: 0 }];
  const followers = counters
    .slice(1)
    .map((one) => new SyncSpeed(one, { measure: () => ({ idleShare: 1, longestDelayMs: 0 }) }));
  return (count: number, syncMs: [own: number, second: number, third: number]): void => {
    for (let i = 0; i < count; i++) {
      nowMs += 1000;
      for (const [node, one] of counters.entries()) {
        one.syncs++;
        one.syncMsSum += syncMs[node];
      }
      next();
      for (const [node, speed] of followers.entries()) {
        speed.sample();
        health.observe(node + 2, { ...healthy, resigned, typicalSyncUs: BigInt(speed.typicalMs * 1000) });
      }
    }
  };
}

test("a leader whose disk is far slower than the others hands over, and gets nothing back until it has recovered", () => {
  const pass = disks();
  pass(20, [2, 2, 2]);
  pass(11, [600, 2, 2]);
  expect(handed).toEqual(["2: its disk is far slower than those of the other nodes"]);
  state.leads = false;
  pass(1000, [600, 2, 2]);
  expect(health.mayLead).toBe(false);
  pass(301, [2, 2, 2]);
  expect(health.mayLead).toBe(true);
});

test.each<[string, number, [number, number, number]]>([
  ["all disks slow down and recover together", 100, [600, 600, 600]],
  ["only one follower is faster", 100, [600, 2, 600]],
  ["the others are only somewhat faster", 100, [600, 200, 200]],
  ["its disk is slower, but still fast", 100, [50, 1, 1]],
  ["its disk is slow for a few seconds", 9, [600, 2, 2]],
])("a leader stays if %s", (_, count, syncMs) => {
  const pass = disks();
  pass(20, [2, 2, 2]);
  pass(count, syncMs);
  pass(20, [2, 2, 2]);
  expect(handed).toEqual([]);
});

test("a leader stays if its syncs look slow because its main thread is busy", () => {
  idleShare = 0.05;
  longestDelayMs = 300;
  disks()(100, [600, 2, 2]);
  expect(handed).toEqual([]);
});

test("a saturated leader hands over if the delays of its main thread cannot explain its slow syncs", () => {
  idleShare = 0;
  longestDelayMs = 80;
  disks()(20, [600, 2, 2]);
  expect(handed).toEqual(["2: its disk is far slower than those of the other nodes"]);
});

test("a slow leader does not hand back to nodes that have just resigned", () => {
  disks(true)(100, [600, 2, 2]);
  expect(handed).toEqual([]);
});

test("a leader waits for a successor that has caught up, unless its own disk hangs", () => {
  state.pressure = "reserve";
  lagging = [2, 3];
  seconds(10);
  lagging = [2];
  seconds(1);
  expect(handed).toEqual(["3: its disk is full"]);
  lagging = [2, 3];
  syncs.syncingSinceMs = nowMs;
  seconds(60);
  expect(handed).toHaveLength(2);
});
