// A worker of orders.proof.test.ts, written as the documentation recommends. VERSION 2 and 3 are newer code, and
// BROKEN=1 adds a bug that every order meets after it has been charged.
import { connect, outcome, Worker } from "@corvo/sdk";

const version = Number(process.env.VERSION);
const isBroken = process.env.BROKEN === "1";
const worker = new Worker(connect(), { concurrency: 50, leaseSeconds: 5, onEvent() {} });
const retries = { maxAttempts: 5, backoff: "none" };
const limits = { timeoutMs: 1000, maxAttempts: 10 };

async function post(action, request, signal) {
  const body = JSON.stringify(request);
  const { ok, status } = await fetch(`${process.env.SERVICES}/${action}`, { method: "POST", body, signal });
  if (status === 422) outcome.discard({ cause: new Error(`${action} was refused`) });
  if (!ok) throw new Error(`${action} failed with status ${status}`);
}

const perform = (job, action, order, options) =>
  job.step(action, (step) => post(action, { order, key: step.key }, step.signal), options);

worker.handle("orders", async (order, job) => {
  if (version >= 3 && (await job.patched("notify-first"))) await perform(job, "notify", order);
  if (version >= 2 && (await job.patched("check-fraud"))) await perform(job, "check", order);
  await perform(job, "charge", order, { ...limits, undo: { job: "refund", payload: order, options: retries } });
  if (isBroken && order % 2 === 0) throw new Error("a bug");
  await job.all("prepare", {
    goods: (job) => perform(job, "pack", order),
    customer: (job) => job.sleep("cooling-off", order % 300),
  });
  await job.call("shipment", "shipments", order, retries);
});

worker.handle("shipments", async (order, job) => {
  await perform(job, "quote", order);
  await perform(job, "label", order, { undo: { job: "recall", payload: order, options: retries } });
  if (isBroken) throw new Error("a bug");
  await perform(job, "ship", order, { ...limits, irreversible: true });
});

for (const action of ["refund", "recall"])
  worker.handle(action, (order, job) => post(action, { order, key: job.undoing.key, undoJob: job.id }, job.signal));

await worker.run();
