// Tests that a request stops waiting for a leader when its client disconnects.

import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Membership } from "./membership.js";

test("the wait for a leader ends when its caller has left", async () => {
  const waitsMs: number[] = [];
  const whenLeader = async (ms: number) => (waitsMs.push(ms) < 5 ? undefined : { id: 2 });
  const membership = { nodes: { whenLeader }, self: { id: 1 }, clock: new ManualClock() };
  expect(await Membership.prototype.whenLeader.call(membership, 60_000, () => waitsMs.length < 2)).toBeUndefined();
  expect(waitsMs).toEqual([100, 100]);
});
