// Tests when the conditions of a queue claim to have begun, which the log shows as their duration.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { expect, it } from "vitest";
import { queueRows } from "./jobs.js";
import { evaluate, type Queue } from "./row.js";

const minuteMs = 60_000;
const nowMs = 1000 * minuteMs + 30_000;

/** Returns for how long a queue with these numbers of pending jobs, one for each minute, is said to have grown. */
function growingForMs(ageMs: number, trend: number[]): number {
  const queue = { pending: trend.at(-1), enqueuedPerSecond: 1, startedPerSecond: 0, createdMs: nowMs - ageMs };
  const source = { queue, nowMs, reads: { pendingTrend: () => trend } } as unknown as Queue;
  const [{ condition }] = evaluate(queueRows.find(({ kind }) => kind === ConditionKind.GROWING)!, source);
  return nowMs - timestampMs(condition.since!);
}

it("dates a queue's growth from the minute in which it began, and never from before the queue existed", () => {
  expect(growingForMs(21_000, [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 500])).toBe(21_000);
  expect(growingForMs(60 * minuteMs, [7, 7, 7, 7, 7, 7, 7, 7, 200, 300, 500])).toBe(2 * minuteMs + 30_000);
  expect(growingForMs(60 * minuteMs, [1, 2, 3, 4, 5, 6, 7, 8, 200, 300, 500])).toBe(9 * minuteMs + 30_000);
});
