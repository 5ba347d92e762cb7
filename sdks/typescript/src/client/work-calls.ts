// The client's calls for producers, and for applications that process jobs without a `Worker`.

import { createContextValues } from "@connectrpc/connect";
import { type EnqueueOutcome, type EnqueueRequest, FailureReasonSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  type CallOptions,
  type ChangeOptions,
  callOptionNames,
  changeOptionNames,
  newRequestId,
} from "../core/calls.js";
import type { Enqueued } from "../core/enqueued.js";
import { emptyResponse, toCorvoError } from "../core/errors.js";
import { jsonText, objectText } from "../core/json.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import { checkedDelayMs, checkedQueue, enumNumber } from "../gen/conversions.js";
import type { Artifact } from "../gen/types.gen.js";
import { type Usage, usageReport } from "../jobs/agent.js";
import { FetchedJob } from "../jobs/fetched-job.gen.js";
import {
  type HeartbeatResult,
  heartbeatResult,
  type StopCause,
  stopCauseOf,
  type WorkerFacts,
} from "../jobs/heartbeat-result.js";
import type { FollowUp, JobDefinition } from "../jobs/job.js";
import { type EnqueueOptions, enqueueOptionNames } from "../jobs/job-options.gen.js";
import type { FailureReason } from "../jobs/job-records.js";
import { encodeReports, type LimitReportOptions } from "../jobs/limit-reports.js";
import { resultFields } from "../jobs/outcome.js";
import {
  callbackOf,
  checked,
  checkedRequests,
  enqueuedAs,
  enqueueRequest,
  type JobToAdd,
  textLengthOf,
} from "../jobs/requests.js";
import { isTracing, traced } from "../jobs/trace.js";
import { bytesAtMost, checkJobsFit, messageBytesMax, split } from "../transport/message-size.js";
import { serverTimeoutMs } from "../transport/transport-options.js";
import type { FetchOptions, LeaseOptions } from "./client-options.js";
import { type CommitOptions, type Committed, commitRequest, sendResult } from "./commit.js";
import { Connection } from "./connection.js";

/** The options that `ack`, `fail`, `release` and `commit` have in common. */
type ReportOptions = LeaseOptions & LimitReportOptions;

type CallbackFields = Awaited<ReturnType<typeof callbackOf>>;

const enqueueCallNames = { ...enqueueOptionNames, ...changeOptionNames };
const leaseNames: OptionNames<ReportOptions> = { ...changeOptionNames, fence: true, limits: true };
const fetchNames: OptionNames<FetchOptions> = {
  ...callOptionNames,
  count: true,
  leaseSeconds: true,
  waitMs: true,
  workerId: true,
  hostname: true,
};
const resultNames = {
  ...leaseNames,
  result: true,
  checkpoint: true,
  exitChain: true,
  agentStatus: true,
  holdReason: true,
  usage: true,
} as const;
const ackNames: OptionNames<NonNullable<Parameters<WorkCalls["ack"]>[1]>> = { ...resultNames, artifacts: true };
const commitNames: OptionNames<CommitOptions & ReportOptions> = { ...resultNames, jobs: true, keep: true };
const failNames: OptionNames<NonNullable<Parameters<WorkCalls["fail"]>[2]>> = {
  ...leaseNames,
  backtrace: true,
  errorType: true,
  retryAfterMs: true,
  final: true,
  reason: true,
  failedSteps: true,
};
const releaseNames: OptionNames<ReleaseOptions> = {
  ...leaseNames,
  checkpoint: true,
  delayMs: true,
  cancel: true,
  reason: true,
  countAttempt: true,
  unstarted: true,
};
const heartbeatNames: OptionNames<Heartbeat> = { fence: true, leaseSeconds: true, progress: true, checkpoint: true };

