// Errors that say how a job goes on
import { connect, outcome, Worker } from "@corvo/sdk";
import { CardDeclined, charge, pay, RateLimited } from "./payments.js";

export const worker = new Worker(connect());
worker.handle(charge, ({ order }) => pay(order), {
  onError(error) {
    if (error instanceof RateLimited) return outcome.retry({ afterMs: error.afterMs });
    if (error instanceof CardDeclined) return outcome.discard({ cause: error });
  }, // anything else: the job's own back-off
});
