import { expect, test } from "vitest";
import { shardOfQueue } from "./shards.js";

const shardOf = (name: string, shards: number): number => shardOfQueue(new TextEncoder().encode(name), shards);

test("a queue is in the shard that FNV-1a says, with every number of shards", () => {
  // 0x811c9dc5, 0xe40c292c and 0xbf9cf968 are the published values for these texts.
  expect(["", "a", "foobar"].map((name) => shardOf(name, 2 ** 32))).toEqual([0x811c9dc5, 0xe40c292c, 0xbf9cf968]);
  expect([1, 2, 3, 4, 16].map((shards) => shardOf("foobar", shards))).toEqual(
    [1, 2, 3, 4, 16].map((shards) => 0xbf9cf968 % shards),
  );
});
