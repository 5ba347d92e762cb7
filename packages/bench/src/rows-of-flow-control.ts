// The rows of the benchmark table that measure groups and limits on a real server. packages/engine/bench/flow.ts measures
// the cost of a million paused keys, which is more than a server's quota of settings allows.
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeFlow, type FlowInit } from "@corvo/gen/corvo/v1/flow_fast.js";
import type { CorvoClient } from "@corvo/sdk";
import { costOf, halfMs } from "./compare-rates.js";
import type { ServerProcess } from "./server-process.js";
import { type Group, payload, type Result, round, type TestBed, wait } from "./test-bed.js";

const floodJobs = 100_000;
const jobMs = 100;
const slots = 10;
/** Each quiet tenant enqueues one job per second, so together they need half of the slots. */
const quietTenants = 50;
/** How long a turn waits for the last jobs of the quiet tenants. Without groups, they would wait for 1,000 seconds. */
const graceMs = 2000;
const cycleKeys = 100;

const queues = { grouped: "bench.grouped", ungrouped: "bench.ungrouped", limited: "bench.limited" };

interface Flooded {
  server: ServerProcess;
  client: CorvoClient;
}

/** What the worker of one flooded queue observed. */
interface Turn {
  jobsPerSecond: number;
  /** A job that did not start counts with the time that it had waited at the end of the turn. */
  p99WaitMs: number;
  quietJobs: number;
  unstarted: number;
}

export function flowControlGroup(bed: TestBed): Group<Flooded> {
  return {
    flags: ["--read-view=false"],
    prepare: async (server) => {
      const { connect } = await import("@corvo/sdk");
      const client = connect({ url: server.url });
      await bed.warm(server);
      const item = { queue: queues.grouped, payload, flow: encoded({ group: "flood" }) };
      for (const load of [{ item: () => item }, { queue: queues.ungrouped }]) {
        const { completed, firstError } = await bed.fill(server, floodJobs, load);
        if (completed !== floodJobs) throw new Error(`only ${completed} jobs were enqueued: ${firstError}`);
      }
      return { server, client };
    },
    end: async ({ client }) => client.close(),
    rows: [
      {
        name: "flow control, p99 wait of 50 tenants behind 100,000 jobs of another",
        unit: "ms",
        more: false,
        must: 1000,
        aim: 200,
        run: async ({ client }, turn) => {
          const { grouped, ungrouped } = await bothQueues(client, bed.ms, turn);
          const note = `${grouped.quietJobs} jobs; without groups, ${ungrouped.unstarted} of ${ungrouped.quietJobs} had not started when the turn was over, after ${round(ungrouped.p99WaitMs / 1000)} s`;
          return { value: round(grouped.p99WaitMs), errors: grouped.unstarted, note };
        },
      },
      {
        name: "flow control, throughput of 10 slots with groups against without",
        unit: "%",
        more: true,
        must: 95,
        aim: 99,
        run: async ({ client }, turn) => {
          const { grouped, ungrouped } = await bothQueues(client, bed.ms, turn);
          const note = `${round(ungrouped.jobsPerSecond)} jobs/s without, ${round(grouped.jobsPerSecond)} with`;
          return { value: round((100 * grouped.jobsPerSecond) / ungrouped.jobsPerSecond), errors: 0, note };
        },
      },
      {
        name: "flow control, a group and a limit on every job, cost of the cycle's rate",
        unit: "%",
        more: false,
        must: 40,
        aim: 20,
        once: true,
        run: (flooded) => cycleCost(bed, flooded),
      },
    ],
  };
}

function encoded(flow: FlowInit): Uint8Array {
  const writer = new Writer(128);
  encodeFlow(writer, flow);
  return writer.copy();
}

/** Compares the full cycle of plain jobs with that of jobs whose limit is counted but has room for all running jobs. */
async function cycleCost(bed: TestBed, { server, client }: Flooded): Promise<Result> {
  const queue = queues.limited;
  await client.limits.put("tenant", { queues: [queue], concurrency: 1000 });
  const items = Array.from({ length: cycleKeys }, (_, n) => {
    const key = `tenant-${n}`;
    return { queue, payload, flow: encoded({ group: key, limits: [{ name: "tenant", key }] }) };
  });
  return costOf(
    bed,
    () => bed.stream(server, { ms: halfMs(bed) }),
    () => bed.stream(server, { ms: halfMs(bed), queue, item: (n) => items[n % cycleKeys] }),
  );
}

/** Measures the two flooded queues one after the other, and alternates which of them goes first. */
async function bothQueues(client: CorvoClient, ms: number, turn: number): Promise<{ grouped: Turn; ungrouped: Turn }> {
  const groupsFirst = turn % 2 === 0;
  const first = await workBesideFlood(client, ms, groupsFirst);
  const second = await workBesideFlood(client, ms, !groupsFirst);
  return groupsFirst ? { grouped: first, ungrouped: second } : { grouped: second, ungrouped: first };
}

/** Runs an SDK worker on a flooded queue, while the quiet tenants enqueue jobs for `ms` milliseconds. */
async function workBesideFlood(client: CorvoClient, ms: number, hasGroups: boolean): Promise<Turn> {
  const { defineJob, Worker } = await import("@corvo/sdk");
  const job = defineJob<{ sentMs?: number }>(hasGroups ? queues.grouped : queues.ungrouped);
  const startsMs: number[] = [];
  const waitsMs: number[] = [];
  /** Holds the time at which each quiet job was sent, until the job starts. */
  const waiting = new Set<number>();
  const worker = new Worker(client, { concurrency: slots, shutdownSignals: false }).handle(job, async ({ sentMs }) => {
    const nowMs = performance.now();
    startsMs.push(nowMs);
    if (sentMs !== undefined && waiting.delete(sentMs)) waitsMs.push(nowMs - sentMs);
    await wait(jobMs);
  });
  const running = worker.run();
  await wait(3 * jobMs); // The flood must occupy all slots first.

  const beginMs = performance.now();
  const enqueues: Promise<unknown>[] = [];
  for (let n = 0, dueMs = beginMs; dueMs < beginMs + ms; n++, dueMs += 1000 / quietTenants) {
    await wait(Math.max(0, dueMs - performance.now()));
    // The wait counts from the planned time, so that a stall of this process cannot hide a delay.
    waiting.add(dueMs);
    const flow = hasGroups ? { group: `tenant-${n % quietTenants}` } : undefined;
    enqueues.push(client.enqueue(job, { sentMs: dueMs }, { flow }));
  }
  await Promise.all(enqueues);
  const starts = startsMs.filter((atMs) => atMs >= beginMs);
  while (waiting.size > 0 && performance.now() < beginMs + ms + graceMs) await wait(jobMs);
  for (const sentMs of waiting) waitsMs.push(performance.now() - sentMs);
  const unstarted = waiting.size;
  waiting.clear();
  worker.stop();
  await running;

  // The slots start their jobs almost in step, so only whole rounds give an exact rate.
  const counted = Math.floor((starts.length - 1) / slots) * slots;
  if (counted <= 0) throw new Error("too few jobs started to measure the throughput; raise --seconds");
  return {
    jobsPerSecond: (1000 * counted) / (starts[counted] - starts[0]),
    p99WaitMs: waitsMs.sort((a, b) => a - b)[Math.ceil(0.99 * waitsMs.length) - 1],
    quietJobs: waitsMs.length,
    unstarted,
  };
}
