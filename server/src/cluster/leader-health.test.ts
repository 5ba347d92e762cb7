import type { Clock } from "@corvo/protocol";
import { beforeEach, expect, test } from "vitest";
import { LeaderHealth, type LeaderHealthOptions } from "./leader-health.js";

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
const syncs: LeaderHealthOptions["syncs"] = { syncMsLast: 1, syncs: 0, syncingSinceMs: undefined };
const healthy = { diskFull: false, slowestSyncUs: 0 };
let drained: number[] = [];
let handed: string[] = [];
let health: LeaderHealth;

beforeEach(() => {
  Object.assign(state, { connected: [2, 3], called: [2, 3], pressure: "none", leads: true });
  Object.assign(syncs, { syncMsLast: 1, syncs: 0, syncingSinceMs: undefined });
  handed = [];
  drained = [];
  health = new LeaderHealth({
    clock,
    peers: { isConnected: (id) => state.connected.includes(id), isCalledBy: (id) => state.called.includes(id) },
    space: {
      get pressure() {
        return state.pressure;
      },
    },
    syncs,
    isDrained: (id) => drained.includes(id),
    followers: () => (state.leads ? [2, 3] : undefined),
    handOver: (to, why) => handed.push(`${to}: ${why}`),
  });
});

/** Members report, and this node looks at itself. */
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
