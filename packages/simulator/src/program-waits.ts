// Generates random programs in which jobs are likely to wait for each other: nearly every job is in one of a few sequences,
// and has dependencies, while operators cancel, retry and move jobs.

import type { NewJob } from "./model/command.js";
import { some } from "./program-parts.js";
import { Rng } from "./random.js";
import type { JobSpec, Spec, Step } from "./spec.js";

const queues = ["a", "b"];

export function randomWaitProgram(seed: number, steps: number): Step[] {
  const rng = new Rng(seed ^ 0xdead);
  return Array.from({ length: steps }, () => ({ move: { byMs: 1 }, specs: some(rng, 1, 3, () => randomSpec(rng)) }));
}

function randomSpec(rng: Rng): Spec {
  const job = (...among: JobSpec["among"][]): JobSpec => ({ among: rng.pick(among), n: rng.below(30) });
  const weights = { enqueue: 5, fetch: 8, ack: 2, fail: 2, cancel: 4, retry: 7, move: 4, approve: 1 };
  switch (rng.weighted(weights)) {
    case "enqueue":
      return { do: "enqueue", job: { ...randomJob(rng), after: some(rng, 0, 2, () => job("pending", "any")) } };
    case "fetch":
      return { do: "fetchBatch", count: 3, from: { queues, workerId: "w1", hostname: "", leaseDuration: 60 } };
    case "ack":
      return { do: "ack", item: { job: job("active"), fence: "right", result: "" }, keepAbsentResult: false };
    case "fail":
      return { do: "fail", job: job("active"), fence: "right", error: "boom", backtrace: "", final: true };
    case "cancel":
      return { do: "onJob", job: job("pending"), command: { verb: "cancel" } };
    case "retry":
      return {
        do: "onJob",
        job: job("dead", "cancelled"),
        command: { verb: "retry" },
      };
    case "move":
      return { do: "onJob", job: job("any"), command: { verb: "move", queue: rng.pick(queues) } };
    case "approve":
      return { do: "onJob", job: job("held"), command: { verb: "approve", note: "" } };
  }
}

function randomJob(rng: Rng): NewJob {
  const mode = rng.oneIn(10) ? "cancel" : "";
  const sequence = { key: rng.pick(["s1", "s2"]), mode, maxDelayMs: 0, size: 0, holdOnFailure: rng.oneIn(5) } as const;
  // The payload tells `workflow-invariants.ts` that the job is not the callback of a batch.
  return {
    queue: rng.pick(queues),
    payload: '"linked"',
    flow: rng.oneIn(5) ? undefined : { limits: [], group: "", sequence },
  };
}
