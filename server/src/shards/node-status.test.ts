// Tests when another node counts as reachable in the cluster status.

import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { isReachable } from "../cluster/group-facts.js";

test.each([
  ["was just heard", 0, true, true],
  ["was just heard, and its process has ended since", 0, false, false],
  ["is silent on open connections", 2000, true, false],
])("a member that %s", (_, agoMs, isConnected, reachable) => {
  const clock = new ManualClock();
  const lastSeenMs = clock.monotonicMs() - agoMs;
  const peers = { lastSeenMs: () => lastSeenMs, isConnected: () => isConnected };
  expect(isReachable({ self: { id: 1 }, peers, clock } as never, 2)).toBe(reachable);
});