/** The calls that enqueue jobs, fetch them, renew their leases and report their outcomes. */
export class WorkCalls extends Connection {
  /**
   * Enqueues a job, and resolves when the server has stored it on disk. `job` is a job definition or a queue's name.
   * The payload can be up to 4 MB as JSON, unless the server has another limit. On Node, concurrent calls share
   * requests, so you do not need to batch them yourself.
   *
   * Rejects with a `TypeError` or `RangeError` for an invalid option, and with a `CorvoError` if the schema or the
   * server rejects the job. If that error's `outcomeUnknown` is true, the job may have been enqueued.
   */
  async enqueue<Payload, Result = unknown>(
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options: EnqueueOptions & ChangeOptions = {},
  ): Promise<Enqueued<Result>> {
    const request = enqueueRequest(job, payload, options, enqueueCallNames);
    const checking = checked(job, request);
    if (checking) await checking;
    if (isTracing()) traced([request]);
    if (this.coder) await this.coder.encodeValues(request, request, request.requestId);
    const { signal } = options;
    const timeoutMs = this.limitMs(options.requestTimeoutMs);
    if (this.enqueuer && canShareFrame(request)) {
      const enqueued = await this.enqueuer.add(request, timeoutMs, signal);
      this.mayWarn = false;
      return enqueued as Enqueued<Result>;
    }
    checkJobsFit([request]);
    request.requestId = options.requestId ?? newRequestId();
    const answer = await this.repeat({ signal, requestTimeoutMs: timeoutMs }, (o) =>
      this.rpc.worker.enqueue(request, o).then(this.withIds),
    );
    const status = answer.status as Enqueued["status"];
    return { id: answer.jobId, status, duplicate: answer.uniqueExisting, merged: status === "merged" };
  }

  /**
   * Enqueues a list of jobs atomically, and returns one result for each job.
   * Rejects with the reason `TOO_LARGE` if the list has more than 10,000 jobs or 15 MiB.
   */
  async enqueueMany<Payload, Payloads extends Tuple = never>(
    jobs: JobList<Payload, Payloads>,
    options: ChangeOptions = {},
  ): Promise<Enqueued[]> {
    checkOptions("enqueueMany", options, changeOptionNames);
    const requests = traced(await checkedRequests(jobs));
    return requests.length === 0 ? [] : enqueuedOf(await this.addAll(requests, undefined, options));
  }

  /**
   * Enqueues a list of jobs as a sealed batch. When all of them have finished, the server enqueues `callback`. The
   * list has the same limits as in `enqueueMany`. To fill a larger batch, use `batches.create`.
   */
  async enqueueBatch<Payload, Payloads extends Tuple = never>(
    jobs: JobList<Payload, Payloads>,
    callback?: FollowUp,
    options: ChangeOptions = {},
  ): Promise<{ batchId: string; jobs: Enqueued[] }> {
    checkOptions("enqueueBatch", options, changeOptionNames);
    const requests = traced(await checkedRequests(jobs));
    const batch = await callbackOf(callback);
    await this.coder?.encodeCallback(batch, options.requestId);
    if (requests.length > 0) {
      const answer = await this.addAll(requests, batch, options);
      return { batchId: answer.batchId, jobs: enqueuedOf(answer) };
    }
    // The server takes no empty list.
    const requestId = options.requestId ?? newRequestId();
    const { batchId } = await this.repeat(options, (o) => this.rpc.batches.createBatch({ ...batch, requestId }, o));
    // A dry run has made no batch.
    if (batchId !== "")
      await this.repeat(options, (o) => this.rpc.batches.sealBatch({ batchId, requestId: `${batchId}/seal` }, o));
    return { batchId, jobs: [] };
  }

  private readonly withIds = <Response extends { jobId: string } | { jobIds: string[] }>(
    response: Response,
  ): Response => {
    if (("jobId" in response ? response.jobId : response.jobIds).length > 0 || this.options.isDryRun) return response;
    throw emptyResponse();
  };

  private async addAll(jobs: EnqueueRequest[], batch: CallbackFields | undefined, options: ChangeOptions) {
    if (this.coder) await this.coder.encodeJobs(jobs, options.requestId);
    checkJobsFit(jobs);
    const request = { jobs, batch, requestId: options.requestId ?? newRequestId() };
    return this.repeat(options, (o) => this.rpc.worker.enqueueBatch(request, o).then(this.withIds));
  }

