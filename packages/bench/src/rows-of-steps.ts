// Measures whether a job's steps get slower as they add up, and how much memory a suspended job needs.
import type { CorvoClient, JobContext } from "@corvo/sdk";
import { runtimeFacts, type ServerProcess } from "./server-process.js";
import { median, type Result, type RowPlan, round, type TestBed, wait } from "./test-bed.js";

export function stepRows(bed: TestBed): RowPlan<string>[] {
  return [
    {
      name: "steps, time of step 10,000 against step 100",
      unit: "x",
      more: false,
      must: 1.5,
      run: (home) => bed.served(home, [], lateAgainstEarlySteps),
    },
    {
      name: "steps, memory of a suspended job with three steps",
      unit: "B",
      more: false,
      must: 2000,
      once: true,
      run: (home) => bed.served(home, [], suspendedMemory),
    },
  ];
}

const queue = "bench.steps";

async function withWorker(
  server: ServerProcess,
  handler: (job: JobContext) => Promise<unknown>,
  measure: (client: CorvoClient) => Promise<Result>,
) {
  const { connect, Worker } = await import("@corvo/sdk");
  const client = connect({ url: server.url });
  const worker = new Worker(client, { concurrency: 500, shutdownSignals: false }).handle(queue, (_, job) =>
    handler(job),
  );
  const running = worker.run();
  try {
    return await measure(client);
  } finally {
    worker.stop();
    await running;
    client.close();
  }
}

/** Compares the median times of steps 51 to 150 and of the last hundred steps. A first job warms up both processes. */
function lateAgainstEarlySteps(server: ServerProcess): Promise<Result> {
  const stepMs: number[] = [];
  async function handler(job: JobContext): Promise<void> {
    for (let i = 0; i < 10_000; i++) {
      const startMs = performance.now();
      await job.step(`step-${i}`, () => i);
      stepMs[i] = performance.now() - startMs;
    }
  }
  return withWorker(server, handler, async (client) => {
    for (let job = 0; job < 2; job++) await client.call(queue, {});
    const [early, late] = [median(stepMs.slice(50, 150)), median(stepMs.slice(-100))];
    return { value: round(late / early), errors: 0, note: `${round(early)} ms and ${round(late)} ms` };
  });
}

/** Measures the growth of resident memory, after a first set of jobs has grown the server's buffers and caches. */
function suspendedMemory(server: ServerProcess): Promise<Result> {
  async function handler(job: JobContext): Promise<void> {
    await job.step("reserve-stock", () => ({ reservation: "res_1042" }));
    await job.step("request-payment", () => ({ payment: "pay_1042" }));
    await job.waitFor("payment");
  }
  return withWorker(server, handler, async (client) => {
    let jobs = 0;
    async function residentBytesWith(total: number): Promise<number> {
      for (; jobs < total; jobs += 1000) await client.enqueueMany(Array(1000).fill({ job: queue, payload: {} }));
      while ((await client.queue(queue)).waiting < total) await wait(200);
      return (await runtimeFacts(server.url))!.heap_inuse_bytes!;
    }
    const before = await residentBytesWith(30_000);
    const after = await residentBytesWith(130_000);
    return { value: Math.round((after - before) / 100_000), errors: 0, note: "resident memory, 100,000 jobs" };
  });
}
