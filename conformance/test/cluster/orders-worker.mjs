// A worker of orders.proof.test.ts, written as the documentation recommends. VERSION 2 and 3 are newer code.
// Orders with odd numbers declare undos, and the others undo their steps in a catch block.
import { connect, JobCancelled, outcome, StepFailed, Worker } from "@corvo/sdk";

const version = Number(process.env.VERSION);
const worker = new Worker(connect(), { concurrency: 50, leaseSeconds: 5, onEvent() {} });
const limits = { timeoutMs: 1000, maxAttempts: 3 };

async function post(action, order, key, signal) {
  const body = JSON.stringify({ order, key });
  const { ok, status } = await fetch(`${process.env.SERVICES}/${action}`, { method: "POST", body, signal });
  if (status === 422) throw outcome.discard({ cause: new Error(`${action} was refused`) });
  if (!ok) throw new Error(`${action} failed with status ${status}`);
  return key;
}

/** Performs an action, and returns its key. */
const perform = (job, action, order, options) =>
  job.step(action, (step) => post(action, order, step.key, step.signal), options);

/** Voids the action that has this key, whether or not it has happened. */
const undo = (job, name, order, key) => job.step(name, (step) => post(name.split("-")[0], order, key, step.signal));

async function fulfilWithUndos(order, job) {
  const refund = (undo) => post("refund", order, undo.originalKey, undo.signal);
  const recall = ({ completed, result, childId, signal }) =>
    completed ? post("recall", order, result, signal) : post("withdraw", order, childId, signal);
  try {
    // A rollback runs no new step, so it could not get past this one without `patched`.
    if (version >= 3 && (await job.patched("notify-first"))) await perform(job, "notify", order);
    if (version >= 2 && (await job.patched("check-fraud"))) await perform(job, "check", order);
    await perform(job, "charge", order, { ...limits, undo: refund });
    await Promise.all([perform(job, "pack", order), job.sleep("cooling-off", order % 300)]);
    await job.call("shipment", "shipments", order, { undo: recall });
    return "shipped";
  } catch (error) {
    // Any other failure makes the job dead after its rollback, and an operator starts it again.
    const isRefused = error instanceof StepFailed && (error.step === "charge" || error.reason === "CHILD_CANCELLED");
    throw isRefused ? outcome.cancel() : error;
  }
}

async function shipWithUndo(order, job) {
  const recall = (undo) => post("recall", order, undo.originalKey, undo.signal);
  try {
    return await perform(job, "ship", order, { ...limits, undo: recall });
  } catch (error) {
    throw error instanceof StepFailed ? outcome.cancel() : error;
  }
}

worker.handle("orders", async (order, job) => {
  if (order % 2 === 1) return fulfilWithUndos(order, job);
  let payment;
  try {
    if (version >= 3) await perform(job, "notify", order);
    if (version >= 2 && (await job.patched("check-fraud"))) await perform(job, "check", order);
    payment = await perform(job, "charge", order, limits);
    await Promise.all([perform(job, "pack", order), job.sleep("cooling-off", order % 300)]);
    if (await job.call("shipment", "shipments", order)) return "shipped";
    // A cancellation can arrive at this step too, so it is inside the try block.
    await undo(job, "refund-unshipped", order, payment);
    return "refunded";
  } catch (error) {
    const isUnpaid = error instanceof StepFailed && error.step === "charge";
    // Any other failure makes the job dead, and an operator retries it.
    if (!isUnpaid && !(error instanceof JobCancelled)) throw error;
    payment ??= error.key;
  }
  await undo(job, "refund", order, payment);
  return "refunded";
});

worker.handle("shipments", async (order, job) => {
  await perform(job, "label", order);
  if (order % 2 === 1) return shipWithUndo(order, job);
  try {
    await perform(job, "ship", order, limits);
    return true;
  } catch (error) {
    if (!(error instanceof StepFailed || error instanceof JobCancelled)) throw error;
    await undo(job, "recall", order, error.key);
    return false;
  }
});

await worker.run();
