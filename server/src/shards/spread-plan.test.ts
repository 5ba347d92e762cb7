import { expect, test } from "vitest";
import { bestMove, type Layout, SpreadPlan } from "./spread-plan.js";

/** `leaders` has a letter for each shard. */
const layout = (leaders: string, loads: readonly number[] = [], takers = "abc"): Layout => ({
  shards: [...leaders].map((leader, shard) => ({ leader, load: loads[shard] ?? 0 })),
  takers: [...takers],
});
const withMove = (leaders: string, { shard, to }: { shard: number; to: string }): string =>
  [...leaders].with(shard, to).join("");

/** The leaders when no move is left. */
function settled(from: string, loads?: readonly number[], takers?: string): string {
  let leaders = from;
  for (let moves = 0; moves <= 2 * from.length; moves++) {
    const move = bestMove(layout(leaders, loads, takers));
    if (move === undefined) return leaders;
    leaders = withMove(leaders, move);
  }
  throw new Error(`the moves from ${from} do not end with the loads ${loads}`);
}

/** Seconds at which shards move while a plan runs for an hour. */
function movesInHour(from: string, loadsAt: (second: number, leaders: string) => number[]): number[] {
  const plan = new SpreadPlan();
  const seconds: number[] = [];
  for (let second = 1, leaders = from; second <= 3600; second++) {
    const move = plan.next(layout(leaders, loadsAt(second, leaders)), second * 1000);
    if (move === undefined) continue;
    plan.tried(move.shard, second * 1000);
    leaders = withMove(leaders, move);
    seconds.push(second);
  }
  return seconds;
}

test.each([
  ["idle shards spread, and the node that answers calls gets fewer", "aaaa", [], "abcb"],
  ["two busy shards of one node part", "abcb", [0, 5000, 0, 5000], "accb"],
  ["a busy shard leaves the node that answers calls", "aabc", [0, 5000, 0, 0], "abbc"],
  ["the only busy shard stays, and so does an idle one beside it", "abcb", [0, 5000, 0, 0], "abcb"],
  ["the first shard stays, however busy it is", "abcb", [9000, 0, 0, 0], "abcb"],
  ["small loads move nothing", "abcb", [0, 60, 0, 60], "abcb"],
  ["a small gain moves nothing", "abcb", [5000, 5000, 4000, 5000], "abcb"],
])("%s", (_, from, loads, to) => expect(settled(from, loads)).toBe(to));

test("a node that should not lead gets no shard", () => {
  expect(settled("aaaa", [], "ac")).toBe("accc");
  expect(settled("abcb", [0, 5000, 0, 5000], "b")).toBe("abcb");
});

test("sixteen shards spread over five nodes", () => {
  const leaders = settled("a".repeat(16), [], "abcde");
  expect([..."abcde"].map((node) => leaders.split(node).length - 1)).toEqual([1, 4, 4, 4, 3]);
});

test("the moves end with any loads, and a tenth more or less of one load brings no shard back", () => {
  const levels = [0, 300, 2000, 9000];
  for (let n = 0; n < levels.length ** 4; n++)
    for (const from of ["aaaa", "abbb", "abcb", "acba"]) {
      const loads = [0, 1, 2, 3].map((shard) => levels[(n >> (2 * shard)) & 3]);
      settled(from, loads);
      const move = bestMove(layout(from, loads));
      if (move === undefined) continue;
      for (const [shard, load] of loads.entries())
        for (const changed of [0.9 * load, 1.1 * load]) {
          const next = bestMove(layout(withMove(from, move), loads.with(shard, changed)));
          expect(next).not.toEqual({ shard: move.shard, to: from[move.shard] });
        }
    }
});

test("one shard moves at a time, and only for a reason that lasts", () => {
  expect(movesInHour("aaaa", () => [])).toEqual([3, 6, 9]);
  expect(movesInHour("abcb", (second) => (second % 3 === 0 ? [] : [0, 5000, 0, 5000]))).toEqual([]);
});

test("a load that follows the moves moves each shard once in five minutes at most", () => {
  const seconds = movesInHour("abcb", (_, leaders) =>
    [...leaders].map((leader) => (leaders.split(leader).length > 2 ? 5000 : 0)),
  );
  expect(seconds.length).toBeGreaterThan(10);
  expect(seconds.filter((second) => second > 1800).length).toBeLessThanOrEqual(3 * 6);
});
