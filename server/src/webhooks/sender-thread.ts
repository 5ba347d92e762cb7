// The thread of `WebhookSender`.
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { WebhookClient } from "./client.js";
import type { FromThread, SenderOptions, ToThread } from "./sender.js";

const port = parentPort as MessagePort;
const client = new WebhookClient(workerData as SenderOptions);

port.on("message", async ([id, url, headers, body]: ToThread) => {
  port.postMessage([id, await client.post(url, headers, body)] satisfies FromThread);
});
