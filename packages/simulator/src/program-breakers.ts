// Generates random programs with outages. They are programs with flow control whose limits get circuit breakers that trip
// easily. Each entry also adds, fetches or ends some more jobs, so that keys get through whole outages.

import type { Command } from "./model/command.js";
import { keys, limitNames, randomFlowProgram } from "./program-flow.js";
import { some } from "./program-parts.js";
import { Rng } from "./random.js";
import type { Spec, Step } from "./spec.js";

export function randomBreakerProgram(seed: number, steps: number): Step[] {
  const rng = new Rng(seed ^ 0xb4ea);
  const program = randomFlowProgram(seed, steps);
  const namespace = program[0].specs.at(-1)!.namespace;
  return program.map(({ move, specs }) => ({
    move: "byMs" in move && rng.oneIn(12) ? { byMs: rng.pick([4_999, 5_000, 10_000]) } : move,
    specs: [...specs.map((spec) => withBreaker(rng, spec)), ...some(rng, 1, 4, () => ({ ...work(rng), namespace }))],
  }));
}

function withBreaker(rng: Rng, spec: Spec): Spec {
  if (spec.do !== "command" || spec.command.verb !== "putLimit") return spec;
  const breaker = { breaker: true, breakerFailures: rng.pick([1, 1, 2, 0]), breakerGiveUpMs: rng.pick([0, 0, 6_000]) };
  const capacity = { concurrency: rng.pick([0, 0, 3, 8]), rate: 0, periodMs: 0, burst: 0 };
  return { ...spec, command: { ...spec.command, ...(!rng.oneIn(5) && breaker), ...(!rng.oneIn(6) && capacity) } };
}

function work(rng: Rng): Spec {
  const [name, key] = [rng.pick(limitNames), rng.pick(keys)];
  const job = { among: "active", n: rng.below(10) } as const;
  const steer = (verb: "probeLimitKey" | "resetLimitKey"): Command => ({ verb, name, key });
  switch (rng.weighted({ enqueue: 5, fetch: 10, fail: 7, ack: 5, probe: 8, reset: 1 })) {
    case "enqueue": {
      const flow = rng.oneIn(3) ? undefined : { group: "", limits: [{ name, key, cost: rng.pick([1, 1, 2]) }] };
      return { do: "enqueue", job: { queue: "a", retryBackoff: "none", flow } };
    }
    case "fetch":
      return {
        do: "fetchBatch",
        from: { queues: ["a", "b"], workerId: "w", hostname: "", leaseDuration: 0 },
        count: 3,
      };
    case "fail":
      return { do: "fail", job, fence: "right", error: rng.pick(["down", "slow"]), backtrace: "" };
    case "ack":
      return { do: "ack", item: { job, fence: "right", result: "" }, keepAbsentResult: false };
    case "probe":
      return { do: "command", command: steer("probeLimitKey") };
    case "reset":
      return { do: "command", command: steer("resetLimitKey") };
  }
}
