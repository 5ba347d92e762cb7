// Adds changes of waiting jobs to a random program of any kind.

import { payloads, priorities, randomJobSpec, some } from "./program-parts.js";
import { Rng } from "./random.js";
import type { Spec, Step } from "./spec.js";

/** A change by key starts its entry, so that the key still belongs to the job for which it was chosen. */
export function withChanges(generate: (seed: number, steps: number) => Step[]) {
  return (seed: number, steps: number): Step[] => {
    const rng = new Rng(seed ^ 0xc4a9);
    return generate(seed, steps).map(({ move, specs }) => {
      const namespace = specs.at(-1)?.namespace;
      const byKey =
        specs[0]?.do !== "leadership" && rng.oneIn(3) ? rng.pick(["unique", "idempotency"] as const) : undefined;
      const first = byKey ? [{ ...randomChange(rng), byKey, namespace }] : [];
      const byId = () => ({ ...randomChange(rng), namespace, requestId: rng.oneIn(6) ? "c1" : undefined });
      return { move, specs: [...first, ...specs, ...some(rng, 0, 1, byId)] };
    });
  };
}

function randomChange(rng: Rng): Extract<Spec, { do: "change" }> {
  const among = rng.pick(["pending", "pending", "scheduled", "scheduled", "held"] as const);
  const time = rng.pick([
    {},
    { delayMs: rng.pick([0, 1, 1_000, 30_000]) },
    { scheduledInMs: rng.pick([-1_000, 0, 0.25, 500, 30_000]) },
  ]);
  return {
    do: "change",
    job: rng.oneIn(5) ? randomJobSpec(rng) : { among, n: rng.below(50) },
    ...time,
    priority: rng.oneIn(2) ? rng.pick(priorities) : "",
    payload: rng.oneIn(3) ? rng.pick(payloads) : "",
  };
}
