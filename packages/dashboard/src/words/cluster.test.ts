import { expect, test } from "vitest";
import { shardLeaders } from "./cluster.js";

test("which node leads which shards", () => {
  const of = (...leaders: string[]) =>
    shardLeaders({ groups: leaders.map((leaderId, shard) => ({ shard, leaderId })) as never });
  expect(of()).toBeUndefined();
  expect(of("b", "a", "", "b")).toBe("no leader: 2; a: 1; b: 0, 3");
});
