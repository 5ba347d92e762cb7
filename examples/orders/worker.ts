// The order workflow. Corvo records each step, so another worker can continue the order after a crash or a deploy.
import { connect, outcome, Worker } from "@corvo/sdk";
import { fulfilOrder, type Order } from "./jobs.ts";

// A short lease lets another worker take over quickly if this one crashes.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(fulfilOrder, async (order, job) => {
  // If the job fails or is cancelled, Corvo runs the undos, latest first. That includes the undo of a failed step, which
  // may still have had its effect. The providers ignore a request to undo something that has not happened.
  const perform = (action: string, opposite: string) =>
    job.step(action, (step) => callProvider(action, order, step.key), {
      undo: (undo) => callProvider(opposite, order, undo.key),
    });

  await perform("reserve-stock", "release-stock");
  // This undo withdraws the request, and refunds the customer if they have already paid.
  await perform("request-payment", "cancel-payment");

  const payment = await job.waitFor<{ paid: boolean }>("payment", { timeoutMs: 24 * 3_600_000 });
  if (!payment?.paid) throw outcome.cancel({ reason: "The customer has not paid." });

  await perform("ship", "cancel-shipment");
  return "shipped";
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
