// Measures one thing for `npm run bench:sdks`, and prints it as a line of JSON.
//   node sdks/typescript/bench/measure.mjs work 50000      (with as many jobs in the queue bench.worker)
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, Worker } from "@corvo/sdk";

const payload = JSON.parse(process.env.BENCH_PAYLOAD ?? "{}");
const client = connect();

/** Starts measuring. The function that it returns says how many jobs were done a second, and the processor time of each. */
function stopwatch() {
  const startMs = performance.now();
  const start = process.cpuUsage();
  return (jobs) => {
    const { user, system } = process.cpuUsage(start);
    return { perSecond: (jobs * 1000) / (performance.now() - startMs), cpuUs: (user + system) / jobs };
  };
}

/** Does jobs with a handler that does nothing. The first fifth warms up. */
async function work(jobs) {
  let done = 0;
  let measured = stopwatch();
  const worker = new Worker(client, { concurrency: 100 });
  worker.handle("bench.worker", () => {
    done++;
    if (done === jobs / 5) measured = stopwatch();
    if (done !== jobs) return;
    measured = measured(jobs * 0.8);
    worker.stop();
  });
  await worker.run();
  return measured;
}

/** Adds jobs in lists of 100, 16 at a time. The first fifth warms up. */
async function enqueue(jobs) {
  const list = Array.from({ length: 100 }, () => ({ job: "bench.enqueue", payload }));
  let left = jobs;
  const add = async (until) => {
    while (left > until) {
      left -= 100;
      await client.enqueueMany(list);
    }
  };
  const lanes = (until) => Promise.all(Array.from({ length: 16 }, () => add(until)));
  await lanes(jobs * 0.8);
  const measured = stopwatch();
  await lanes(0);
  return measured(jobs * 0.8);
}

/** From the call of `enqueue` to the start of the handler, one job at a time. The first fifth warms up. */
async function latency(jobs) {
  const latencies = [];
  let startMs = 0;
  let acked = () => {};
  const worker = new Worker(client, { onEvent: ({ type }) => type === "acked" && acked() });
  worker.handle("bench.latency", () => void latencies.push(performance.now() - startMs));
  const run = worker.run();
  for (let n = 0; n < jobs; n++) {
    const done = new Promise((resolve) => {
      acked = resolve;
    });
    startMs = performance.now();
    await client.enqueue("bench.latency", payload);
    await done;
    await sleep(5);
  }
  worker.stop();
  await run;
  const sorted = latencies.slice(jobs / 5).sort((a, b) => a - b);
  const at = (share) => sorted[Math.ceil(sorted.length * share) - 1];
  return { p50Ms: at(0.5), p99Ms: at(0.99) };
}

/** Does a job, says so, and waits for others until stdin ends. */
async function idle() {
  const worker = new Worker(client, { onEvent: ({ type }) => type === "acked" && console.log("{}") });
  worker.handle("bench.idle", () => {});
  const run = worker.run();
  await client.enqueue("bench.idle", payload);
  await once(process.stdin.resume(), "end");
  worker.stop();
  await run;
}

/** Adds a job for each line of stdin, and prints a line when it is acknowledged. */
async function produce() {
  for await (const _ of createInterface({ input: process.stdin })) {
    await client.enqueue("bench.failover", payload);
    console.log("{}");
  }
}

const [what, count] = process.argv.slice(2);
const measured = await { work, enqueue, latency, idle, produce }[what](Number(count));
if (measured) console.log(JSON.stringify(measured));
client.close();
