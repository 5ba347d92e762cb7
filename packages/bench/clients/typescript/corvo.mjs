import * as sdk from "@corvo/sdk";
import { finished, serve } from "./loads.mjs";

// An older checkout has no `encryption`, so it cannot be imported by name.
const { connect, encryption, Worker } = sdk;
const key = Buffer.alloc(32, 1);

// With every product, the producer and the worker have separate connections, as they would in separate processes.
const options = { url: process.env.BENCH_SERVER };
const plain = [connect(options), connect(options)];
const encrypting = () => connect({ ...options, codec: encryption({ keyId: () => "bench", key: () => key }) });
let encrypted;
const reader = (client) => async (id) => (await client.job(id)).payload;

const queueOf = (name, [producer, consumer]) => ({
  connect() {
    const client = connect(options);
    return { add: (payload) => client.enqueue(name, payload), read: reader(client), close: () => client.close() };
  },
  add: (payload) => producer.enqueue(name, payload),
  addMany: (payloads) => producer.enqueueMany(payloads.map((payload) => ({ job: name, payload }))),
  read: reader(producer),
  cancel: ({ id }) => producer.cancel(id),
  call: (payload) => producer.call(name, payload),
  work(concurrency, handler) {
    const worker = new Worker(consumer, { concurrency }).handle(name, handler);
    const running = worker.run();
    return () => {
      worker.stop();
      return running;
    };
  },
  workInSteps(concurrency, handler) {
    return this.work(concurrency, (payload, job) => handler(payload, (step, run) => job.step(step, run)));
  },
  async runWorkflows(count, body) {
    const stop = this.workInSteps(count, (_, step) => body(step));
    await Promise.all(Array.from({ length: count }, () => this.add({})));
    await finished();
    await stop();
  },
  async unfinished() {
    const { pending, active, retrying, dead } = await producer.queue(name);
    return pending + active + retrying + dead;
  },
  close() {},
});

await serve((name, { isEncrypted }) =>
  queueOf(name, isEncrypted ? (encrypted ??= [encrypting(), encrypting()]) : plain),
);
