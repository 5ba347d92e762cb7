// Measures what 1,000 mostly empty queues cost a worker.
import type { ServerProcess } from "./server-process.js";
import { median, type Result, type RowPlan, round, type TestBed } from "./test-bed.js";

const queues = Array.from({ length: 1000 }, (_, i) => `kinds.kind-${i}`);
const busyQueues = queues.filter((_, i) => i % 100 === 99);
const jobs = 30_000;
const rounds = 5;

type Served = readonly (string | { pattern: string })[];

export function queueRows(bed: TestBed): RowPlan<string>[] {
  return Object.entries({ "by name": queues, "by a pattern": [{ pattern: "kinds.*" }] }).map(([how, served]) => ({
    name: `1,000 mostly empty queues ${how}, jobs a second against one queue`,
    unit: "x",
    more: true,
    must: 0.7,
    run: (home) => bed.served(home, [], (server) => againstOneQueue(server, served)),
  }));
}

/** The two workers take turns at emptying a backlog. All queues exist, and ten of them have jobs. */
async function againstOneQueue({ url }: ServerProcess, served: Served): Promise<Result> {
  const { connect, Worker } = await import("@corvo/sdk");
  const client = connect({ url });

  async function jobsPerSecond(handled: Served, filled: readonly string[]): Promise<number> {
    const batch = Array.from({ length: 1000 }, (_, i) => ({ job: filled[i % filled.length], payload: {} }));
    for (let added = 0; added < jobs; added += batch.length) await client.enqueueMany(batch);
    const worker = new Worker(client, { concurrency: 10, shutdownSignals: false });
    let [started, firstMs, lastMs] = [0, 0, 0];
    const handler = (): void => {
      if (++started === 1) firstMs = performance.now();
      if (started < jobs) return;
      lastMs = performance.now();
      worker.stop();
    };
    for (const queue of handled) worker.handle(queue, handler);
    await worker.run();
    return (jobs * 1000) / (lastMs - firstMs);
  }

  try {
    await jobsPerSecond(served, queues); // This creates the queues and warms up both processes.
    const [one, many]: number[][] = [[], []];
    while (many.length < rounds) {
      one.push(await jobsPerSecond(["single"], ["single"]));
      many.push(await jobsPerSecond(served, busyQueues));
    }
    const note = `${Math.round(median(many))} against ${Math.round(median(one))} jobs/s, TypeScript worker`;
    return { value: round(median(many.map((rate, i) => rate / one[i]))), errors: 0, note };
  } finally {
    client.close();
  }
}
