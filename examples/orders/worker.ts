// The order workflow. Corvo records each step, so another worker can continue the order after a crash or a deploy.
import { connect, outcome, StepFailed, Worker } from "@corvo/sdk";
import { fulfilOrder, type Order } from "./jobs.ts";

// A short lease lets another worker take over quickly if this one crashes.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(fulfilOrder, async (order, job) => {
  const perform = (action: string) => job.step(action, (step) => callProvider(action, order, step.key));

  await perform("reserve-stock");
  await perform("request-payment");

  const payment = await job.waitFor<{ paid: boolean }>("payment", { timeoutMs: 24 * 3_600_000 });
  if (!payment?.paid) {
    await perform("cancel-payment");
    await perform("release-stock");
    return "unpaid";
  }

  try {
    await perform("ship");
    return "shipped";
  } catch (error) {
    if (!(error instanceof StepFailed)) throw error;
    // Shipping has failed for good, so undo the earlier steps in reverse order.
    await perform("refund");
    await perform("release-stock");
    return "refunded";
  }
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
