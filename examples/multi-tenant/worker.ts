import { connect, outcome, Worker } from "@corvo/sdk";
import { apiUrl } from "./crm.ts";
import { sendUpdate } from "./jobs.ts";

// With a short lease, a crashed worker's customers wait for at most 10 seconds.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(sendUpdate, async ({ customer, update }, { signal }) => {
  const url = new URL(`/customers/${customer}/updates/${update}`, apiUrl);
  const response = await fetch(url, { method: "PUT", signal });
  if (response.status === 429) {
    // This pauses the customer for all workers, and does not use up an attempt.
    const seconds = Number(response.headers.get("Retry-After")) || 30;
    outcome.rateLimited({ limit: "crm-rate", pauseMs: seconds * 1000 });
  }
  if (!response.ok) throw new Error(`The CRM responded with status ${response.status}.`);
});

await worker.run();
