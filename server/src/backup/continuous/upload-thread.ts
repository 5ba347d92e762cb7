// Hands large objects to a worker thread, which compresses, encrypts and uploads them. Even Node's asynchronous
// functions for these steps copy an object about six times on the calling thread, which would delay requests on the
// main thread. The worker thread starts with the first large object, so a quiet server does not spend memory on it.
import { Worker } from "node:worker_threads";
import type { BucketOptions } from "../../config/backup-flags.js";
import { BackupError } from "./errors.js";

/** The thread's code is one bundled file (see server/build.mjs), even if a test runs this module from its source. */
const threadUrl = new URL("../../../dist/upload-worker.mjs", import.meta.url);

export interface UploadRequest {
  id: number;
  path: string;
  content: Uint8Array;
  isPatient: boolean;
}

export interface UploadResponse {
  id: number;
  failure?: { message: string; hint: string };
}

/** Starts the upload thread on demand, sends it objects, and matches its responses to the running uploads. */
export class UploadThread {
  private worker: Worker | undefined;
  private isReady = false;
  private readonly running = new Map<number, { resolve(): void; reject(cause: Error): void }>();
  private nextId = 0;

  constructor(private readonly options: BucketOptions) {}

  /**
   * Starts the thread if it is not running, and reports whether it is ready to upload. Callers should upload on the
   * main thread instead of waiting. The thread can take seconds to start on a busy machine, and changes that are not
   * yet uploaded would be lost if the disk failed.
   */
  prepare(): boolean {
    this.worker ??= this.start();
    return this.isReady;
  }

  /**
   * Uploads an object on the worker thread, and transfers the buffer of `content` to that thread. Call it only after
   * `prepare` has returned true. The promise rejects if the thread crashes.
   */
  put(path: string, content: Uint8Array, isPatient: boolean): Promise<void> {
    const request: UploadRequest = { id: this.nextId++, path, content, isPatient };
    this.worker!.postMessage(request, [content.buffer as ArrayBuffer]);
    const upload = new Promise<void>((resolve, reject) => this.running.set(request.id, { resolve, reject }));
    return upload.finally(() => this.running.delete(request.id));
  }

  close(): void {
    void this.worker?.terminate();
  }

  private start(): Worker {
    const worker = new Worker(threadUrl, { workerData: this.options, resourceLimits: { maxYoungGenerationSizeMb: 6 } });
    let why = "it was stopped";
    worker.on("message", (message: "ready" | UploadResponse) => {
      this.isReady = true;
      if (message === "ready") return;
      const { id, failure } = message;
      if (failure) this.running.get(id)?.reject(new BackupError(failure.message, failure.hint));
      else this.running.get(id)?.resolve();
    });
    worker.on("error", (error: Error) => {
      why = error.message;
      if (!this.isReady)
        process.emitWarning(`The backup uploads on the main thread, because its own has failed: ${why}`);
    });
    return worker.on("exit", () => {
      // A thread that failed during startup is not restarted, because it would fail again in the same way.
      if (!this.isReady) return;
      [this.worker, this.isReady] = [undefined, false];
      for (const { reject } of this.running.values()) reject(new Error(`the upload thread has ended: ${why}`));
    });
  }
}
