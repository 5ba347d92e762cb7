// Tests that one node's wrong clock does not change the cluster's time.

import { expect, test } from "vitest";
import { FakeClock } from "../../test/fake-clock.js";
import { ClusterClock } from "./cluster-clock.js";

/** Creates a node whose wall clock can be wrong. `others` has the errors of the other nodes' clocks. */
function nodeWith(others: number[]) {
  const clock = new FakeClock();
  let errorMs = 0;
  const node = { nowMs: () => clock.nowMs() + errorMs, monotonicMs: () => clock.monotonicMs() };
  const time = new ClusterClock({ ...node, after: () => () => {}, soon: () => {} });
  const report = () => others.forEach((ms, i) => void time.observe(i + 2, clock.nowMs() + ms));
  report();
  return { clock, time, report, set: (ms: number) => void (errorMs = ms), error: () => time.nowMs() - clock.nowMs() };
}

test("the own clock counts while it is one of the right ones, however the network delays reports", () => {
  const { error, set, time } = nodeWith([-3, -8]);
  for (const ms of [0, -40, 40]) {
    set(ms);
    expect([error(), time.offsetMs]).toEqual([ms, 0]);
  }
});

test("a clock that somebody sets changes nothing, from the first moment on", () => {
  const { clock, error, set, time } = nodeWith([0, 0]);
  set(3_600_000);
  expect([error(), time.offsetMs]).toEqual([50, 3_599_950]);
  clock.advance(900);
  expect(error()).toBe(50);
  set(-3_600_000);
  expect(error()).toBe(-50);
});

test("one wrong clock among the others changes nothing", () => {
  const { error, set } = nodeWith([-86_400_000, 0]);
  expect(error()).toBe(0);
  set(5000);
  expect(error()).toBe(50);
});

test("with one other member nobody knows who is right, and silent members are forgotten", () => {
  const { clock, error, set, time } = nodeWith([5000]);
  expect(error()).toBe(0);
  time.observe(3, clock.nowMs() + 5000);
  expect(error()).toBe(4950);
  clock.advance(61_000);
  time.observe(3, clock.nowMs() + 5000);
  expect(error()).toBe(0);
  set(10);
  expect(error()).toBe(10);
});
