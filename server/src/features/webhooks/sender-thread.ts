// Runs in the thread that `WebhookSender` starts. It sends each request that it receives, and reports the result.
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { WebhookClient } from "./client.js";
import type { FromThread, SenderOptions, ToThread } from "./sender.js";

const port = parentPort as MessagePort;
const client = new WebhookClient(workerData as SenderOptions);

const running = new Map<number, AbortController>();

port.on("message", async ([id, request]: ToThread) => {
  if (request === undefined) return running.get(id)?.abort();
  const timedOut = new AbortController();
  running.set(id, timedOut);
  const result = await client.post(request.url, request.headers, request.body, timedOut.signal);
  running.delete(id);
  port.postMessage([id, result] satisfies FromThread);
});