  /**
   * Leases up to `count` jobs, for applications that do not use `Worker`. It waits up to `waitMs` for a job, and
   * returns an empty list if none arrives. Finish each job with `ack`, `fail` or `release`, and renew long leases with
   * `heartbeat`. A job that the client's codec cannot decode fails its attempt, and is left out.
   */
  async fetch<Payload = unknown>(
    queues: readonly string[],
    options: FetchOptions = {},
  ): Promise<FetchedJob<Payload>[]> {
    checkOptions("fetch", options, fetchNames);
    const leaseSeconds = options.leaseSeconds ?? 60;
    if (!(leaseSeconds >= 1 && leaseSeconds <= 86_400))
      throw new RangeError(`Invalid leaseSeconds ${leaseSeconds}: use 1 to 86400.`);
    const request = {
      queues: queues.map(checkedQueue),
      workerId: options.workerId ?? "",
      hostname: options.hostname ?? "",
      leaseDuration: Math.ceil(leaseSeconds),
      count: options.count ?? 1,
      canDecode: this.coder !== undefined,
      requestId: newRequestId(),
    };
    const longestMs = Math.min(60_000, request.leaseDuration * 1000);
    const waitMs = Math.min(longestMs, Math.max(0, options.waitMs ?? longestMs));
    // The server stops waiting 50 ms before the deadline. If it needs longer than that to lease the jobs, the request
    // times out. The retry then gets more time, and returns the jobs that were leased.
    let marginMs = 50;
    const requestTimeoutMs = (options.requestTimeoutMs ?? this.requestTimeoutMs) + waitMs;
    const answer = await this.repeat({ signal: options.signal, requestTimeoutMs }, (o) => {
      const deadlineMs = waitMs < longestMs ? Math.ceil(waitMs) + marginMs : undefined;
      const contextValues = createContextValues().set(serverTimeoutMs, deadlineMs);
      return this.rpc.worker.fetchBatch(request, { ...o, contextValues }).catch((thrown) => {
        if (toCorvoError(thrown).reason === "TIMEOUT") marginMs = Math.min(4 * marginMs, 10_000);
        throw thrown;
      });
    });
    const undecodable = new Set<unknown>();
    await this.coder?.each(answer.jobs, (job) =>
      this.coder!.decodeFetched(job).catch(async ({ message }: Error) => {
        undecodable.add(job);
        // If the report is lost, the lease expires instead.
        await this.fail(job.jobId, message, { fence: Number(job.fence) }).catch(() => {});
      }),
    );
    return answer.jobs.filter((job) => !undecodable.has(job)).map((job) => new FetchedJob<Payload>(job));
  }

  /**
   * Completes a job that you leased with `fetch`, and returns its new state. `agentStatus` can ask
   * for another iteration (`continue`) or for approval (`hold`) instead.
   *
   * Rejects with the reason `STALE_FENCE` if another worker now has the job, and with `WRONG_STATE` if it is not
   * running.
   */
  async ack(
    id: string,
    options: ReportOptions & {
      result?: unknown;
      checkpoint?: unknown;
      /** True skips the remaining steps of the job's chain. */
      exitChain?: boolean;
      agentStatus?: "continue" | "hold" | "done";
      holdReason?: string;
      usage?: Usage;
      /** Up to 100 files that belong to the result. */
      artifacts?: readonly Artifact[];
    } = {},
  ): Promise<{ state: "completed" | "pending" | "held"; holdReason: string }> {
    checkOptions("ack", options, ackNames);
    const request = {
      agentStatus: options.agentStatus ?? "",
      holdReason: options.holdReason ?? "",
      usage: usageReport(options.usage),
      limits: encodeReports(options.limits),
      artifacts: [...(options.artifacts ?? [])],
      jobId: id,
      ...resultFields(options.result),
      checkpointJson: jsonText(options.checkpoint, "checkpoint"),
      fence: BigInt(options.fence ?? 0),
      stepStatus: options.exitChain ? "exit" : "",
      requestId: options.requestId ?? newRequestId(),
    };
    if (this.coder) await this.coder.encodeFor(id, request, request.requestId);
    const { state, holdReason } = await sendResult(request, (sent) =>
      this.repeat(options, (o) => this.rpc.worker.ack(sent, o)),
    );
    return { state: (state || "completed") as "completed" | "pending" | "held", holdReason };
  }

