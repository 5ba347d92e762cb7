// Tests that a read is confirmed only by a round that began after the read arrived.

import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { ReadRounds } from "./read-rounds.js";

test("reads share a round that begins after them", async () => {
  const running: ((confirmed: boolean) => void)[] = [];
  const rounds = new ReadRounds(new ManualClock(), () => new Promise((resolve) => running.push(resolve)));
  const first = rounds.wait();
  const [second, third] = [rounds.wait(), rounds.wait()];
  expect(running.length).toBe(1);
  running[0](true);
  expect(await first).toBe(true);
  expect(running.length).toBe(2);
  running[1](false);
  expect(await Promise.all([second, third])).toEqual([false, false]);
  void rounds.wait();
  expect(running.length).toBe(3);
});
