// Keeps one delivery's step records in sync with the server. Only one request is in flight at a time, so responses apply
// in order, and the writes of parallel branches that queue up meanwhile share the next update.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { StepAction, type StepUpdateResult, type StepWriteSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { CorvoError } from "../core/errors.js";
import { itemBytesMin, takeBatch, totalBytes } from "../transport/batcher.js";
import { bytesAtMost } from "../transport/message-size.js";
import { afterMicrotasks } from "./microtasks.js";
import { actionOf } from "./step-errors.js";
import type { Execution } from "./step-execution.js";
import { type Changes, Records } from "./step-records.js";

export type StepWrite = MessageInitShape<typeof StepWriteSchema> & { name: string };

interface Queued {
  /** Undefined if the caller only wants the latest records. */
  readonly write: StepWrite | undefined;
  readonly bytes: number;
  resolve(): void;
  reject(error: unknown): void;
}

const hasOutcome = ({ write }: Queued): boolean => Boolean(write?.run || write?.settle);

export class Journal {
  records = new Records();
  /** How many more attempts the job has if this attempt fails. */
  private attemptsLeft: number;
  private readonly queue: Queued[] = [];
  private isSending = false;
  isLoading = false;
  /** The first error. After it, only the outcomes of functions that have already run are still written. */
  failure: unknown;

  constructor(private readonly execution: Execution) {
    this.attemptsLeft = execution.delivery.job.attemptsLeft;
  }

  /** True if the server has to know which function is running, so that a crash or a cancellation reaches the handler. */
  get needsBegin(): boolean {
    return this.records.byName.size === 0 || this.attemptsLeft <= 0 || this.records.cancelling;
  }

  /** Reads the records of the job's earlier executions. */
  async load(): Promise<void> {
    const { job, backend } = this.execution.delivery;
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
    const { delivery } = this.execution;
    while (this.queue.length > 0) {
      // Parallel branches add their writes meanwhile, and start the functions that the last response has allowed.
      await new Promise<void>(afterMicrotasks);
      const batch = takeBatch(this.queue);
      if (delivery.output) await delivery.output.flush();
      await this.send(batch);
    }
    this.isSending = false;
  }

  /** An update is atomic, so a rejected update is split to find the step that is to blame and to save the others. */
  private async send(batch: Queued[]): Promise<void> {
    if (this.failure && !batch.some(hasOutcome)) {
      for (const { reject } of batch) reject(this.failure);
      return;
    }
    try {
      await this.update(batch);
      for (const { resolve } of batch) resolve();
    } catch (thrown) {
      if (batch.length > 1 && !this.execution.delivery.lostBy) {
        this.queue.unshift(...batch.splice(batch.length >> 1));
        return this.send(batch);
      }
      const failsOnlyStep = batch[0].write?.run && actionOf(thrown as CorvoError) === StepAction.FAIL_STEP;
      if (!failsOnlyStep) this.failure ??= thrown;
      for (const { reject } of batch) reject(thrown);
    }
  }

  private async update(batch: Queued[]): Promise<void> {
    const { delivery, functions } = this.execution;
    if (delivery.lostBy) throw delivery.lostBy;
    const update = {
      jobId: delivery.job.id,
      fence: BigInt(delivery.job.fence),
      cursor: this.records.cursor,
      steps: batch.map(({ write }) => write).filter((write) => write !== undefined),
      hasRunningSteps: functions.size > 0 || this.queue.some(hasOutcome),
      furtherSteps: this.queue.filter(({ write }) => write?.call).length,
    };
    try {
      const result = await delivery.backend.write(update, totalBytes(batch), () => !delivery.lostBy);
      this.obey(result);
      this.apply(result);
      // A result on a later page may come first in the order. A read may also come from a node that is behind, whereas
      // an update always reflects every earlier write.
      if (result.hasMore) await this.execution.hold(this.list().then(() => this.update([])));
    } catch (thrown) {
      if (actionOf(thrown as CorvoError) === StepAction.LEASE_LOST) delivery.lose();
      throw thrown;
    }
  }

  /** Does what the response to an accepted update says. */
  private obey({ action, retryAfterMs, attemptsLeft, cancelling, lingerMs, stopReason }: StepUpdateResult): void {
    const { execution } = this;
    if (action === StepAction.LEASE_LOST) {
      execution.delivery.lose(stopReason);
      throw new CorvoError("The server has stopped the job.", { code: "aborted", reason: "WRONG_STATE" });
    }
    if (action === StepAction.SUSPENDED) {
      execution.delivery.isSuspendedByServer = true;
      throw new CorvoError("The job has to wait for its children.", { code: "aborted", reason: "WRONG_STATE" });
    }
    if (action === StepAction.SNOOZE) {
      const reason = "The job has to wait for room in a budget.";
      execution.stop({ verdict: { call: "release", how: { delayMs: retryAfterMs, reason } } });
    }
    this.attemptsLeft = attemptsLeft;
    this.records.cancelling = cancelling;
    this.records.lingerMs = lingerMs;
  }

  private async list(): Promise<void> {
    const { job, backend } = this.execution.delivery;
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
    for (const record of changes.steps) this.execution.onChange(record);
  }
}
