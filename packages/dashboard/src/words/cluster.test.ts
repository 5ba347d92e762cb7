import { expect, test } from "vitest";
import { shardFacts } from "./cluster.js";

test("which node leads each shard, and its load", () => {
  const of = (...leaders: string[]) =>
    shardFacts({
      groups: leaders.map((leaderId, shard) => ({ shard, leaderId, eventsPerSecond: 840.2 * shard })) as never,
    });
  expect(of()).toEqual([]);
  expect(of("b", "")).toEqual([
    ["Shard 0", "b leads, 0 events/s"],
    ["Shard 1", "no leader, 840 events/s"],
  ]);
});
