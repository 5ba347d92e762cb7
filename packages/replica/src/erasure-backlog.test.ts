import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { ErasureBacklog } from "./erasure-backlog.js";

const withinMs = 60_000;

function setUp() {
  const clock = new ManualClock();
  clock.jump(withinMs);
  const backlog = new ErasureBacklog(clock, () => clock.nowMs());
  const update = (erasureIndex: number, deletedSinceMs: number) =>
    backlog.update({ erasureIndex, deletedSinceMs }, withinMs);
  return { clock, backlog, update };
}

test("a deletion counts while a full disk keeps the leader from requesting its erasure", () => {
  const { clock, backlog, update } = setUp();
  update(0, clock.nowMs());
  clock.jump(90_000);
  expect(backlog.ageMs).toBe(90_000);
});

test("the oldest deletion counts until its own erasure has finished", () => {
  const { clock, backlog, update } = setUp();
  for (const [before, index] of [
    [0, 7],
    [7, 9],
  ]) {
    update(before, clock.nowMs());
    clock.jump(30_000);
    update(index, 0);
  }
  const ages = [0, 7, 9].map((index) => {
    backlog.finish(index);
    return backlog.ageMs;
  });
  expect(ages).toEqual([60_000, 30_000, 0]);
});

test("after a restart, an erasure counts from when it was due to be requested", () => {
  const { backlog, update } = setUp();
  update(7, 0);
  expect(backlog.ageMs).toBe(withinMs / 2);
});