  /**
   * Reports a failed attempt of a job that you leased with `fetch`, and returns whether the job will be retried.
   * `retryAfterMs` (up to 366 days) replaces the job's backoff. `final` makes the job dead even if it has attempts
   * left.
   */
  async fail(
    id: string,
    error: string,
    options: ReportOptions & {
      backtrace?: string;
      /** The name of the error's class. Errors of different classes never share a group. */
      errorType?: string;
      retryAfterMs?: number;
      final?: boolean;
      /** Why a handler has given up, if it discarded the job or ended with the failure of a step. */
      reason?: FailureReason;
      /** The steps whose failures ended the handler, which a retry of the job runs again. */
      failedSteps?: string[];
    } = {},
  ): Promise<{ status: FailedStatus; attemptsRemaining: number }> {
    checkOptions("fail", options, failNames);
    const request = {
      jobId: id,
      error,
      backtrace: options.backtrace ?? "",
      errorType: options.errorType ?? "",
      retryAfterMs:
        options.retryAfterMs === undefined ? undefined : BigInt(checkedDelayMs("retryAfterMs", options.retryAfterMs)),
      final: options.final ?? false,
      reason: options.reason && enumNumber("reason", FailureReasonSchema, options.reason),
      failedSteps: options.failedSteps,
      limits: encodeReports(options.limits),
      fence: BigInt(options.fence ?? 0),
      requestId: options.requestId ?? newRequestId(),
    };
    const answer = await this.repeat(options, (o) => this.rpc.worker.fail(request, o));
    return { status: answer.status as FailedStatus, attemptsRemaining: answer.attemptsRemaining };
  }

  /**
   * Atomically saves a checkpoint, reports usage and enqueues child jobs for a job that you leased with `fetch`. It
   * also completes the job, unless you set `keep`. In a handler, use the context's `commit` instead.
   */
  async commit<Payloads extends readonly unknown[]>(
    id: string,
    commit: CommitOptions<Payloads> & ReportOptions = {},
  ): Promise<Committed> {
    checkOptions("commit", commit, commitNames);
    const request = await commitRequest(id, commit);
    if (this.coder) await this.coder.encodeFor(id, request, request.requestId);
    checkJobsFit(request.jobs);
    const answer = await sendResult(request, (sent) => this.repeat(commit, (o) => this.rpc.worker.commit(sent, o)));
    return { state: answer.state as Committed["state"], jobIds: answer.jobIds };
  }

  /** Returns a job that you leased with `fetch` to the front of its queue, without using up an attempt. */
  async release(id: string, options: ReleaseOptions = {}): Promise<void> {
    checkOptions("release", options, releaseNames);
    const request = {
      jobId: id,
      delayMs: BigInt(checkedDelayMs("delayMs", options.delayMs ?? 0)),
      cancel: options.cancel ?? false,
      reason: options.reason ?? "",
      countAttempt: options.countAttempt ?? false,
      unstarted: options.unstarted ?? false,
      limits: encodeReports(options.limits),
      checkpointJson: jsonText(options.checkpoint, "checkpoint"),
      fence: BigInt(options.fence ?? 0),
      requestId: options.requestId ?? newRequestId(),
    };
    if (this.coder) await this.coder.encodeFor(id, request, request.requestId);
    await this.repeat(options, (o) => this.rpc.worker.release(request, o));
  }

  /**
   * Renews the leases of jobs, given by their IDs. Stop working on a job whose status is `cancel`, and report
   * how it has ended, which frees its limits. Pass `worker` to appear in the list of workers.
   */
  async heartbeat(
    jobs: ReadonlyMap<string, Heartbeat>,
    options: CallOptions & { worker?: WorkerFacts } = {},
  ): Promise<Map<string, "ok" | "cancel">> {
    checkOptions("heartbeat", options, { ...callOptionNames, worker: true });
    for (const job of jobs.values()) checkOptions("a job's heartbeat", job, heartbeatNames);
    const answer = await this.beat(jobs, options);
    return new Map([...answer.jobs].map(([id, { status }]) => [id, status]));
  }

  /** @internal Like `heartbeat`, but returns the whole response. */
  async beat(
    jobs: ReadonlyMap<string, Heartbeat>,
    options: CallOptions & { worker?: WorkerFacts },
  ): Promise<HeartbeatResult> {
    const updates = [...jobs].map(([id, { progress, checkpoint, fence, leaseSeconds }]) => {
      return [
        id,
        {
          progressJson: objectText(progress, "progress"),
          checkpointJson: objectText(checkpoint, "checkpoint"),
          fence: BigInt(fence ?? 0),
          leaseDuration: Math.ceil(leaseSeconds ?? 0),
        },
      ] as const;
    });
    if (this.coder) await this.coder.each(updates, ([id, update]) => this.coder!.encodeFor(id, update));
    const all: HeartbeatResult = { jobs: new Map(), order: "" };
    for (const some of split(updates, updates.map(bytesAtMost), heartbeatsPerCall, messageBytesMax / 2)) {
      const request = { jobs: Object.fromEntries(some), worker: options.worker };
      const answer = heartbeatResult(await this.repeat(options, (o) => this.rpc.worker.heartbeat(request, o)));
      for (const [id, job] of answer.jobs) all.jobs.set(id, job);
      all.order = answer.order;
    }
    return all;
  }

