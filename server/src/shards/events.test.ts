import { type EventLog, Events } from "@corvo/engine";
import { expect, test } from "vitest";
import { ShardedEvents } from "./events.js";

/** The events of a shard, by their times. */
const logOf = (times: readonly number[]) =>
  ({
    firstSeq: 1,
    get lastSeq() {
      return times.length;
    },
    slot: (seq: number) => seq,
    atMsAt: (slot: number) => times[slot - 1],
  }) as unknown as EventLog;

test("a reader that goes on at another node, which got the events in another order, misses none", () => {
  const times: number[][] = [[], []];
  const events = new ShardedEvents(times.map(logOf), 100, () => 0);
  for (const shard of [1, 0]) {
    times[shard].push(100_000 + shard);
    events.take(shard);
  }
  // The former leader had them the other way around, and the reader has got the first one there.
  expect(events.resumeAfter(1)).toBe(1);
  events.takeOver();
  expect(events.resumeAfter(1)).toBe(0);
  expect(events.resumeAfter(2)).toBe(2);
});

test("events that a busy shard has dropped are gone, also behind an old one of a quiet shard", () => {
  const logs = [new Events(4), new Events(4), new Events(4)];
  const events = new ShardedEvents(logs, 4, () => 0);
  for (let job = 1; job <= 11; job++) {
    const shard = job === 1 ? 0 : 1;
    logs[shard].add(0, job, 0, undefined, 0);
    events.take(shard);
  }
  const jobs: number[] = [];
  for (let seq = events.firstSeq; seq <= events.lastSeq; seq++) jobs.push(events.record(seq).jobSeq);
  expect(jobs).toEqual([8, 9, 10, 11]);
});

test("a reader of pages goes back once at each node, and not because of another reader", () => {
  const events = new ShardedEvents(
    [
      [1, 3],
      [2, 4],
    ].map(logOf),
    100,
    () => 0,
  );
  expect(events.resumeAfter(2, "a")).toBe(0);
  events.pageEnded(2, "a");
  expect(["a", "b", undefined].map((reader) => events.resumeAfter(2, reader))).toEqual([2, 0, 0]);
  events.takeOver();
  expect(events.resumeAfter(2, "a")).toBe(0);
});
