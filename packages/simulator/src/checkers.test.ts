import { describe, expect, test } from "vitest";
import { type Action, checkHistory, type FinalJob, type Operation } from "./checkers.js";

let clockMs = 0;
function op(action: Action, outcome: Operation["outcome"] = "ok"): Operation {
  const invokedMs = (clockMs += 10);
  return { client: "c1", invokedMs, returnedMs: outcome === "unknown" ? Infinity : invokedMs + 5, outcome, action };
}
const grant = (fence: number, attempt = 1) =>
  op({ do: "fetch", grants: [{ jobId: "job_a", payload: "1", attempt, maxRetries: 3, fence, leaseMs: 60_000 }] });
const done: FinalJob = { id: "job_a", payload: "1", state: "completed", attempt: 1 };
const added = () => op({ do: "enqueue", key: "k", payload: "1", jobId: "job_a" });
const acked = (fence: number) => op({ do: "ack", jobId: "job_a", fence });

/** Each history contains one injected violation, which the checker must find. */
const planted: [string, string, Operation[], FinalJob[]][] = [
  ["an acknowledged job is lost", "durability", [added()], []],
  ["a job nobody asked for", "integrity", [], [done]],
  [
    "a job whose enqueue certainly failed",
    "integrity",
    [op({ do: "enqueue", key: "k", payload: "1" }, "failed")],
    [done],
  ],
  ["an altered payload", "integrity", [added()], [{ ...done, payload: "2" }]],
  [
    "two jobs for one key",
    "idempotency",
    [added(), op({ do: "enqueue", key: "k", payload: "1", jobId: "job_b" })],
    [done],
  ],
  ["given out after its ack", "finality", [added(), grant(1), acked(1), grant(2, 2)], [done]],
  ["two accepted acks", "finality", [added(), grant(1), acked(1), acked(0)], [done]],
  ["completed, then not", "finality", [added(), grant(1), acked(1)], [{ ...done, state: "pending" }]],
  ["two leases at a time", "leases", [added(), grant(1), grant(2, 2)], [done]],
  ["one fence twice", "leases", [added(), grant(1), grant(1, 2)], [done]],
  ["an old fence acked", "fencing", [added(), grant(1), grant(2, 2), acked(1)], [done]],
  [
    "an attempt left out",
    "attempts",
    [added(), grant(1), op({ do: "fail", jobId: "job_a", fence: 1, next: "retrying" }), grant(2, 3)],
    [done],
  ],
  [
    "one attempt too many",
    "attempts",
    [added(), ...[1, 2, 3, 4].flatMap((n) => [grant(n, n), op({ do: "fail", jobId: "job_a", fence: n })])],
    [done],
  ],
  [
    "dead too early",
    "attempts",
    [added(), grant(1), op({ do: "fail", jobId: "job_a", fence: 1, next: "dead" })],
    [{ ...done, state: "dead" }],
  ],
];

describe("checkers", () => {
  test.each(planted)("see %s (%s)", (_what, rule, history, final) => {
    expect(checkHistory(history, final).join("\n")).toContain(`${rule}: `);
  });

  test("accept an honest history", () => {
    const history = [
      added(),
      grant(1),
      op({ do: "fail", jobId: "job_a", fence: 1, next: "retrying" }),
      grant(2, 2),
      acked(2),
    ];
    expect(checkHistory(history, [done])).toEqual([]);
  });

  test("read an unknown outcome in favour of the server", () => {
    const enqueue = op({ do: "enqueue", key: "k", payload: "1" }, "unknown");
    expect(checkHistory([enqueue], [])).toEqual([]);
    expect(checkHistory([enqueue], [{ ...done, state: "pending" }])).toEqual([]);
    expect(checkHistory([added(), op({ do: "fetch", grants: [] }, "unknown"), grant(2, 2), acked(2)], [done])).toEqual(
      [],
    );
    expect(
      checkHistory(
        [added(), grant(1), op({ do: "fail", jobId: "job_a", fence: 1 }, "unknown"), grant(2, 2), acked(2)],
        [done],
      ),
    ).toEqual([]);
  });
});