  /**
   * Reports a leased job's tokens and cost, and renews its lease. `over` is true if the job has exceeded a budget,
   * which may hold or cancel it. If a response is lost, the retry can count the usage twice; `commit` always counts it
   * once.
   */
  async reportUsage(
    id: string,
    usage: Usage,
    options: CallOptions & Pick<Heartbeat, "fence" | "leaseSeconds"> = {},
  ): Promise<{ over: boolean; status: "ok" | "cancel"; stop?: StopCause }> {
    checkOptions("reportUsage", options, { ...callOptionNames, fence: true, leaseSeconds: true });
    const leaseDuration = Math.ceil(options.leaseSeconds ?? 0);
    const jobs = { [id]: { usage: usageReport(usage), fence: BigInt(options.fence ?? 0), leaseDuration } };
    const job = (await this.repeat(options, (o) => this.rpc.worker.heartbeat({ jobs }, o))).jobs[id];
    // If a budget has just stopped the job, the server still says `ok`, but does not renew the lease.
    const isStopped = job.budgetExceeded && !job.leaseExpiresAt;
    const status = job.status === "ok" && !isStopped ? "ok" : "cancel";
    return { over: job.budgetExceeded, status, stop: stopCauseOf(job.stop) };
  }
}

/**
 * The state of a job after a failed attempt. It is `held` instead of `dead` if its sequence has `holdOnFailure`. Only a
 * workflow can be `parked` or `rolling_back`.
 */
export type FailedStatus = "retrying" | "dead" | "held" | "cancelled" | "parked" | "rolling_back";

/** The options of `client.release`. */
export interface ReleaseOptions extends LeaseOptions, LimitReportOptions {
  /** State for the next attempt, at most 4 MB of JSON by default. By default, the previous checkpoint is kept. */
  checkpoint?: unknown;
  /** How long the job waits before it can be fetched again, in ms, up to 366 days. Default: 0. */
  delayMs?: number;
  /** True cancels the job instead, because it is no longer needed. Default false. */
  cancel?: boolean;
  /** Why the job was released or cancelled, at most 4 KiB. */
  reason?: string;
  /** True counts the attempt, and puts the job at the end of its priority. Default false. */
  countAttempt?: boolean;
  /** @internal True says that the job was fetched ahead and never started, so its count of `releases` does not rise. Default false. */
  unstarted?: boolean;
}

/** The heartbeat of one job, which can also save its progress and a checkpoint. */
export interface Heartbeat {
  fence?: number;
  /** How long the lease lasts from now on. Pass the job's `leaseSeconds`. Default: 60, or the lease of the fetch if that is longer. */
  leaseSeconds?: number;
  progress?: Record<string, unknown>;
  checkpoint?: Record<string, unknown>;
}

type Tuple = readonly [unknown, ...unknown[]];

/** A list of jobs of one kind, or an array literal in which each payload matches its own job. */
type JobList<Payload, Payloads extends Tuple> =
  readonly JobToAdd<Payload>[] | { readonly [I in keyof Payloads]: JobToAdd<Payloads[I]> };

/** Heartbeats are split into calls of this size, so that one call does not delay others on a busy server. */
const heartbeatsPerCall = 1_000;

function enqueuedOf({ jobIds, outcomes }: { jobIds: string[]; outcomes: EnqueueOutcome[] }): Enqueued[] {
  return jobIds.map((id, i) => enqueuedAs(id, outcomes[i]));
}

/** A job with more text is sent alone, so that it does not delay the jobs of other callers. */
const sharedTextLengthMax = 256 * 1024;

/**
 * A caller's request ID must mean the same as in any other client's call of `Enqueue`. Dependencies count toward a limit of
 * the whole frame. The other exceptions may be large, or have values that only the general encoder checks.
 */
function canShareFrame(request: EnqueueRequest): boolean {
  const { requestId, dependsOn, agent } = request;
  return requestId === "" && dependsOn.length === 0 && !agent && textLengthOf(request) <= sharedTextLengthMax;
}
