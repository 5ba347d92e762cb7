// Does jobs with BullMQ for `npm run bench:sdks`, which copies this file beside an installed BullMQ.
import { Queue, Worker } from "bullmq";

const connection = { port: Number(process.env.REDIS_PORT), maxRetriesPerRequest: null };

async function fill(jobs) {
  const queue = new Queue("bench", { connection });
  const data = JSON.parse(process.env.BENCH_PAYLOAD);
  for (let n = 0; n < jobs; n += 1000) await queue.addBulk(Array.from({ length: 1000 }, () => ({ name: "job", data })));
  await queue.close();
}

async function work(jobs) {
  let done = 0;
  let startMs = 0;
  const ms = await new Promise((resolve) => {
    const handler = async () => {
      done++;
      if (done === jobs / 5) startMs = performance.now();
      if (done === jobs) resolve(performance.now() - startMs);
    };
    new Worker("bench", handler, { connection, concurrency: 100 });
  });
  console.log(JSON.stringify({ perSecond: (jobs * 800) / ms }));
  process.exit(); // a worker that stops waits for its blocking call
}

const [what, count] = process.argv.slice(2);
await (what === "fill" ? fill : work)(Number(count));
