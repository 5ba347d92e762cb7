// Tests when a follower counts as behind its leader.

import { expect, test } from "vitest";
import { Lag } from "./lag.js";

test("a node is behind until it has what the leader had, and again when it lacks what that had 5 s ago", () => {
  const lag = new Lag();
  expect(lag.isBehind(10, 0)).toBe(true); // The leader has not reported yet.
  lag.observe(100, 1000);
  expect(lag.isBehind(99, 1500)).toBe(true);
  expect(lag.isBehind(100, 1500)).toBe(false);
  for (let second = 2; second <= 7; second++) lag.observe(100 * second, 1000 * second);
  expect(lag.isBehind(200, 7000)).toBe(false);
  expect(lag.isBehind(199, 7000)).toBe(true);
  expect(lag.isBehind(650, 7000)).toBe(true);
  expect(lag.isBehind(700, 7000)).toBe(false);
});
