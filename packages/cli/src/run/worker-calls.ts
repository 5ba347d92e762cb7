// The fetch, ack, fail and release requests of `corvo run`. Retries reuse the request ID, so they never take effect
// twice.

import { randomUUID } from "node:crypto";
import type { ApiRequest, ApiResponse } from "../core/client.js";
import { exitCodes, Failure, ServerError } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { elements, objectFields, RawJson } from "../text/json.js";
import type { RunningJob, RunPlan } from "./plan.js";

const backoffMs = { first: 200, longest: 5_000 };
/** A fetch in flight may return jobs after the stop. They are released, not left to their leases. */
const lastResponseMs = 250;
/** Errors for which a retry may succeed. */
const retryableCodes = new Set(["RATE_LIMITED", "OVERLOADED", "MEMORY_FULL", "DISK_FULL"]);

/** A fetch without a response, for an identical retry. */
interface PendingFetch {
  request: ApiRequest<"fetchBatch">;
  sentMs: number;
}

/** The calls of `corvo run` about jobs. */
export class WorkerCalls {
  private unanswered: PendingFetch | undefined;

  constructor(
    private readonly session: Session,
    private readonly plan: RunPlan,
    /** Aborted when fetching must stop. */
    private readonly stop: AbortSignal,
  ) {}

  /**
   * Fetches jobs and returns them as JSON texts, or none once the worker is stopping. If a response was lost, the same
   * request is sent again and returns the same jobs, unless their leases may have expired.
   */
  async fetch(count: number): Promise<string[]> {
    const { plan, session } = this;
    const nowMs = session.io.nowMs();
    if (this.unanswered && nowMs - this.unanswered.sentMs > plan.leaseSeconds * 1000) this.unanswered = undefined;
    const { queues, pattern, workerId, hostname, leaseSeconds } = plan;
    this.unanswered ??= {
      request: {
        queues,
        pattern,
        worker_id: workerId,
        hostname,
        timeout: leaseSeconds,
        count,
        request_id: randomUUID(),
      },
      sentMs: nowMs,
    };
    const { request } = this.unanswered;
    const giveUp = new AbortController();
    const soon = (): void => void setTimeout(() => giveUp.abort(), lastResponseMs);
    this.stop.addEventListener("abort", soon);
    try {
      const serverWaitMs = Math.min(60, leaseSeconds) * 1000;
      const response = await session.client.call("fetchBatch", request, { serverWaitMs, signal: giveUp.signal });
      this.unanswered = undefined;
      return elements(objectFields(response.text)?.get("jobs") ?? "[]") ?? [];
    } catch (error) {
      if (giveUp.signal.aborted) return [];
      throw error;
    } finally {
      this.stop.removeEventListener("abort", soon);
    }
  }

  ack(job: RunningJob, result: RawJson | undefined): Promise<ApiResponse> {
    return this.retryUntilResponse(job, "ack", { result });
  }

  /** Fails a job and returns its new state. With `final`, the job is not retried. */
  async fail(job: RunningJob, error: string, backtrace: string, final?: true): Promise<string> {
    const response = await this.retryUntilResponse(job, "fail", { error, backtrace, final });
    return response.body.status ?? "failed";
  }

  /** Whether the job's program has saved a checkpoint. It is false if the job cannot be read. */
  async hasCheckpoint(job: RunningJob): Promise<boolean> {
    const response = await this.session.client.call("getJob", { job_id: job.id }).catch(() => undefined);
    return (response?.body.checkpoint ?? null) !== null;
  }

  /** Releases a job. Errors are only reported, because the lease expires by itself anyway. */
  async release(id: string, fence: string): Promise<void> {
    try {
      await this.session.client.call("release", { job_id: id, fence: new RawJson(fence) });
      this.session.note(`job ${id} released`);
    } catch (error) {
      this.session.note(
        `job ${id} could not be released, so it stays active until its lease expires: ${(error as Error).message}`,
      );
    }
  }

  /** Retries until the server has responded or the lease is lost. The request ID prevents duplicates. */
  private async retryUntilResponse<M extends "ack" | "fail">(job: RunningJob, method: M, fields: ApiRequest<M>) {
    const request = { job_id: job.id, fence: new RawJson(job.fence), ...fields, request_id: randomUUID() };
    for (let failures = 0; ; failures++) {
      try {
        return await this.session.client.call(method, request);
      } catch (error) {
        if (!isRetryable(error) || job.lost || job.givenUp) throw error;
        await this.session.io.sleep(retryMs(failures));
      }
    }
  }
}

export function isRetryable(error: unknown): error is Failure {
  if (!(error instanceof Failure)) return false;
  return error.exitCode === exitCodes.unreachable || (error instanceof ServerError && retryableCodes.has(error.code));
}

/** Returns the backoff delay after the given number of consecutive failures. */
export function retryMs(failures: number): number {
  return Math.min(backoffMs.longest, backoffMs.first * 2 ** failures);
}
