// The loads of the benchmark's Node.js clients. Every product runs this same code, and supplies only the few calls that
// `serve` describes. `src/program.ts` defines the commands, which arrive as lines of JSON.
import { equal } from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

let queue;
let payloads;
let sent = 0;
/** The separate clients, if the callers have any. */
let producers = [];
/** The jobs that `read` goes through. */
let stored;
/** The worker that `answer` has started, with the steps that it has run since the last `recorded`. */
let worker;
const nextPayload = () => payloads[sent++ % payloads.length];

/**
 * Executes commands until stdin ends. `openQueue(name)` returns an object with these methods:
 * `add(payload)` and `addMany(payloads)` resolve when the server has acknowledged the jobs, `work(slots, handler)` starts
 * a worker and returns a function that stops it, `unfinished()` asks the server for a count, and `close()` cleans up.
 * `connect()` returns a producer with a new connection, which has only `add`, `read` and `close`.
 * `read(id)` returns the payload of the job that `add` has returned, `cancel(job)` cancels it, and `call(payload)` adds
 * a job and returns its result. A product with durable steps has `runWorkflows(count, body)`, which resolves when all of
 * their results are stored, or `workInSteps(slots, handler)`, whose handler also gets the function that runs a step.
 */
export async function serve(openQueue) {
  const commands = {
    async open(command) {
      payloads = command.payloads.map((text) => JSON.parse(text));
      queue = await openQueue(command.queue, command);
    },
    async connect({ concurrency }) {
      while (producers.length < concurrency) producers.push(await queue.connect());
      await Promise.all(producers.map((producer) => producer.add(nextPayload())));
      return { jobs: concurrency };
    },
    cycle,
    enqueue,
    work,
    latency,
    steps,
    store,
    read: (command) => repeat(command, read),
    call: (command) => repeat(command, call),
    cancel: (command) => repeat(command, async () => queue.cancel(await queue.add(nextPayload()))),
    answer,
    recorded,
    drain: finished,
    count: async () => ({ jobs: await queue.unfinished() }),
    async close() {
      await worker?.stop();
      for (const client of [...producers, queue]) await client.close();
      producers = [];
      worker = undefined;
    },
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const command = JSON.parse(line);
    console.log(JSON.stringify((await commands[command.do](command)) ?? {}));
  }
  process.exit();
}

function enqueue(command) {
  return repeat(command, (producer, size) =>
    command.batch === 1 ? producer.add(nextPayload()) : producer.addMany(Array.from({ length: size }, nextPayload)),
  );
}

/** Each caller runs one operation after another. An operation counts as `batch` jobs. */
async function repeat({ concurrency, batch = 1, jobs: limit = Infinity, ms }, operation) {
  const startMs = performance.now();
  let jobs = 0;
  const latencies = [];
  const caller = async (_, i) => {
    const producer = producers[i] ?? queue;
    do {
      const size = Math.min(batch, limit - jobs);
      if (size === 0) return;
      jobs += size;
      const calledMs = performance.now();
      await operation(producer, size);
      latencies.push(performance.now() - calledMs);
    } while (performance.now() - startMs < ms);
  };
  await Promise.all(Array.from({ length: concurrency }, caller));
  return { jobs, ms: performance.now() - startMs, ...percentiles(latencies) };
}

async function store({ jobs }) {
  const add = async (payload) => ({ id: (await queue.add(payload)).id, payload });
  stored = await Promise.all(Array.from({ length: jobs }, nextPayload).map(add));
}

async function read(client) {
  const { id, payload } = stored[sent++ % stored.length];
  equal((await client.read(id)).data, payload.data);
}

async function call() {
  const payload = nextPayload();
  equal((await queue.call(payload)).data, payload.data);
}

async function answer({ concurrency, steps }) {
  worker = { run: 0, recorded: 0 };
  async function workflow(payload, step) {
    worker.startMs ??= performance.now();
    let result = payload;
    for (let i = 0; i < steps; i++)
      result = await step(`step-${i}`, async () => {
        worker.run++;
        return result;
      });
    worker.recorded += steps;
    worker.endMs = performance.now();
    return result;
  }
  worker.stop = await (steps > 0
    ? queue.workInSteps(concurrency, workflow)
    : queue.work(concurrency, async (payload) => payload));
}

/** The worker has noted the times itself, so waiting adds nothing to them. */
async function recorded({ jobs }) {
  while (worker.recorded < jobs) await sleep(10);
  const { run, startMs, endMs, stop } = worker;
  worker = { run: 0, recorded: 0, stop };
  return { jobs: run, ms: endMs - startMs };
}

async function cycle({ concurrency, ms }) {
  const latencies = [];
  const waitingProducers = [];
  const stop = await startWorker(concurrency, (latencyMs) => {
    latencies.push(latencyMs);
    waitingProducers.shift()?.();
  });
  const nextStart = () => new Promise((resolve) => waitingProducers.push(resolve));
  const startMs = performance.now();
  let added = 0;
  const producer = async () => {
    do {
      while (added - latencies.length >= 10 * concurrency) await nextStart();
      added++;
      await queue.add({ ...nextPayload(), dueMs: performance.now() });
    } while (performance.now() - startMs < ms);
  };
  await Promise.all(Array.from({ length: concurrency }, producer));
  while (latencies.length < added) await nextStart();
  await finished();
  const elapsedMs = performance.now() - startMs;
  await stop();
  return { added, jobs: latencies.length, ms: elapsedMs, ...percentiles(latencies) };
}

/** Resolves when the worker has finished a first job. For each later job, `handler` gets the time since its `dueMs`. */
async function startWorker(concurrency, handler) {
  const ready = Promise.withResolvers();
  const stop = await queue.work(concurrency, async ({ dueMs }) =>
    dueMs === undefined ? ready.resolve() : handler(performance.now() - dueMs),
  );
  await Promise.all([queue.add(nextPayload()), ready.promise]);
  await finished();
  return stop;
}

function percentiles(latencies) {
  const sorted = Float64Array.from(latencies).sort();
  return { p50Ms: sorted[Math.floor(sorted.length * 0.5)], p99Ms: sorted[Math.floor(sorted.length * 0.99)] };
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
  const handled = Promise.withResolvers();
  const stop = await startWorker(concurrency, (latencyMs) => {
    if (latencies.push(latencyMs) === jobs) handled.resolve();
  });
  const startMs = performance.now();
  const calls = [];
  while (calls.length < jobs) {
    const dueMs = startMs + (calls.length * 1000) / perSecond;
    if (dueMs > performance.now()) await sleep(1);
    else calls.push(queue.add({ ...nextPayload(), dueMs }).then(() => {})); // Kept responses would fill the heap.
  }
  await Promise.all([...calls, handled.promise]);
  await finished();
  const ms = performance.now() - startMs;
  await stop();
  return { jobs: latencies.length, ms, ...percentiles(latencies) };
}

/** The time includes starting and finishing the workflows. Each step returns the payload. */
async function steps({ concurrency, jobs: total }) {
  const startMs = performance.now();
  let jobs = 0;
  await queue.runWorkflows(concurrency, async (step) => {
    for (let i = 0; i < total / concurrency; i++) {
      await step(`step-${i}`, async () => nextPayload());
      jobs++;
    }
  });
  return { jobs, ms: performance.now() - startMs };
}

export async function finished() {
  while ((await queue.unfinished()) > 0) await sleep(1);
}
