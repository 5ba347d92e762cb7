// The order workflow. Corvo records each step, so another worker can continue the order after a crash or a deploy.
import { connect, outcome, Worker } from "@corvo/sdk";
import { cancelPayment, fulfilOrder, type Order, releaseStock } from "./jobs.ts";

const day = 24 * 3_600_000;

// A short lease lets another worker take over quickly if this one crashes.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(fulfilOrder, async (order, job) => {
  await job.all("prepare", {
    stock: (job) =>
      job.step("reserve", (step) => callProvider("reserve-stock", order, step.key), {
        undo: { job: releaseStock, payload: order },
      }),
    payment: (job) =>
      job.step("request", (step) => callProvider("request-payment", order, step.key), {
        undo: { job: cancelPayment, payload: order },
      }),
  });

  // If no webhook arrives in time, the wait throws, and the order rolls back.
  const { paid } = await job.waitFor<{ paid: boolean }>("payment", { timeoutMs: day });
  if (!paid) outcome.cancel({ reason: "The customer has not paid." });

  await job.step("ship", (step) => callProvider("ship", order, step.key), { irreversible: true });

  // The order can no longer roll back, so a timeout here parks it until somebody has looked for the parcel.
  await job.waitFor("delivered", { timeoutMs: 14 * day });
  return "delivered";
});

// A failed step is undone too, because it may have acted. The providers ignore a request to undo what has not happened.
worker.handle(releaseStock, (order, job) => callProvider("release-stock", order, `undo/${job.undoing?.key}`));
worker.handle(cancelPayment, (order, job) => callProvider("cancel-payment", order, `undo/${job.undoing?.key}`));

/** A step runs again if its worker crashes before the step is recorded. The key lets the provider ignore the repeat. */
async function callProvider(action: string, order: Order, idempotencyKey: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${process.env.PORT ?? 3000}/providers/${action}`, {
    method: "POST",
    headers: { "Idempotency-Key": idempotencyKey },
    body: JSON.stringify(order),
  });
  const message = await response.text();
  if (response.status === 422) outcome.discard({ cause: new Error(message) }); // A retry would not help.
  if (!response.ok) throw new Error(`${action} failed with status ${response.status}`);
}

await worker.run();
