import type { QueueRecord, WorkerRecord } from "@corvo/engine";
import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { queueMetrics, workerMetrics } from "./queue-metrics.js";

const zero = { pending: 0, active: 0, held: 0, completed: 0, dead: 0, scheduled: 0, retrying: 0, cancelled: 0 };

/** Text of all series, and how often other work ran meanwhile. */
async function scrape(registry: Registry): Promise<{ text: string; turns: number }> {
  let turns = 0;
  let next = setImmediate(function turn() {
    turns++;
    next = setImmediate(turn);
  });
  const text = await registry.metrics();
  clearImmediate(next);
  return { text, turns };
}

test("100,000 queues leave turns of the event loop to others, and all jobs are counted", async () => {
  const registry = new Registry();
  const queues = Array.from({ length: 100_000 }, (_, i) => ({ ...zero, name: `q${i}`, pending: 2 }) as QueueRecord);
  queueMetrics(registry, [{ eachQueue: () => queues }]);
  for (let page = 0; page < 2; page++) {
    const { text, turns } = await scrape(registry);
    expect(text).toContain("corvo_queues_total 100000\n");
    expect(text).toContain('corvo_jobs{state="pending"} 200000\n');
    expect(text).toContain('corvo_queue_jobs{queue="q499",state="pending"} 2\n');
    expect(text).toContain('corvo_queue_jobs{queue="_other",state="pending"} 199000\n');
    expect(text).not.toContain('queue="q500"');
    expect(turns).toBeGreaterThan(2);
  }
});

test.each([2, 502])("no job of %i queues is missing if one of them is named _other", async (length) => {
  const registry = new Registry();
  const queues = Array.from({ length }, (_, i) => ({ ...zero, name: i ? `q${i}` : "_other", dead: 1 }) as QueueRecord);
  queueMetrics(registry, [{ eachQueue: () => queues }]);
  const series = (await registry.metrics()).matchAll(/^corvo_queue_jobs\{.*\} (\d+)$/gm);
  expect([...series].reduce((sum, [, jobs]) => sum + Number(jobs), 0)).toBe(length);
});

test("workers are counted once for both series", async () => {
  const registry = new Registry();
  const workers = Array.from({ length: 50_000 }, (_, i) => ({ lastHeartbeatMs: 1_000_000 - i * 10 }) as WorkerRecord);
  let reads = 0;
  workerMetrics(registry, [
    {
      logTimeMs: 1_000_000,
      eachWorker() {
        reads++;
        return workers;
      },
    },
  ]);
  const { text } = await scrape(registry);
  expect(text).toContain("corvo_workers_registered 50000\n");
  expect(text).toContain("corvo_workers_active 30001\n");
  expect(reads).toBe(1);
});
