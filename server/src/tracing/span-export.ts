import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Log } from "../log.js";
import type { SpanRecord } from "./span.js";

/** The compiled file, also if a test runs this module from its source. */
const threadUrl = new URL("../../dist/tracing/export-thread.js", import.meta.url);
const batchSpans = 512;
/** How long a span waits for a full batch. */
const batchMs = 500;
/** Batches that the thread has not taken yet. Above it, spans are dropped, as OpenTelemetry does when its queue is full. */
const waitingMax = 4;
/** An unreachable collector must not delay the exit for longer. */
const closeMs = 2000;
/** Least time between two warnings. */
const warnMs = 60_000;

export interface ExportOptions {
  /** Of an OTLP/HTTP collector. Undefined: spans are printed to stdout. */
  url: string | undefined;
  resource: Record<string, string>;
}

/** Hands spans to a thread, which exports them. Encoding a span takes eight times as long as handing it over. */
export class SpanExport {
  private batch: SpanRecord[] = [];
  private waiting = 0;
  private warnedMs = Number.NEGATIVE_INFINITY;
  private timer: NodeJS.Timeout | undefined;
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

  readonly add = (record: SpanRecord): void => {
    if (this.batch.push(record) === batchSpans) this.send(waitingMax);
    else this.timer ??= setTimeout(() => this.send(waitingMax), batchMs).unref();
  };

  /** Exports what is left. */
  async close(): Promise<void> {
    this.send(Number.POSITIVE_INFINITY);
    this.thread.postMessage(null);
    const late = setTimeout(() => {
      this.warn("the collector did not take the last spans in time");
      void this.thread.terminate();
    }, closeMs);
    await this.exited;
    clearTimeout(late);
  }

  private send(most: number): void {
    const { batch } = this;
    this.batch = [];
    clearTimeout(this.timer);
    this.timer = undefined;
    if (batch.length === 0) return;
    if (this.waiting >= most) return this.warn("spans are made faster than they are exported; sample fewer traces");
    this.waiting++;
    this.thread.postMessage(batch);
  }

  private warn(problem: string): void {
    const nowMs = performance.now();
    if (nowMs - this.warnedMs < warnMs) return;
    this.warnedMs = nowMs;
    this.log.warn("spans were not exported", { problem });
  }
}
