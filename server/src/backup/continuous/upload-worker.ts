// Runs in the thread that upload-thread.ts starts. It uploads each object that it receives, and reports the result.
import { parentPort, workerData } from "node:worker_threads";
import { systemClock } from "@corvo/protocol";
import { Bucket } from "./bucket.js";
import { BackupError } from "./errors.js";
import type { UploadRequest, UploadResponse } from "./upload-thread.js";

const bucket = new Bucket(workerData, systemClock);

parentPort!.on("message", async ({ id, path, content, isPatient }: UploadRequest) => {
  const response: UploadResponse = { id };
  try {
    await bucket.put(path, content, { isPatient });
  } catch (cause) {
    if (!(cause instanceof BackupError)) throw cause;
    response.failure = { message: cause.message, hint: cause.hint };
  }
  parentPort!.postMessage(response);
});

// This request only warms up the storage client, by making it load its libraries and credentials. A failure is ignored
// here, because the uploads will report the same error.
await bucket.list("timelines").catch(() => {});
parentPort!.postMessage("ready");
