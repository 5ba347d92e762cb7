import { Queue, QueueEvents, Worker } from "bullmq";
import { serve } from "./loads.mjs";

const [host, port] = process.env.BENCH_SERVER.split(":");
const connection = { host, port: Number(port) };

await serve(async function open(name) {
  const queue = new Queue(name, { connection });
  await queue.waitUntilReady();
  let events;
  return {
    connect: () => open(name),
    add: (data) => queue.add("job", data),
    addMany: (payloads) => queue.addBulk(payloads.map((data) => ({ name: "job", data }))),
    read: async (id) => (await queue.getJob(id)).data,
    cancel: (job) => job.remove(),
    async call(data) {
      // Only callers that wait follow the events. Each of them also listens to the queue.
      if (!events) queue.setMaxListeners(0);
      events ??= new QueueEvents(name, { connection, lastEventId: "0" });
      return (await queue.add("job", data)).waitUntilFinished(events);
    },
    work(concurrency, handler) {
      const worker = new Worker(name, (job) => handler(job.data), { connection, concurrency });
      return () => worker.close();
    },
    unfinished: () => queue.getJobCountByTypes("waiting", "active", "delayed", "failed"),
    close: () => Promise.all([queue.close(), events?.close()]),
  };
});
