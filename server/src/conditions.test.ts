import { expect, it } from "vitest";
import { Conditions } from "./conditions.js";
import type { Log } from "./log.js";

function observed() {
  const lines: string[] = [];
  const say = (message: string, facts?: Record<string, unknown>): void =>
    void lines.push(`${message} ${JSON.stringify(facts)}`);
  const log: Log = { debug: say, info: say, warn: say, error: say };
  const replica = {
    overdueMs: { leases: -1000, scheduled: Number.NEGATIVE_INFINITY },
    pending: 3,
    counters: { overloaded: 7 },
  };
  const view = { overflows: 1, lag: 900 };
  const clock = { offsetMs: 0 };
  return { lines, replica, view, clock, conditions: new Conditions({ replica, view, clock }, log) };
}

it("the runbook's messages are logged when their conditions begin, and every ten seconds while they last", () => {
  const { lines, replica, view, conditions } = observed();
  conditions.check();
  expect(lines).toEqual([]);

  replica.counters.overloaded += 5;
  view.overflows++;
  conditions.check();
  expect(lines.splice(0)).toEqual([
    'raft apply overloaded {"refused":5,"pending":3}',
    expect.stringMatching(/^sqlite mirror queue full; dropping mirror updates .*"lag_entries":900/),
  ]);
  conditions.check();
  expect(lines).toEqual([]);

  for (let i = 0; i < 20; i++) {
    replica.counters.overloaded++;
    conditions.check();
  }
  expect(lines.splice(0).length).toBe(2);
});

it("work that is due and not done is an error, but not right after the process was suspended", () => {
  const { lines, replica, conditions } = observed();
  replica.overdueMs = { leases: 60_000, scheduled: 60_000 };
  conditions.check();
  replica.overdueMs = { leases: 0, scheduled: 0 };
  conditions.check();
  expect(lines).toEqual([]);

  replica.overdueMs = { leases: 7000, scheduled: 4000 };
  for (let i = 0; i < 3; i++) conditions.check();
  expect(lines.splice(0)).toEqual([expect.stringMatching(/^reclaim expired leases \{"error":"overdue for 7 s/)]);
  replica.overdueMs = { leases: 0, scheduled: 9000 };
  for (let i = 0; i < 3; i++) conditions.check();
  expect(lines).toEqual([expect.stringMatching(/^promote scheduled jobs \{"error":"overdue for 9 s/)]);
});

it("a clock that differs from those of the other nodes is a warning, once an hour", () => {
  const { lines, clock, conditions } = observed();
  clock.offsetMs = -900;
  conditions.check();
  conditions.check();
  expect(lines).toEqual([]);
  clock.offsetMs = -61_000;
  for (let second = 0; second < 3601; second++) conditions.check();
  expect(lines).toEqual([expect.stringMatching(/^the clock of this node differs .*"seconds":-61,/)]);
});
