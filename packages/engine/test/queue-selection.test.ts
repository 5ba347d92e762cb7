// How the queues of a queue set share many workers. The shared cases of the SDKs test the order that one worker sees.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import { describe, expect, it } from "vitest";
import type { QueueSelection } from "../src/index.js";
import { Bench } from "./kit.js";

describe.each([
  { set: "a few names", others: [] },
  { set: "a pattern", others: [{ queue: "", pattern: "other.*", weight: 0 }] },
])("in a set with $set, queue b has three times the weight of queue a", ({ others }) => {
  /** Returns a function that plays rounds of concurrent fetches for ten jobs each, and returns the share of `a`. */
  function workers(count: number) {
    const selectors = [{ queue: "a", pattern: "", weight: 1 }, { queue: "b", pattern: "", weight: 3 }, ...others];
    const bench = new Bench();
    for (const queue of ["a", "b"]) {
      const w = new Writer(64);
      encodeEnqueueRequest(w, { queue });
      bench.apply({ verb: Verb.ENQUEUE, body: w.view() });
    }
    const selection = bench.engine.selectQueues({ selectors, strict: false }) as QueueSelection;
    return (rounds: number, available: Record<string, number> = { a: 10, b: 10 }): number => {
      let fromA = 0;
      for (let round = 0; round < rounds; round++)
        for (const { queues, finish } of Array.from({ length: count }, () => selection.choose(10, 0))) {
          const [first, second] = queues;
          const shares: [string, number][] = [
            [first, available[first]],
            [second, 10 - available[first]],
          ];
          const leased = new Map(shares.filter(([, jobs]) => jobs > 0));
          fromA += leased.get("a") ?? 0;
          finish(leased);
        }
      return fromA / (10 * count * rounds);
    };
  }

  it.each([1, 50])("a gets a quarter of %i workers", (count) => {
    expect(workers(count)(100)).toBeCloseTo(0.25, 1);
  });

  it.each([0, 1])("a saves up nothing while it has %i jobs for each fetch", (a) => {
    const shareOfA = workers(1);
    shareOfA(1000, { a, b: 10 });
    expect(shareOfA(100)).toBeCloseTo(0.25, 1);
  });
});
