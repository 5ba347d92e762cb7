// Tests how the shard leaders are balanced over the healthy nodes.

import { expect, test } from "vitest";
import type { NodeInGroup } from "../cluster/group-facts.js";
import { nextMove } from "./spread.js";

const healthy = {
  voter: true,
  rejoining: false,
  isReachable: true,
  wasSeen: true,
  hasStopped: false,
  isBehind: false,
  mayLead: true,
};

/** Makes all moves on the nodes a, b and c. `leaders` has one letter for each shard, and c has `fault` in the last one. */
function spread(leaders: string, fault: Partial<NodeInGroup> = {}): string {
  const groups = [...leaders].map((leader, shard) => ({
    leader: leader === "-" ? undefined : leader,
    nodes: [..."abc"].map((name) => ({
      name,
      ...healthy,
      ...(name === "c" && shard === leaders.length - 1 && fault),
    })),
  }));
  for (let moves = 0, move = nextMove(groups); move !== undefined; move = nextMove(groups)) {
    expect(++moves, "no shard has to move twice").toBeLessThan(leaders.length);
    groups[move.shard].leader = move.to;
  }
  return groups.map(({ leader = "-" }) => leader).join("");
}

test("leaders are spread evenly, and shard 0 stays where it is", () => {
  expect(spread("aaa")).toBe("acb");
  expect(spread("cccc")).toBe("ccba");
  expect([...spread("b".repeat(16))].sort().join("")).toBe("aaaaabbbbbbccccc");
});

test("an even spread stays as it is", () => {
  for (const leaders of ["ab", "cab", "abcb", "aabbc"]) expect(spread(leaders)).toBe(leaders);
});

test.each([{ voter: false }, { rejoining: true }, { isReachable: false }, { isBehind: true }, { mayLead: false }])(
  "a node with %o in one shard gets no shard and loses those that it leads",
  (fault) => {
    expect(spread("aaaa", fault)).toBe("aabb");
    expect(spread("acab", fault)).toBe("abab");
  },
);

test("nothing moves while a shard has no leader", () => {
  expect(spread("aaa-")).toBe("aaa-");
});
