// Implements what a codeQ worker does with a task that it has claimed: heartbeat, abandon, nack and submit a result.

import { randomInt } from "node:crypto";
import { fromBinary } from "@bufbuild/protobuf";
import { JobState, type QueriedJob } from "@corvo/engine";
import { encodeAckBatchRequest, encodeAckRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckBatchResponseSchema,
  AckOutcome,
  FailRequestSchema,
  FailResponseSchema,
  HeartbeatRequestSchema,
  HeartbeatResponseSchema,
  ReleaseRequestSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { type ClientVerb, parseJobId, Verb } from "@corvo/protocol";
import { accessOf, type Call, RpcError, rejected, restExtensions } from "@corvo/transport";
import { denied } from "../auth/permissions.js";
import type { CodeqSettings } from "../config/codeq/settings.js";
import { executeOwn } from "../rpc/commands.js";
import { readsOf } from "../rpc/context.js";
import { findJob } from "../rpc/find-job.js";
import { encode } from "../util/messages.js";
import { type ArtifactToStore, artifactStorageOf, type StoredArtifact, storeArtifacts } from "./artifacts.js";
import { executeBatch } from "./batch.js";
import { codeqCaller, type WorkerRights } from "./caller.js";
import { invalidRequest } from "./create.js";
import type { CodeqDeps } from "./deps.js";
import { findLikelyLive, findUnfinished } from "./find-task.js";
import { jobIdOf, taskIdOf } from "./ids.js";
import { attemptsOf, commandOf, queueOf, resultOf } from "./task.js";
import { written } from "./written.js";

/** The result with which a worker finishes a task. */
export interface TaskResult {
  status: string;
  /** A JSON object as text, or an empty string if there is no result. */
  result: string;
  error: string;
  artifacts: readonly ArtifactToStore[];
}

/** A completed task whose result is just a JSON object, without an error or artifacts. */
export interface Completion {
  taskId: string;
  result: string | Uint8Array;
}

type Result = ReturnType<typeof resultOf>;

/**
 * Reporting a task as `FAILED` cancels its job with a `Release` command, so the worker needs permission to call
 * `Release`.
 */
const releaseAccess = accessOf(WorkerService.method.release, restExtensions);

/** Executes a worker's requests for the tasks that it holds, and translates errors into codeQ's messages. */
export class TaskHolder {
  /** For each job ID, the promise of the latest result submission that is still storing its artifacts. */
  private readonly storing = new Map<string, Promise<unknown>>();

  constructor(private readonly deps: CodeqDeps) {}

  async heartbeat(call: Call, id: string, extendSeconds: number): Promise<void> {
    const { id: jobId, fence } = await this.held(call, id, "not-owner");
    const seconds = extendSeconds > 0 ? extendSeconds : this.deps.options.codeq.defaultLeaseSeconds;
    const update = { fence: BigInt(fence), leaseDuration: Math.min(seconds, 86_400) };
    const request = { jobs: { [jobId]: update } };
    const response = await this.run(call, Verb.HEARTBEAT, encode(HeartbeatRequestSchema, request), "not-owner");
    if (fromBinary(HeartbeatResponseSchema, response).jobs[jobId]?.status !== "ok") throw notOwner();
  }

  async abandon(call: Call, id: string): Promise<void> {
    const { id: jobId, fence } = await this.held(call, id, "not-owner");
    const request = { jobId, fence: BigInt(fence), countAttempt: true, reason: "abandoned" };
    await this.run(call, Verb.RELEASE, encode(ReleaseRequestSchema, request), "not-owner");
  }

  /**
   * Fails an attempt. Returns the seconds until the next delivery, or undefined if the task has become a dead letter.
   */
  async nack(call: Call, id: string, delaySeconds: number, reason: string): Promise<number | undefined> {
    const job = await this.held(call, id, "not-owner");
    const { codeq } = this.deps.options;
    const { attempts } = attemptsOf(job);
    const isLast = job.attempt >= job.maxRetries;
    const seconds = delaySeconds > 0 ? Math.min(delaySeconds, codeq.backoffMaxSeconds) : backoffOf(codeq, attempts);
    const request = {
      jobId: job.id,
      fence: BigInt(job.fence),
      error: reason !== "" ? reason : isLast ? "MAX_ATTEMPTS" : "nack",
      retryAfterMs: BigInt(seconds * 1000),
    };
    const response = await this.run(call, Verb.FAIL, encode(FailRequestSchema, request), "not-owner");
    if (fromBinary(FailResponseSchema, response).status !== "dead") return seconds;
    this.count(job, "FAILED");
    return undefined;
  }

  /**
   * Finishes a codeQ task with the result that its worker reported, and then reads that result back from storage and
   * returns it.
   */
  async submit(call: Call, id: string, ending: TaskResult): Promise<Result> {
    const ended = await findJob(this.deps, call, await this.finish(call, id, ending));
    if (ended === undefined) throw notFound();
    return resultOf(ended);
  }

  /**
   * Finishes a codeQ task, and returns the ID of the Corvo job that stores the task. Unlike `submit`, it does not read
   * the stored result back.
   */
  async finish(call: Call, id: string, ending: TaskResult): Promise<string> {
    const job = await this.held(call, id, "not-in-progress");
    checkEnding(ending);
    const refusal = ending.status === "FAILED" ? denied(codeqCaller(call), releaseAccess) : undefined;
    if (refusal !== undefined) throw refusal;
    if (ending.artifacts.length === 0) return this.end(call, job, ending, []);
    // Concurrent results for the same task are stored one at a time. Otherwise a result that is about to be rejected
    // could overwrite the artifact files of the accepted result.
    const store = async (): Promise<string> => {
      await this.held(call, id, "not-in-progress");
      const { artifacts, discard } = await storeArtifacts(
        artifactStorageOf(this.deps, call),
        taskIdOf(job.id),
        ending.artifacts,
      );
      return this.end(call, job, ending, artifacts).catch(async (cause) => {
        if (changedNothing(cause)) await discard();
        throw cause;
      });
    };
    const stored = this.storing.get(job.id)?.then(store, store) ?? store();
    this.storing.set(job.id, stored);
    return stored.finally(() => {
      if (this.storing.get(job.id) === stored) this.storing.delete(job.id);
    });
  }

  /**
   * Completes several tasks with a single batch ack, in which the engine checks that the caller holds each lease.
   * Returns one boolean per task, which is true if the task was completed, or an empty list if the batch was not
   * applied. Call `finish` for each task that was not completed.
   */
  async completeTogether(call: Call, completions: readonly Completion[]): Promise<boolean[]> {
    const { deps } = this;
    const { rights } = codeqCaller(call);
    // Skip the batch if the caller has no worker ID, because the engine would then accept the results without checking
    // who holds each task's lease.
    if (rights.id === "" || completions.length === 0) return [];
    const items = completions.map(({ taskId, result }) => ({
      jobId: jobIdOf(taskId),
      workerId: rights.id,
      resultJson: result,
    }));
    const ids = items.map(({ jobId }) => parseJobId(jobId));
    const reads = readsOf(deps, call);
    const queues = ids.map((id) => id && reads.queueOfLive(id));
    if (!worksOn(rights, queues)) return [];
    const response = await executeBatch(deps, call, Verb.ACK_BATCH, written(encodeAckBatchRequest, { items }));
    if (response === undefined) return [];
    const { outcomes } = fromBinary(AckBatchResponseSchema, response);
    const nowMs = deps.nowMs();
    return ids.map((id, i) => {
      if (id === undefined || outcomes[i] !== AckOutcome.ACKED) return false;
      deps.codeqMetrics.taskEnded(queues[i] ?? "", "COMPLETED", nowMs - id.createdMs);
      return true;
    });
  }

  private async end(call: Call, job: QueriedJob, ending: TaskResult, artifacts: StoredArtifact[]): Promise<string> {
    const { status, result, error } = ending;
    const report = { artifacts, codeqError: error };
    const { id: jobId, fence } = job;
    const isCompleted = status === "COMPLETED";
    const request = isCompleted
      ? written(encodeAckRequest, { jobId, fence, resultJson: result, ...report })
      : encode(ReleaseRequestSchema, {
          jobId,
          fence: BigInt(fence),
          cancel: true,
          reason: error,
          codeqResultJson: result,
          ...report,
        });
    await this.run(call, isCompleted ? Verb.ACK : Verb.RELEASE, request, "not-in-progress");
    this.count(job, isCompleted ? "COMPLETED" : "FAILED");
    return jobId;
  }

  private count(job: QueriedJob, status: "COMPLETED" | "FAILED"): void {
    this.deps.codeqMetrics.taskEnded(commandOf(job), status, this.deps.nowMs() - job.createdMs);
  }

  /**
   * Returns a task's job, and throws unless the caller holds the job's lease. `late` is the error message to use if the
   * job is no longer running.
   */
  private async held(call: Call, id: string, late: "not-owner" | "not-in-progress"): Promise<QueriedJob> {
    const job = findUnfinished(this.deps, call, jobIdOf(id)) ?? (await findLikelyLive(this.deps, call, jobIdOf(id)));
    if (job === undefined) throw notFound();
    if (job.state !== JobState.active) throw late === "not-owner" ? notOwner() : notInProgress();
    if (!holds(call, job)) throw notOwner();
    return job;
  }

  private async run(
    call: Call,
    verb: ClientVerb,
    request: Uint8Array,
    late: "not-owner" | "not-in-progress",
  ): Promise<Uint8Array> {
    try {
      return await executeOwn(this.deps, call, verb, request);
    } catch (cause) {
      throw toCodeqError(cause, late);
    }
  }
}

function toCodeqError(cause: unknown, late: "not-owner" | "not-in-progress"): unknown {
  if (!(cause instanceof RpcError)) return cause;
  if (cause.reason === "STALE_FENCE") return notOwner();
  if (cause.reason === "WRONG_STATE") return late === "not-owner" ? notOwner() : notInProgress();
  return cause.reason === "NOT_FOUND" ? notFound() : cause;
}

/** Reports whether the caller holds the lease of an active job. */
function holds(call: Call, job: Pick<QueriedJob, "workerId" | "queue">): boolean {
  const { rights } = codeqCaller(call);
  return job.workerId === rights.id && worksOn(rights, [job.queue]);
}

/**
 * Reports whether a worker's token gives it access to all of these queues. An undefined queue stands for a task that
 * has finished or does not exist. This check is needed in addition to comparing worker IDs, because a client can choose
 * any worker ID for its stream.
 */
function worksOn({ eventTypes }: WorkerRights, queues: readonly (string | undefined)[]): boolean {
  if (eventTypes.includes("*")) return true;
  const own = new Set(eventTypes.map(queueOf));
  return queues.every((queue) => queue !== undefined && own.has(queue));
}

/** Reports whether an error guarantees that the command was not applied. */
function changedNothing(cause: unknown): boolean {
  return cause instanceof RpcError && cause.reason !== "OUTCOME_UNKNOWN" && cause.reason !== "INTERNAL";
}

function checkEnding({ status, result, error }: TaskResult): void {
  if (status !== "COMPLETED" && status !== "FAILED") throw invalidRequest("invalid status");
  if (status === "COMPLETED" && result === "") throw invalidRequest("result required when status=COMPLETED");
  if (status === "FAILED" && error.trim() === "") throw invalidRequest("error required when status=FAILED");
}

/**
 * Returns how many seconds to wait before a task is retried. `attempt` is the number of the failed attempt, starting at
 * 1.
 */
export function backoffOf(settings: CodeqSettings, attempt: number): number {
  const { backoffPolicy: policy, backoffBaseSeconds: base, backoffMaxSeconds: max } = settings;
  if (policy === "fixed") return Math.min(base, max);
  if (policy === "linear") return Math.min(base * Math.max(1, attempt), max);
  const cap = Math.min(base * 2 ** Math.min(attempt, 40), max);
  if (policy === "exponential") return cap;
  const fixed = policy === "exp_equal_jitter" ? Math.floor(cap / 2) : 0;
  return fixed + randomInt((fixed === 0 ? cap : fixed) + 1);
}

const notFound = (): RpcError => rejected("NOT_FOUND", "not-found");
const notOwner = (): RpcError => rejected("FORBIDDEN", "not-owner");
const notInProgress = (): RpcError => rejected("WRONG_STATE", "not-in-progress");
