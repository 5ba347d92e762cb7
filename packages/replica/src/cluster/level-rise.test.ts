import { ManualClock } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { LevelRise, type LevelRiseOptions } from "./level-rise.js";

test("the leader reports each countdown once, and the level rises when it has said", () => {
  const clock = new ManualClock();
  const level = { written: 1, known: { max: 2, waitMs: 10_000 } };
  const onLevelCountdown = vi.fn();
  const rise = new LevelRise({
    replica: { serving: true, engine: { level: 1, memberRecords: () => [] }, level, submitInternal() {} },
    raft: { id: 1, nodes: { voters: [1, 2], learners: [], votersOutgoing: [] } },
    clock,
    isReachable: () => true,
    onLevelCountdown,
  } as unknown as LevelRiseOptions);
  // The other node is upgraded, downgraded and upgraded again.
  for (const levelMax of [1, 2, 1, 2]) {
    rise.observe(2, levelMax);
    clock.advance(1000);
  }
  expect(onLevelCountdown.mock.calls).toEqual([
    [2, 9750],
    [2, 9750],
  ]);
  clock.advance(8750);
  expect(level.written).toBe(1);
  clock.advance(250);
  expect(level.written).toBe(2);
});
