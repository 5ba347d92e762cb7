import { Queue, Worker } from "bullmq";
import { serve } from "./loads.mjs";

const [host, port] = process.env.BENCH_SERVER.split(":");
const connection = { host, port: Number(port) };

await serve(async function open(name) {
  const queue = new Queue(name, { connection });
  await queue.waitUntilReady();
  return {
    connect: () => open(name),
    add: (data) => queue.add("job", data),
    addMany: (payloads) => queue.addBulk(payloads.map((data) => ({ name: "job", data }))),
    work(concurrency, handler) {
      const worker = new Worker(name, (job) => handler(job.data), { connection, concurrency });
      return () => worker.close();
    },
    unfinished: () => queue.getJobCountByTypes("waiting", "active", "delayed", "failed"),
    close: () => queue.close(),
  };
});
