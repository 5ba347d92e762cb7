import { expect, test } from "vitest";
import { Effects } from "./effects.js";

/** The kinds of faults in a chain of two steps. `runs`: label, job ID and queue of each job that a worker completes. */
function faultsOf(runs: readonly string[], counts = { live: 0, completed: runs.length }): string[] {
  const effects = new Effects();
  effects.expect({ label: "1/a", cause: "added", queues: ["q"] });
  effects.expect({ label: "1/b", cause: "chain", queues: ["r"], after: ["1/a"] });
  for (const [label, id, queue] of runs.map((run) => run.split(" "))) {
    effects.delivered(label, id, queue);
    effects.completed(label);
  }
  effects.finish([{ name: "q", ...counts }]);
  return [...new Set(effects.faults.map((fault) => fault.split(":")[0]))];
}

const right = ["1/a A q", "1/b B r"];

test("a workflow that runs once and in order has no faults", () => expect(faultsOf(right)).toEqual([]));

test.each([
  ["lost", ["1/a A q"]],
  ["doubled", [...right, "1/b C r"]],
  ["doubled", [...right, "1/b B r"]],
  ["early", ["1/b B r", "1/a A q"]],
  ["misplaced", ["1/a A q", "1/b B q"]],
  ["unknown", [...right, "2/a C q"]],
])("the checker finds what is %s: %j", (fault, runs) => expect(faultsOf(runs)[0]).toBe(fault));

test("the checker finds copies that no worker has got", () => {
  expect(faultsOf(right, { live: 1, completed: 2 })).toEqual(["left over"]);
  expect(faultsOf(right, { live: 0, completed: 3 })).toEqual(["miscounted"]);
});

test("the checker finds two jobs for one idempotency key", () => {
  const effects = new Effects();
  effects.expect({ label: "1/a", cause: "key", queues: ["q", "r"] });
  for (const id of ["A", "A", "B"]) effects.named("1/a", id);
  expect(effects.faults).toEqual(["doubled: 1/a (key, A) is also B"]);
});

test("the checker tells a job that has used its attempts from one that is gone", () => {
  const effects = new Effects();
  effects.finish([{ name: "q", live: 0, completed: 0, dead: 1 }]);
  expect(effects.faults).toEqual(["dead: 1 jobs of q have used all attempts"]);
});
