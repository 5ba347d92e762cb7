// Tests that the metrics of limits have a bounded number of labels.

import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { flowMetrics } from "./flow-metrics.js";

const keys = { open: 1, full: 0, rate_limited: 0, paused: 0, tripped: 0 };
const rows = { keys: 1, groups: 0, nodes: 0, jobs: 0, uses: 0 };

function replica(namespace: string, limits: number, serving: boolean) {
  function* limitMetrics() {
    for (let i = 0; i < limits; i++) yield { namespace, name: `l${i}`, unitsUsed: 1, pending: 2, keys, starts: 3 };
  }
  return { serving, engine: { limitMetrics, flowMetrics: { rows, updates: 5 } } };
}

test("a node reports 500 limits of the shards that it leads by name, and sums the rest", async () => {
  const registry = new Registry();
  flowMetrics(registry, [replica("follower", 1, false), replica("default", 503, true)]);
  await registry.metrics(); // A second scrape must not add to the values of the first.
  const text = await registry.metrics();
  expect(text.match(/^corvo_limit_pending_jobs\{/gm)).toHaveLength(501);
  expect(text).toContain('corvo_limit_pending_jobs{limit="l499"} 2\n');
  expect(text).toContain('corvo_limit_starts_total{limit="_other"} 9\n');
  expect(text).not.toContain("follower");
  expect(text).toContain('corvo_flow_rows{table="keys"} 2\n');
});
