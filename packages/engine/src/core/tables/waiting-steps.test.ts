import { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { expect, test } from "vitest";
import type { Queue } from "./queues.js";
import { SortedNumbers } from "./sorted-numbers.js";
import { stepPattern, WaitingSteps } from "./waiting-steps.js";

test.each([
  ["charge-card", "charge-card"],
  ["translate/17", "translate/*"],
  ["notify-2/alice/email", "notify-*/*"],
  ["send-user42", "send-user*"],
  ["round 3 of 12", "round * of *"],
  ["remind-2026-05-01T09:30:00Z", "remind-*"],
  ["ship-550e8400-abcd-41d4-a716-446655440000", "ship-*"],
  ["after job_18a3f7c2e41b9a", "after job_*"],
  ["commit-ab1234", "commit-*"],
  ["refund-ch_3MqL8w2eZvKY", "refund-ch_*"],
  ["invite:ada.park@example.com", "invite:*"],
])("the step %s has the pattern %s", (name, pattern) => {
  expect([stepPattern(name), stepPattern(pattern)]).toEqual([pattern, pattern]);
});

test("numbers stay sorted across blocks, whatever the order of changes", () => {
  const numbers = new SortedNumbers();
  const all = Array.from({ length: 5000 }, (_, i) => (i % 3 === 0 ? 400 : (i * 7919) % 1000));
  for (const value of all) numbers.add(value);
  for (const value of all.splice(500, 4000)) numbers.remove(value);
  expect(Array.from({ length: numbers.size }, (_, i) => numbers.at(i))).toEqual(all.sort((a, b) => a - b));
  for (let value = 0; value <= 1000; value++) {
    const below = all.filter((one) => one < value);
    expect([numbers.countBelow(value), numbers.highestBelow(value)]).toEqual([below.length, below.at(-1)]);
  }
});

const queue = {} as Queue;
const step = (name: string, sinceMs = 0) => ({ name, kind: WaitKind.SIGNAL, sinceMs });
const groups = (index: WaitingSteps) =>
  Array.from(index.groupsOf(queue), ({ pattern, sinceMs }) => [pattern, sinceMs.size, sinceMs.at(0)]);

test("a job counts once in a group, from the start of its oldest step that is still open", () => {
  const index = new WaitingSteps();
  index.set(7, queue, [step("a/2", 30), step("a/0", 10), step("b", 5), step("a/1", 20)]);
  expect(groups(index)).toEqual([
    ["b", 1, 5],
    ["a/*", 1, 10],
  ]);
  for (const name of ["a/1", "a/0", "b"]) index.finish(7, name);
  expect(groups(index)).toEqual([["a/*", 1, 30]]);
  index.finish(7, "a/2");
  expect([groups(index), index.jobsIn(queue)]).toEqual([[], 0]);
});

test("a queue has a limited number of groups, and still counts every job", () => {
  const index = new WaitingSteps();
  const word = (n: number): string => String(n).replace(/\d/g, (digit) => "klmnopqrst"[Number(digit)]);
  for (let row = 0; row < 1500; row++) index.set(row, queue, [step(`send-${word(row)}`, row)]);
  expect([groups(index).length, groups(index).at(-1), index.jobsIn(queue)]).toEqual([1001, ["", 500, 1000], 1500]);
});
