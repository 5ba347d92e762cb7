// The order workflow. Corvo records each step, so another worker can continue the order after a crash or a deploy.
import { connect, JobCancelled, outcome, StepFailed, type StepOptions, Worker } from "@corvo/sdk";
import { fulfilOrder, type Order } from "./jobs.ts";

// A short lease lets another worker take over quickly if this one crashes.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(fulfilOrder, async (order, job) => {
  const perform = (action: string, options?: StepOptions) =>
    job.step(action, (step) => callProvider(action, order, step.key), options);

  // The actions that undo the order, latest first. Each is added before its step, because a step that fails or is
  // cancelled may still have had its effect. The providers ignore a request to undo something that has not happened.
  const undo: string[] = [];
  let result = "unpaid";
  try {
    undo.unshift("release-stock");
    await perform("reserve-stock");
    undo.unshift("cancel-payment"); // This withdraws the request, and refunds the customer if they have already paid.
    await perform("request-payment");

    const payment = await job.waitFor<{ paid: boolean }>("payment", { timeoutMs: 24 * 3_600_000 });
    if (payment?.paid) {
      result = "refunded";
      undo.unshift("cancel-shipment");
      await perform("ship");
      return "shipped";
    }
  } catch (error) {
    if (!(error instanceof StepFailed || error instanceof JobCancelled)) throw error;
  }

  // A cancellation that arrives now must not leave the order half undone.
  for (const action of undo) await perform(action, { uncancellable: true });
  return result;
});

/** A step runs again if its worker crashes before the step is recorded. The key lets the provider ignore the repeat. */
async function callProvider(action: string, order: Order, idempotencyKey: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${process.env.PORT ?? 3000}/providers/${action}`, {
    method: "POST",
    headers: { "Idempotency-Key": idempotencyKey },
    body: JSON.stringify(order),
  });
  const message = await response.text();
  if (response.status === 422) throw outcome.discard({ cause: new Error(message) }); // A retry would not help.
  if (!response.ok) throw new Error(`${action} failed with status ${response.status}`);
}

await worker.run();
