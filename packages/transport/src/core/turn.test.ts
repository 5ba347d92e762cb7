import { afterEach, expect, test, vi } from "vitest";
import { Turn } from "./turn.js";

afterEach(() => vi.restoreAllMocks());

test("long work of many requests takes one step in a turn of the event loop, and principals take turns", async () => {
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  let order = "";
  const work = async (principal: string): Promise<void> => {
    await new Turn(principal).next();
    nowMs += 150;
    order += principal;
  };
  const all = Promise.all([..."aaaab"].map(work));
  const lengths = new Set<number>();
  while (order.length < 5) {
    await new Promise(setImmediate);
    lengths.add(order.length);
  }
  await all;
  expect(order).toBe("aabaa");
  expect([...lengths]).toEqual([1, 2, 3, 4, 5]);
});
