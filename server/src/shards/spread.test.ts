import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Membership } from "../cluster/membership.js";
import { nodeClock } from "../startup/node-platform.js";
import { spreadLeaders } from "./spread.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("each leader but the first goes to another node, once that has the whole log", () => {
  const asked: string[] = [];
  const current = new Set([1, 2]);
  const membershipOf = (shard: number): Membership => {
    const members = {
      all: () => ["a", "b", "c"].map((name, i) => ({ id: i + 1, name, voter: true })),
      handOver: (to: string) => void asked.push(`${shard} to ${to}`),
      isCurrent: (id: number) => current.has(id),
    };
    const peers = { heardMs: () => nodeClock.monotonicMs() };
    return { takesWrites: true, self: { id: 1, name: "a" }, members, peers } as unknown as Membership;
  };
  const spread = spreadLeaders([0, 1, 2, 3].map(membershipOf));
  vi.advanceTimersByTime(5000);
  expect(asked).toEqual([]);
  current.add(3);
  vi.advanceTimersByTime(5000);
  expect(asked).toEqual(["1 to b", "2 to c"]);
  // They did not take it.
  vi.advanceTimersByTime(5000);
  expect(asked).toHaveLength(4);
  vi.advanceTimersByTime(5000);
  expect(asked).toHaveLength(4);
  vi.advanceTimersByTime(5000);
  expect(asked).toHaveLength(6);
  spread.close();
});
