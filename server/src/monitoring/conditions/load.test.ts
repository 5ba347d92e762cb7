// Tests the log lines of a node that is overloaded or late with its timers.

import { expect, it } from "vitest";
import { conditionLog } from "../../../test/condition-log.js";
import { watchLoad } from "./load.js";

function observed() {
  const replica = { overdueMs: { leases: -1000, scheduled: 0 }, pending: 3, counters: { overloaded: 7 } };
  const view = { overflows: 1, lag: 900 };
  const find = watchLoad([{ replica, view }]);
  const { after } = conditionLog();
  return { replica, view, check: (seconds = 1) => after(seconds, () => [...find()]) };
}

it("logs overload and dropped updates once, and when they have stopped for ten seconds", () => {
  const { replica, view, check } = observed();
  expect(check()).toEqual([]);
  replica.counters.overloaded += 5;
  view.overflows++;
  expect(check()).toEqual([
    expect.stringMatching(/^warn raft apply overloaded; rejecting requests .* refused=5 pending=3/),
    expect.stringMatching(
      /^warn the search index is falling behind; search results may be out of date lag_entries=900/,
    ),
  ]);
  expect(check(5)).toEqual([]);
  replica.counters.overloaded++;
  expect(check(20)).toEqual([
    "info the search index is keeping up again duration=1s",
    "info requests are no longer rejected because of overload duration=7s",
  ]);
});

it("logs overdue work as an error, but not right after the process was suspended", () => {
  const { replica, check } = observed();
  replica.overdueMs = { leases: 60_000, scheduled: 60_000 };
  expect(check()).toEqual([]);
  replica.overdueMs = { leases: 0, scheduled: 0 };
  expect(check()).toEqual([]);
  replica.overdueMs = { leases: 7000, scheduled: 4000 };
  expect(check(3)).toEqual([
    expect.stringMatching(/^error expired leases are not being reclaimed on time error=overdue for 7 s/),
  ]);
  replica.overdueMs = { leases: 0, scheduled: 9000 };
  expect(check(3)).toEqual([
    "info expired leases are no longer overdue duration=10s",
    expect.stringMatching(/^error scheduled jobs are not starting on time error=overdue for 9 s/),
  ]);
});
