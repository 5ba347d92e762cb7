// Generates random programs in which running jobs add many children under budgets and write output, and in which
// operators hold jobs, decide about holds that may have ended, and retry jobs.

import { randomProgram } from "./program.js";
import { queues, randomFence, randomJobSpec, some } from "./program-parts.js";
import { Rng } from "./random.js";
import type { JobSpec, Spec, Step } from "./spec.js";

const weights = { enqueue: 8, commit: 20, budget: 6, jobVerb: 12, tick: 10, pause: 0, limit: 1, schedule: 0 };

/** Most moves of the program's clock are short, so that leases last for a while. */
export function randomFamilyProgram(seed: number, steps: number): Step[] {
  const rng = new Rng(seed ^ 0x57e9);
  return randomProgram(seed, steps, weights).map(({ move, specs }) => ({
    move: rng.oneIn(4) ? move : { byMs: rng.pick([0, 1, 99, 100]) },
    specs: [...specs, { ...randomSpec(rng), namespace: specs.at(-1)?.namespace }],
  }));
}

function randomSpec(rng: Rng): Spec {
  const job = (among: JobSpec["among"]): JobSpec => (rng.oneIn(10) ? randomJobSpec(rng) : { among, n: rng.below(12) });
  switch (rng.weighted({ fetch: 6, output: 3, hold: 2, decide: 4, retry: 3, budget: 1, spend: 4 })) {
    case "fetch":
      return {
        do: "fetchBatch",
        count: 3,
        from: { queues: [...queues], workerId: "w1", hostname: "", leaseDuration: 60 },
      };
    case "output": {
      const items = some(rng, 1, 4, () => ({
        kind: rng.pick(["log", "text"]),
        text: `${rng.below(10)}`.repeat(rng.pick([1, 1500])),
      }));
      return { do: "appendOutput", job: job("active"), fence: randomFence(rng), resent: rng.below(3), items };
    }
    case "budget": {
      const budget = {
        scope: "queue",
        target: rng.pick(queues),
        of: "default",
        perJobUsd: 1.5,
        onExceed: "hold",
      } as const;
      return { do: "command", command: { verb: "setBudget", ...budget } };
    }
    case "spend": {
      const update = { job: job("active"), fence: "right", progress: "", checkpoint: "" } as const;
      return { do: "heartbeat", jobs: [{ ...update, usage: { costUsd: 1 } }] };
    }
    case "hold":
      return { do: "onJob", job: job(rng.pick(["pending", "held"])), command: { verb: "hold" } };
    case "decide": {
      const command = { verb: rng.pick(["approve", "approve", "reject"] as const), note: rng.pick(["", "why"]) };
      return { do: "onJob", job: job("held"), holdsAgo: rng.pick([0, 0, 1, undefined]), command };
    }
    case "retry": {
      const ifState = rng.oneIn(3) ? ["active", "scheduled", "dead", "cancelled"] : [];
      return { do: "onJob", job: job(rng.pick(["dead", "active"])), command: { verb: "retry", ifState } };
    }
  }
}
