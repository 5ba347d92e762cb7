// Tests that a leader's lease always expires before another node can be elected.

import { expect, test } from "vitest";
import { LeaderLease, LeaderLeaseTimes } from "./leader-lease.js";

/** Creates a lease whose time, timer and majority the test controls. */
function leased(times = new LeaderLeaseTimes()) {
  const world = { nowMs: 0, timer: undefined as (() => void) | undefined, rounds: [] as ((yes: boolean) => void)[] };
  const after = (_: number, run: () => void) => {
    world.timer = run;
    return () => {
      world.timer = undefined;
    };
  };
  const confirm = () => new Promise<boolean>((resolve) => world.rounds.push(resolve));
  const lease = new LeaderLease({ monotonicMs: () => world.nowMs, after }, confirm, times);
  const respond = async (round: number, yes: boolean): Promise<boolean> => {
    await Promise.resolve(world.rounds[round](yes));
    return world.nowMs < lease.untilMs;
  };
  return { world, lease, answer: respond };
}

test("a lease ends before the others can elect a leader, also when their answer is read after a pause", async () => {
  const { world, lease, answer: response } = leased();
  lease.follow(true);
  expect(lease.untilMs).toBeLessThan(0);
  expect(await response(0, true)).toBe(true);
  world.nowMs = 200;
  world.timer?.();
  world.nowMs += 1000;
  expect(await response(1, true)).toBe(false);
  world.timer?.();
  expect(await response(2, false)).toBe(false);
  world.timer?.();
  expect(await response(3, true)).toBe(true);
});

test("only a leader asks, with one timer", () => {
  const { world, lease } = leased();
  for (const leads of [false, true, true, false]) lease.follow(leads);
  lease.stop();
  lease.follow(true);
  expect([world.rounds.length, world.timer]).toEqual([1, undefined]);
});

test("a lease is shorter than the shortest election timeout of any node, and never longer than 900 ms", async () => {
  const times = new LeaderLeaseTimes();
  const { world, lease, answer: response } = leased(times);
  for (const timeoutMs of [5000, 0]) times.consider(timeoutMs);
  lease.follow(true);
  await response(0, true);
  expect(lease.untilMs).toBe(900);
  world.nowMs = 1000;
  world.timer?.();
  for (const timeoutMs of [300, 1000]) times.consider(timeoutMs);
  await response(1, true);
  expect(lease.untilMs).toBe(1270);
});
