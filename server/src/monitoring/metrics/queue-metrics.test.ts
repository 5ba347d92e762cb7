// Tests that the metrics of very many queues and workers are complete, and do not block the event loop.

import { type MeasuredQueue, type QueueRecord, QueueTotals, type WorkerRecord } from "@corvo/engine";
import { expect, test } from "vitest";
import { type MeasuredShard, queueMetrics } from "./queue-metrics.js";

const nowMs = 1_000_000;
const noJobs = {
  pending: 0,
  active: 0,
  held: 0,
  completed: 0,
  dead: 0,
  scheduled: 0,
  retrying: 0,
  cancelled: 0,
  waiting: 0,
  rollingBack: 0,
  parked: 0,
};

/** Returns the text of all series, and how often other work ran meanwhile. */
async function scrape(queues: MeasuredQueue[], workers: WorkerRecord[]): Promise<{ text: string; turns: number }> {
  const engine = {
    logTimeMs: nowMs,
    measured: { ofOtherQueues: new QueueTotals() } as MeasuredShard["replica"]["engine"]["measured"],
    measuredQueues: () => queues,
    eachWorker: () => workers,
    workerOrder: () => "" as const,
    queueDemand: (_name: string, _nowMs: number, max = 0) => ({ active: 1, runnable: max, simulated: max }),
  };
  const shard = { replica: { serving: true, waiters: new Set<string>(), engine }, workers: { all: () => new Map() } };
  let turns = 0;
  let next = setImmediate(function turn() {
    turns++;
    next = setImmediate(turn);
  });
  const text = await queueMetrics([shard], nowMs);
  clearImmediate(next);
  return { text, turns };
}

test("100,000 queues leave turns of the event loop to others, and all jobs are counted", async () => {
  const queues = Array.from({ length: 100_000 }, (_, i) => ({
    record: { ...noJobs, name: `q${i}`, pending: 2, unfinishedBytes: 3, finishedBytes: 0 } as QueueRecord,
    totals: i < 500 ? new QueueTotals() : undefined,
    oldestMs: [],
    readySinceMs: nowMs - i,
    askedMs: 0,
    waitingSteps: [],
  }));
  const { text, turns } = await scrape(queues, []);
  expect(text).toContain("corvo_queues_total 100000\n");
  expect(text).toContain('corvo_jobs{state="pending"} 200000\n');
  expect(text).toContain('corvo_queue_jobs{queue="q499",state="pending"} 2\n');
  expect(text).toContain('corvo_queue_jobs{queue="_other",state="pending"} 199000\n');
  expect(text).toContain('corvo_queue_disk_bytes{queue="_other",jobs="unfinished"} 298500\n');
  expect(text).toContain('corvo_queue_latency_seconds{queue="_other"} 99.999\n');
  // The first 20 queues use up the scrape's share of simulated jobs.
  expect(text).toContain('corvo_queue_demand{queue="q19"} 1001\ncorvo_queue_demand{queue="q20"} 51\n');
  expect(turns).toBeGreaterThan(2);
});

test("50,000 workers leave turns of the event loop to others", async () => {
  const worker = { namespace: "default", hostname: "", queues: [], startedMs: 0, active: 0, jobIds: [] };
  const workers = Array.from({ length: 50_000 }, (_, i) => ({
    ...worker,
    id: `w${i}`,
    lastHeartbeatMs: nowMs - i * 10,
  }));
  const { text, turns } = await scrape([], workers);
  expect(text).toContain("corvo_workers_registered 50000\n");
  expect(text).toContain("corvo_workers_active 30001\n");
  expect(turns).toBeGreaterThan(0);
});
