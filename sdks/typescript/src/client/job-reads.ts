// Combines concurrent reads of jobs into one `BulkGetJobs` request. The first caller of a batch sends it for all.
// Whoever does not get a job from it, for any reason, then calls `GetJob`, and so gets the error of a single read.

import type { Client } from "@connectrpc/connect";
import type { Job, JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { CorvoError } from "../core/errors.js";

/** While this many requests are open, a batch collects callers. It does so for `collectMs` at most. */
const openMax = 2;
const collectMs = 50;
const batchSizeMax = 200;

/** The limits of one try of one caller. */
interface Try {
  timeoutMs: number;
  signal?: AbortSignal;
}

interface Batch {
  readonly jobIds: string[];
  readonly jobs: Map<string, Job>;
  /** Wakes the callers that have joined. */
  readonly wakers: (() => void)[];
  /** Stops collecting callers. */
  send?: () => void;
}

export class JobReads {
  /** The batch that callers can join. It has not been sent, so its response includes all their earlier writes. */
  private next: Batch | undefined;
  private open = 0;

  constructor(private readonly rpc: Client<typeof JobService>) {}

  /** Has the same outcome as `GetJob`. */
  async getJob({ jobId }: { jobId: string }, { timeoutMs, signal }: Try): Promise<{ job?: Job }> {
    const untilMs = performance.now() + timeoutMs;
    const left = (): Try => {
      const leftMs = Math.ceil(untilMs - performance.now());
      if (leftMs > 0) return { timeoutMs: leftMs, signal };
      throw new CorvoError("the operation timed out", { code: "deadline_exceeded", reason: "TIMEOUT" });
    };
    const joined = this.next;
    if (joined !== undefined && joined.jobIds.length < batchSizeMax) {
      joined.jobIds.push(jobId);
      await wait((wake) => joined.wakers.push(wake), timeoutMs, signal);
      const job = joined.jobs.get(jobId);
      return job ? { job } : this.rpc.getJob({ jobId }, left());
    }

    joined?.send?.();
    const batch: Batch = (this.next = { jobIds: [jobId], jobs: new Map(), wakers: [] });
    // Even without a wait, the callers of the same turn get to join.
    await (this.open >= openMax && wait((wake) => (batch.send = wake), Math.min(collectMs, timeoutMs), signal));
    if (this.next === batch) this.next = undefined;
    this.open++;
    try {
      if (batch.jobIds.length === 1) return await this.rpc.getJob({ jobId }, left());
      const response = await this.rpc.bulkGetJobs({ jobIds: batch.jobIds, partial: true }, left()).catch(() => {});
      for (const job of response?.jobs ?? []) batch.jobs.set(job.id, job);
    } finally {
      this.open--;
      this.next?.send?.();
      for (const wake of batch.wakers) wake();
    }
    const job = batch.jobs.get(jobId);
    return job ? { job } : this.rpc.getJob({ jobId }, left());
  }
}

/** Resolves when the function that `register` receives is called, the time is up, or the signal fires. */
function wait(register: (wake: () => void) => void, ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    signal?.addEventListener("abort", wake);
    register(wake);
  });
}
