import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Log } from "../log.js";
import type { SpanSink } from "./span.js";
import { SpanBatch } from "./span-batch.js";

/** The compiled file, also if a test runs this module from its source. */
const threadUrl = new URL("../../dist/tracing/export-thread.js", import.meta.url);
/** Batches whose export has not ended. Above it, spans are dropped, as OpenTelemetry does when its queue is full. */
const waitingMax = 16;
/** An unreachable collector must not delay the exit for longer. */
const closeMs = 2000;
/** Least time between two warnings. */
const warnMs = 60_000;

export interface ExportOptions {
  /** Of an OTLP/HTTP collector. Undefined: spans are printed to stdout. */
  url: string | undefined;
  resource: Record<string, string>;
}

/** What the thread gets. */
export interface Batch {
  scope: string;
  /** See `SpanBatch`. */
  spans: Uint8Array;
}

/** Hands encoded spans to a thread, which exports them. */
export class SpanExport {
  private readonly batches: SpanBatch[] = [];
  private isClosing = false;
  private waiting = 0;
  private warnedMs = Number.NEGATIVE_INFINITY;
  private readonly exited: Promise<unknown>;

  constructor(
    private readonly thread: Pick<Worker, "on" | "postMessage" | "terminate">,
    private readonly log: Pick<Log, "warn">,
  ) {
    thread.on("message", (problem: string | null) => (problem === null ? this.waiting-- : this.warn(problem)));
    this.exited = new Promise((resolve) => thread.on("exit", resolve));
  }

  /** Rejects if the thread cannot start. */
  static async start(options: ExportOptions, log: Log): Promise<SpanExport> {
    const thread = new Worker(threadUrl, { workerData: options });
    await once(thread, "message");
    thread.on("error", (error) => log.error("traces are not exported any more", { error }));
    const spans = new SpanExport(thread, log);
    thread.unref();
    return spans;
  }

  /** For the spans of one instrumentation scope. */
  sink(scope: string): SpanSink {
    const batch = new SpanBatch((spans) => this.send(scope, spans));
    this.batches.push(batch);
    return batch;
  }

  /** Exports what is left. */
  async close(): Promise<void> {
    this.isClosing = true;
    for (const batch of this.batches) batch.flush();
    this.thread.postMessage(null);
    const late = setTimeout(() => {
      this.warn("the collector did not take the last spans in time");
      void this.thread.terminate();
    }, closeMs);
    await this.exited;
    clearTimeout(late);
  }

  private send(scope: string, bytes: Uint8Array): void {
    if (this.waiting >= waitingMax && !this.isClosing)
      return this.warn("spans are made faster than they are exported; sample fewer traces");
    this.waiting++;
    const spans = new Uint8Array(bytes);
    this.thread.postMessage({ scope, spans } satisfies Batch, [spans.buffer]);
  }

  private warn(problem: string): void {
    const nowMs = performance.now();
    if (nowMs - this.warnedMs < warnMs) return;
    this.warnedMs = nowMs;
    this.log.warn("spans were not exported", { problem });
  }
}
