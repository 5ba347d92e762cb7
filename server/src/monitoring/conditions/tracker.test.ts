// Tests when the start and the end of a condition are logged.

import { ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { ManualClock } from "@corvo/protocol";
import { expect, it } from "vitest";
import { logTo } from "../../util/log.js";
import { evaluate, type Found, warning } from "./row.js";
import { Tracker } from "./tracker.js";

/** Returns a function that checks once a second for so many seconds, and returns the new lines of the log. */
function tracking() {
  const lines: string[] = [];
  const clock = new ManualClock();
  const tracker = new Tracker(
    logTo((level, message, facts = {}) => lines.push([level, message, ...Object.values(facts)].join(" "))),
    clock,
  );
  return (seconds: number, find: () => Found[] = () => []): string[] => {
    for (let i = 0; i < seconds; i++) {
      clock.advance(1000);
      tracker.update(evaluate({ kind: ConditionKind.DISK_LOW, severity: warning, area: "disk", find }, undefined));
    }
    return lines.splice(0);
  };
}

const [starts, ends] = ["warn low disk_low", "info a condition is no longer reported disk_low"];

it("logs a condition that comes and goes twice, and then only when it has stayed away for a minute", () => {
  const after = tracking();
  let isLow = false;
  expect(after(200, () => ((isLow = !isLow) ? [{ message: "low" }] : []))).toEqual([starts, `${ends} 1s`, starts]);
  expect(after(59)).toEqual([]);
  expect(after(1)).toEqual([`${ends} 3m17s`]);
});

it("leaves out a brief condition, and waits for the longest delay that it has had", () => {
  const after = tracking();
  const low = (logAfterMs: number) => () => [{ message: "low", logAfterMs }];
  expect([after(2, low(3000)), after(1), after(10, low(60_000)), after(15, low(3000))].flat()).toEqual([]);
  expect(after(40, low(3000))).toEqual([starts]);
});

it("logs twenty conditions of one kind, and says that there are more", () => {
  const after = tracking();
  const lines = after(5, () => Array.from({ length: 1000 }, (_, i) => ({ message: "low", subject: `q${i}` })));
  expect(lines.slice(19)).toEqual([`${starts} q19 further problems of this kind are not logged`]);
  expect(after(5)).toHaveLength(20);
});
