// Tests that the clocks of a minority do not change the cluster's time.

import { expect, test } from "vitest";
import { FakeClock } from "../../test/fake-clock.js";
import { ClusterClock } from "./cluster-clock.js";

const monthMs = 30 * 86_400_000;

/** Starts node 1, whose clock is off by `errorMs`, and whose log ends five seconds ago. */
function nodeOf(voters: number[], errorMs = 0) {
  const clock = new FakeClock();
  clock.advance(2 * monthMs);
  const logTimeMs = clock.nowMs() - 5000;
  const node = { nowMs: () => clock.nowMs() + errorMs, monotonicMs: () => clock.monotonicMs() };
  const context = { voters: () => voters, logTimeMs: () => logTimeMs };
  const time = new ClusterClock({ ...node, after: () => () => {}, soon: () => {} }, 1, context);
  return {
    clock,
    time,
    /** Lets nodes 2, 3 and so on report clocks with these errors. */
    hear: (...errors: number[]) => errors.forEach((ms, i) => void time.observe(i + 2, clock.nowMs() + ms)),
    set(ms: number) {
      errorMs = ms;
    },
    error: () => time.nowMs() - clock.nowMs(),
  };
}

test("the own clock counts while it is one of the right ones, however the network delays reports", () => {
  const { error, hear, set, time } = nodeOf([1, 2, 3]);
  hear(-3, -8);
  for (const ms of [0, -40, 40]) {
    set(ms);
    expect([error(), time.offsetMs]).toEqual([ms, 0]);
  }
});

test("one wrong clock among the others changes nothing", () => {
  const { error, hear, set } = nodeOf([1, 2, 3]);
  hear(-monthMs, 0);
  expect(error()).toBe(0);
  set(5000);
  expect(error()).toBe(50);
});

test.each([
  ["three voters", [1, 2, 3], [0, 0]],
  ["three voters, of which one has never reported", [1, 2, 3], [0]],
  ["two voters", [1, 2], [0]],
  ["two voters and a learner whose clock is ahead", [1, 2], [0, monthMs]],
])("with %s, a jump counts only when two voters report it", (_, voters, others) => {
  const { clock, error, hear, set, time } = nodeOf(voters);
  hear(...others);
  clock.advance(70_000);
  hear(0);
  for (const ms of [-monthMs, monthMs]) {
    set(ms);
    expect([Math.abs(error()), Math.abs(time.offsetMs)]).toEqual([50, monthMs - 50]);
  }
  hear(monthMs);
  expect(error()).toBe(monthMs);
  set(0);
  hear(0);
  expect(error()).toBe(0);
});

test("a node that starts with a wrong clock and finds only one other voter stays near the time of its log", () => {
  const [ahead, behind] = [nodeOf([1, 2, 3], monthMs), nodeOf([1, 2, 3], -monthMs)];
  for (const { hear } of [ahead, behind]) hear(0);
  expect([ahead.error(), behind.error()]).toEqual([50, -6050]);
});

test("the only voter follows its own clock, also after other nodes have left", () => {
  const { error, hear, set } = nodeOf([1]);
  hear(0, 0);
  set(monthMs);
  expect(error()).toBe(monthMs);
});
