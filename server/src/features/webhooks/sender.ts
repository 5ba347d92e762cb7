// Moves outgoing webhook requests to a separate thread. Users choose the endpoint, and its response can be expensive:
// OpenSSL can need seconds to verify one certificate chain.

import { Worker } from "node:worker_threads";
import type { Clock } from "@corvo/protocol";
import type { PostOptions, PostResult } from "./client.js";

/** The thread always runs the compiled file, even if a test runs this module from its source. */
const threadUrl = new URL("../../../dist/features/webhooks/sender-thread.js", import.meta.url);

export type SenderOptions = Pick<PostOptions, "allowPrivate" | "timeoutMs">;
/**
 * A message to the sender thread. With `request`, it starts a delivery attempt. Without `request`, it aborts the
 * attempt with that ID, which has timed out.
 */
export type ToThread = [id: number, request?: { url: string; headers: Record<string, string>; body: Uint8Array }];
export type FromThread = [id: number, result: PostResult];

/** Passes requests to the sender thread and enforces their time limit. The thread starts with the first request. */
export class WebhookSender {
  private thread: Worker | undefined;
  private readonly waiting = new Map<number, (result: PostResult) => void>();
  private lastId = 0;
  private isClosed = false;

  constructor(
    private readonly clock: Clock,
    private readonly options: SenderOptions,
  ) {}

  /** Sends a request through the thread's `WebhookClient`. It never rejects, and reports a failure in its result. */
  async post(url: string, headers: Record<string, string>, body: Uint8Array): Promise<PostResult> {
    if (this.isClosed) return { status: 0, error: "the server is stopping" };
    const copy = new Uint8Array(body);
    const id = ++this.lastId;
    try {
      this.thread ??= this.start();
      this.thread.postMessage([id, { url, headers, body: copy }] satisfies ToThread, [copy.buffer]);
    } catch (cause) {
      return failed(cause as Error);
    }
    // On a timeout, ask the thread to abort the attempt and keep waiting for its result. If the promise were resolved
    // here, callers could start new attempts while the thread is still busy with old ones.
    const cancelTimer = this.clock.after(this.options.timeoutMs, () =>
      this.thread?.postMessage([id] satisfies ToThread),
    );
    return new Promise<PostResult>((resolve) => this.waiting.set(id, resolve)).finally(cancelTimer);
  }

  /** Stops the thread, which makes all running attempts fail. */
  close(): void {
    this.isClosed = true;
    void this.thread?.terminate();
  }

  private start(): Worker {
    const thread = new Worker(threadUrl, { workerData: this.options });
    let cause = new Error("it was stopped");
    thread.on("error", (error: Error) => (cause = error));
    thread.on("message", ([id, result]: FromThread) => {
      this.waiting.get(id)?.(result);
      this.waiting.delete(id);
    });
    thread.on("exit", () => {
      this.thread = undefined;
      for (const resolve of this.waiting.values()) resolve(failed(cause));
      this.waiting.clear();
    });
    return thread;
  }
}

const failed = ({ message }: Error): PostResult => ({
  status: 0,
  error: `the webhook sender thread failed: ${message}`,
});
