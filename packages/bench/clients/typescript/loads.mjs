// The loads of the benchmark's Node.js clients. Every product runs this same code, and supplies only the few calls that
// `serve` describes. `src/program.ts` defines the commands, which arrive as lines of JSON.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

let queue;
let payload;

/**
 * Executes commands until stdin ends. `openQueue(name)` returns an object with these methods:
 * `add(payload)` and `addMany(payloads)` resolve when the server has acknowledged the jobs, `work(slots, handler)` starts
 * a worker and returns a function that stops it, `unfinished()` asks the server for a count, and `close()` cleans up.
 * A product with durable steps has `runWorkflows(count, body)`, which resolves when all of their results are stored.
 */
export async function serve(openQueue) {
  const commands = {
    async open(command) {
      payload = JSON.parse(command.payload);
      queue = await openQueue(command.queue);
    },
    enqueue,
    work,
    latency,
    steps,
    count: async () => ({ jobs: await queue.unfinished() }),
    close: async () => void (await queue.close()),
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const command = JSON.parse(line);
    console.log(JSON.stringify((await commands[command.do](command)) ?? {}));
  }
  process.exit();
}

async function enqueue({ concurrency, batch, jobs: limit, ms }) {
  const startMs = performance.now();
  let jobs = 0;
  const caller = async () => {
    do {
      const size = Math.min(batch, limit - jobs);
      if (size === 0) return;
      jobs += size;
      await (batch === 1 ? queue.add(payload) : queue.addMany(Array(size).fill(payload)));
    } while (performance.now() - startMs < ms);
  };
  await Promise.all(Array.from({ length: concurrency }, caller));
  return { jobs, ms: performance.now() - startMs };
}

async function work({ concurrency, jobs: expected, keepRunning }) {
  const handled = Promise.withResolvers();
  let startMs;
  let jobs = 0;
  const stop = await queue.work(concurrency, async () => {
    if (++jobs === 1) startMs = performance.now();
    if (jobs === expected) handled.resolve();
  });
  await handled.promise;
  await finished();
  const ms = performance.now() - startMs;
  if (!keepRunning) await stop();
  return { jobs, ms };
}

/** Jobs are sent on a fixed schedule, whether or not earlier ones were answered. Latency starts when a job was due. */
async function latency({ concurrency, jobs, perSecond }) {
  const latencies = [];
  let handled = Promise.withResolvers();
  const stop = await queue.work(concurrency, async ({ dueMs }) => {
    if (dueMs !== undefined) latencies.push(performance.now() - dueMs);
    if (dueMs === undefined || latencies.length === jobs) handled.resolve();
  });
  // The first job only shows that the worker is ready.
  await Promise.all([queue.add(payload), handled.promise]);
  await finished();
  handled = Promise.withResolvers();
  const startMs = performance.now();
  const calls = [];
  while (calls.length < jobs) {
    const dueMs = startMs + (calls.length * 1000) / perSecond;
    if (dueMs > performance.now()) await sleep(1);
    else calls.push(queue.add({ ...payload, dueMs }));
  }
  await Promise.all([...calls, handled.promise]);
  await finished();
  await stop();
  return { jobs: latencies.length, ms: latencies.sort((a, b) => a - b)[Math.floor(jobs / 2)] };
}

/** The time includes starting and finishing the workflows. Each step returns the payload. */
async function steps({ concurrency, jobs: total }) {
  const startMs = performance.now();
  let recorded = 0;
  await queue.runWorkflows(concurrency, async (step) => {
    for (let i = 0; i < total / concurrency; i++) {
      await step(`step-${i}`, async () => payload);
      recorded++;
    }
  });
  return { jobs: recorded, ms: performance.now() - startMs };
}

export async function finished() {
  while ((await queue.unfinished()) > 0) await sleep(1);
}
