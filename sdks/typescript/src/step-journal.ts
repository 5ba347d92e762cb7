// Keeps one delivery's step records in sync with the server. Only one request is in flight at a time, so responses apply
// in order, and the writes of parallel branches that queue up meanwhile share the next update.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { StepRecord, StepWriteSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { itemBytesMin, takeBatch, totalBytes } from "./batcher.js";
import type { Delivery } from "./delivery.js";
import { CorvoError, isLeaseLost } from "./errors.js";
import { bytesAtMost } from "./message-size.js";
import { type Changes, Records } from "./step-records.js";

export type StepWrite = MessageInitShape<typeof StepWriteSchema> & { name: string };

interface Queued {
  /** Undefined if the caller only wants the latest records. */
  readonly write: StepWrite | undefined;
  readonly bytes: number;
  resolve(): void;
  reject(error: unknown): void;
}

export class Journal {
  records = new Records();
  /** How many more attempts the job has if this attempt fails. */
  attemptsLeft: number;
  /** How long to wait after the latest reservation that was not granted. */
  retryAfterMs = 1_000;
  private readonly queue: Queued[] = [];
  private isSending = false;
  private isLoading = false;
  /** The first error. After it, only the outcomes of functions that have already run are still written. */
  private failure: unknown;

  constructor(
    private readonly delivery: Delivery,
    private readonly onChange: (record: StepRecord) => void,
  ) {
    this.attemptsLeft = delivery.job.attemptsLeft;
  }

  /** Reads the records of the job's earlier executions. */
  async load(): Promise<void> {
    const { job, backend } = this.delivery;
    this.records = backend.cache.take(job.id) ?? this.records;
    this.isLoading = true;
    // An empty update shares its request with other jobs, whereas a read would need one request for each job.
    if (this.records.cursor !== job.stepsCursor) await this.update([]);
    this.isLoading = false;
  }

  /** Resolves when the write is stored and `records` is up to date. */
  write(write?: StepWrite): Promise<void> {
    return new Promise((resolve, reject) => {
      this.queue.push({ write, bytes: itemBytesMin + bytesAtMost(write), resolve, reject });
      if (!this.isSending) void this.sendQueue();
    });
  }

  private async sendQueue(): Promise<void> {
    this.isSending = true;
    await undefined; // Lets the caller add more writes to the first update.
    while (this.queue.length > 0) {
      const batch = takeBatch(this.queue);
      if (this.delivery.output) await this.delivery.output.flush();
      await this.send(batch);
    }
    this.isSending = false;
  }

  /** An update is atomic, so a rejected update is split to find the step that is to blame and to save the others. */
  private async send(batch: Queued[]): Promise<void> {
    if (this.failure && !batch.some(({ write }) => write?.run || write?.settle)) {
      for (const { reject } of batch) reject(this.failure);
      return;
    }
    try {
      await this.update(batch);
      for (const { resolve } of batch) resolve();
    } catch (thrown) {
      if (batch.length > 1 && !this.delivery.lostBy) {
        await this.send(batch.slice(0, batch.length >> 1));
        return this.send(batch.slice(batch.length >> 1));
      }
      this.failure ??= thrown;
      for (const { reject } of batch) reject(thrown);
    }
  }

  private async update(batch: Queued[]): Promise<void> {
    const { delivery } = this;
    if (delivery.lostBy) throw delivery.lostBy;
    const steps = batch.map(({ write }) => write).filter((write) => write !== undefined);
    const update = { jobId: delivery.job.id, fence: BigInt(delivery.job.fence), cursor: this.records.cursor, steps };
    try {
      const result = await delivery.backend.write(update, totalBytes(batch), () => !delivery.lostBy);
      if (result.state !== "active")
        throw new CorvoError(`A budget has stopped the job.`, { code: "aborted", reason: "WRONG_STATE" });
      this.attemptsLeft = result.attemptsLeft;
      this.retryAfterMs = result.retryAfterMs || this.retryAfterMs;
      this.apply(result);
      if (!result.hasMore) return;
      await this.list();
    } catch (thrown) {
      if (isLeaseLost(thrown)) delivery.lose();
      throw thrown;
    }
    // A read may come from a node that is behind, whereas an update always reflects every earlier write.
    await this.update([]);
  }

  private async list(): Promise<void> {
    const { job, backend } = this.delivery;
    for (let hasMore = true; hasMore; ) {
      const page = await backend.list(job.id, this.records.cursor);
      if (page.restarted && this.records.cursor !== "") {
        // The handler has already used records that may no longer exist, for example after a restore from a backup.
        if (!this.isLoading)
          throw new CorvoError("The job's steps were replaced.", {
            code: "aborted",
            reason: "BEHIND",
            retryAfterMs: 0,
          });
        this.records = new Records();
      }
      this.apply(page);
      hasMore = page.hasMore;
    }
  }

  private apply(changes: Changes): void {
    this.records.apply(changes);
    for (const record of changes.steps) this.onChange(record);
  }
}
