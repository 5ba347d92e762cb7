import { createContextValues } from "@connectrpc/connect";
import type { EnqueueOutcome, EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Artifact, usageWords } from "./agent.js";
import type { CallOptions, ChangeOptions, Enqueued, FetchOptions, LeaseOptions } from "./client-options.js";
import { Connection } from "./connection.js";
import { CorvoError, toCorvoError } from "./errors.js";
import { checkedQueue, type EnqueueOptions, enqueueOptionNames, type FollowUp, type JobDefinition } from "./job.js";
import { jsonText, objectText } from "./json.js";
import { bytesAtMost, jobMessages, messageBytesMax, split } from "./message-size.js";
import { checkOptions } from "./option-names.js";
import {
  callbackOf,
  changeOptionNames,
  checked,
  checkedDelayMs,
  checkedRequests,
  enqueuedAs,
  enqueueRequest,
  newRequestId,
  textLengthOf,
} from "./requests.js";
import { type StepOptions, type Stepped, stepRequest, type Usage } from "./step.js";
import { activeTraceparent, isTracing } from "./trace.js";
import { serverTimeoutMs } from "./transport-options.js";
import { FetchedJob, type HeartbeatAnswer, heartbeatAnswer, type WorkerFacts } from "./views.js";

const enqueueCallNames = { ...enqueueOptionNames, ...changeOptionNames };

/** What producers and workers say: jobs are added, leased, kept and ended. */
export class WorkCalls extends Connection {
  /**
   * Adds a job, and resolves when it is on disk. On Node, concurrent calls share requests, but each has its own result, error,
   * time limit and signal.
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
    if (this.enqueuer && canShareFrame(request))
      return (await this.enqueuer.add(request, this.limitMs(options.timeoutMs), options.signal)) as Enqueued<Result>;
    await this.messagesOf([request], options);
    request.requestId = options.requestId ?? newRequestId();
    const answer = await this.repeat(options, (o) => this.rpc.worker.enqueue(request, o).then(this.withIds));
    return { id: answer.jobId, status: answer.status as Enqueued["status"], duplicate: answer.uniqueExisting };
  }

  /**
   * Adds jobs, all or none. More than 10,000 or 15 MiB take several requests, one after the other, each all or none: when one fails, `enqueued`
   * of the error has the jobs of those before it, and the same call with the same `requestId` adds the rest.
   */
  async enqueueMany<Payload>(jobs: readonly JobToAdd<Payload>[], options: ChangeOptions = {}): Promise<Enqueued[]> {
    checkOptions("enqueueMany", options, changeOptionNames);
    const messages = await this.messagesOf(traced(await checkedRequests(jobs)), options);
    return this.addAll(messages, { ...options, requestId: options.requestId ?? newRequestId() });
  }

  /** Adds jobs as a batch, which is sealed then: `callback` is added when all that were created have ended. Long lists as in `enqueueMany`. */
  async enqueueBatch<Payload>(
    jobs: readonly JobToAdd<Payload>[],
    callback?: FollowUp,
    options: ChangeOptions = {},
  ): Promise<{ batchId: string; jobs: Enqueued[] }> {
    checkOptions("enqueueBatch", options, changeOptionNames);
    const messages = await this.messagesOf(traced(await checkedRequests(jobs)), options);
    const batch = await callbackOf(callback);
    const requestId = options.requestId ?? newRequestId();
    if (messages.length === 1) {
      const answer = await this.repeat(options, (o) =>
        this.rpc.worker.enqueueBatch({ jobs: messages[0], batch, requestId }, o).then(this.withIds),
      );
      return { batchId: answer.batchId, jobs: enqueuedOf(answer) };
    }
    const { batchId } = await this.repeat(options, (o) =>
      this.rpc.batches.createBatch({ ...batch, requestId: part(requestId, "batch") }, o),
    );
    for (const job of messages.flat()) job.batchId = batchId;
    const added = await this.addAll(messages, { ...options, requestId });
    // A dry run has made no batch.
    if (batchId !== "")
      await this.repeat(options, (o) => this.rpc.batches.sealBatch({ batchId, requestId: part(requestId, "seal") }, o));
    return { batchId, jobs: added };
  }

  /** An empty body is a valid message, so a response that a proxy has cut off could pass for a success. */
  private readonly withIds = <Response extends { jobId: string } | { jobIds: string[] }>(
    response: Response,
  ): Response => {
    if (("jobId" in response ? response.jobId : response.jobIds).length > 0 || this.options.isDryRun) return response;
    throw new CorvoError("the response is empty", { code: "unavailable", reason: "UNAVAILABLE" });
  };

  private messagesOf(jobs: readonly EnqueueRequest[], options: CallOptions): Promise<EnqueueRequest[][]> {
    return jobMessages(jobs, async () =>
      Number((await this.repeat(options, (o) => this.rpc.worker.getServerInfo({}, o))).payloadBytesMax),
    );
  }

  private async addAll(
    messages: readonly EnqueueRequest[][],
    options: ChangeOptions & { requestId: string },
  ): Promise<Enqueued[]> {
    const requestIds = messages.map((_, i) => (i === 0 ? options.requestId : part(options.requestId, String(i + 1))));
    const added: Enqueued[] = [];
    let before = 0;
    for (const [i, jobs] of messages.entries()) {
      try {
        added.push(
          ...enqueuedOf(
            await this.repeat(options, (o) =>
              this.rpc.worker.enqueueBatch({ jobs, requestId: requestIds[i] }, o).then(this.withIds),
            ),
          ),
        );
      } catch (error) {
        throw i === 0 ? error : inWholeList(toCorvoError(error), before, added);
      }
      before += jobs.length;
    }
    return added;
  }

  /** Leases up to `count` jobs; waits for the first. An empty list is a success. */
  async fetch<Payload = unknown>(
    queues: readonly string[],
    options: FetchOptions = {},
  ): Promise<FetchedJob<Payload>[]> {
    const leaseSeconds = options.leaseSeconds ?? 60;
    if (!(leaseSeconds >= 1 && leaseSeconds <= 86_400))
      throw new RangeError(`leaseSeconds must be 1 to 86,400, not ${leaseSeconds}`);
    const request = {
      queues: queues.map(checkedQueue),
      workerId: options.workerId ?? "",
      hostname: options.hostname ?? "",
      leaseDuration: Math.ceil(leaseSeconds),
      count: options.count ?? 1,
      requestId: newRequestId(),
    };
    const longestMs = Math.min(60_000, request.leaseDuration * 1000);
    const waitMs = Math.min(longestMs, Math.max(0, options.waitMs ?? longestMs));
    // A server ends its wait 50 ms before the deadline that it is told. Told too short a one it gives up; the repeat brings what it granted.
    const contextValues = createContextValues().set(
      serverTimeoutMs,
      waitMs < longestMs ? Math.ceil(waitMs) + 50 : undefined,
    );
    const timeoutMs = (options.timeoutMs ?? this.timeoutMs) + waitMs;
    const answer = await this.repeat({ signal: options.signal, timeoutMs }, (o) =>
      this.rpc.worker.fetchBatch(request, { ...o, contextValues }),
    );
    return answer.jobs.map((job) => new FetchedJob<Payload>(job));
  }

  /**
   * Completes a job. An agent job may go on instead (`continue`) or wait for a person (`hold`): what it is then, and why it is held, comes
   * back.
   */
  async ack(
    id: string,
    options: LeaseOptions & {
      result?: unknown;
      checkpoint?: unknown;
      /** A step of a chain says that no other follows. */
      exitChain?: boolean;
      agentStatus?: "continue" | "hold" | "done";
      holdReason?: string;
      usage?: Usage;
      /** Up to 100 files that belong to the result. */
      artifacts?: readonly Artifact[];
    } = {},
  ): Promise<{ state: "completed" | "pending" | "held"; holdReason: string }> {
    const request = {
      agentStatus: options.agentStatus ?? "",
      holdReason: options.holdReason ?? "",
      usage: usageWords(options.usage),
      artifacts: [...(options.artifacts ?? [])],
      jobId: id,
      resultJson: jsonText(options.result, "result"),
      checkpointJson: jsonText(options.checkpoint, "checkpoint"),
      fence: BigInt(options.fence ?? 0),
      stepStatus: options.exitChain ? "exit" : "",
      requestId: options.requestId ?? newRequestId(),
    };
    const { state, holdReason } = await this.repeat(options, (o) => this.rpc.worker.ack(request, o));
    return { state: (state || "completed") as "completed" | "pending" | "held", holdReason };
  }

  /**
   * Reports a failed attempt. `retryAfterMs`: wait before the next attempt, up to 366 days, in place of the job's back-off. `final`: the job is
   * dead now, whatever attempts it has left.
   */
  async fail(
    id: string,
    error: string,
    options: LeaseOptions & { backtrace?: string; retryAfterMs?: number; final?: boolean } = {},
  ): Promise<{ status: "retrying" | "dead"; attemptsRemaining: number }> {
    const request = {
      jobId: id,
      error,
      backtrace: options.backtrace ?? "",
      retryAfterMs:
        options.retryAfterMs === undefined ? undefined : BigInt(checkedDelayMs("retryAfterMs", options.retryAfterMs)),
      final: options.final ?? false,
      fence: BigInt(options.fence ?? 0),
      requestId: options.requestId ?? newRequestId(),
    };
    const answer = await this.repeat(options, (o) => this.rpc.worker.fail(request, o));
    return { status: answer.status as "retrying" | "dead", attemptsRemaining: answer.attemptsRemaining };
  }

  /**
   * One step of a leased job, whole or not at all: it is completed (or kept, or an agent's goes on) with its result and checkpoint, what it
   * used is charged, and any number of jobs are added as its children.
   */
  async step<Payloads extends readonly unknown[]>(
    id: string,
    step: StepOptions<Payloads> & LeaseOptions = {},
  ): Promise<Stepped> {
    const request = await stepRequest(id, step);
    if ((await this.messagesOf(request.jobs, step)).length > 1) {
      throw new CorvoError("the jobs of a step must fit in one message: 10,000 jobs, 15 MiB", {
        code: "invalid_argument",
        reason: "TOO_LARGE",
        field: "jobs",
      });
    }
    const answer = await this.repeat(step, (o) => this.rpc.worker.step(request, o));
    return { state: answer.state as Stepped["state"], jobIds: answer.jobIds };
  }

  /** Returns a leased job to its queue, where it is the first of its priority. The attempt does not count. */
  async release(id: string, options: ReleaseOptions = {}): Promise<void> {
    const request = {
      jobId: id,
      delayMs: BigInt(checkedDelayMs("delayMs", options.delayMs ?? 0)),
      cancel: options.cancel ?? false,
      reason: options.reason ?? "",
      countAttempt: options.countAttempt ?? false,
      unstarted: options.unstarted ?? false,
      checkpointJson: jsonText(options.checkpoint, "checkpoint"),
      fence: BigInt(options.fence ?? 0),
      requestId: options.requestId ?? newRequestId(),
    };
    await this.repeat(options, (o) => this.rpc.worker.release(request, o));
  }

  /** Extends leases. Jobs whose answer is `cancel` are no longer the caller's. With `worker` the server lists who says so, also without jobs. */
  async heartbeat(
    jobs: ReadonlyMap<string, Heartbeat>,
    options: CallOptions & { worker?: WorkerFacts } = {},
  ): Promise<Map<string, "ok" | "cancel">> {
    const answer = await this.beat(jobs, options);
    return new Map([...answer.jobs].map(([id, { status }]) => [id, status]));
  }

  /** @internal A heartbeat with all that is answered. */
  async beat(
    jobs: ReadonlyMap<string, Heartbeat>,
    options: CallOptions & { worker?: WorkerFacts },
  ): Promise<HeartbeatAnswer> {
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
    const all: HeartbeatAnswer = { jobs: new Map(), order: "" };
    for (const some of split(updates, updates.map(bytesAtMost), heartbeatsPerCall, messageBytesMax / 2)) {
      const request = { jobs: Object.fromEntries(some), worker: options.worker };
      const answer = heartbeatAnswer(await this.repeat(options, (o) => this.rpc.worker.heartbeat(request, o)));
      for (const [id, job] of answer.jobs) all.jobs.set(id, job);
      all.order = answer.order;
    }
    return all;
  }

  /**
   * Reports what a leased job used, and extends its lease. `over`: it costs more than a budget allows, and was held or cancelled if the budget
   * says so. Repeated when the answer is lost: then it may count twice.
   */
  async reportUsage(
    id: string,
    usage: Usage,
    options: CallOptions & Pick<Heartbeat, "fence" | "leaseSeconds"> = {},
  ): Promise<{ over: boolean; status: "ok" | "cancel" }> {
    const leaseDuration = Math.ceil(options.leaseSeconds ?? 0);
    const jobs = { [id]: { usage: usageWords(usage), fence: BigInt(options.fence ?? 0), leaseDuration } };
    const { status, budgetExceeded } = (await this.repeat(options, (o) => this.rpc.worker.heartbeat({ jobs }, o))).jobs[
      id
    ];
    return { over: budgetExceeded, status: status === "ok" ? "ok" : "cancel" };
  }
}

export interface ReleaseOptions extends LeaseOptions {
  /** For the next attempt, at most 256 KiB as JSON. Default: the stored checkpoint stays. */
  checkpoint?: unknown;
  /** How long the job waits before it can be fetched again, up to 366 days. Default 0. */
  delayMs?: number;
  /** True cancels the job instead, because it is no longer needed. Default false. */
  cancel?: boolean;
  /** Why the job was released or cancelled, at most 4 KiB. */
  reason?: string;
  /** True counts the attempt, and puts the job at the end of its priority. Default false. */
  countAttempt?: boolean;
  /** True says that the job was fetched ahead and never started, so its count of `releases` does not rise. Default false. */
  unstarted?: boolean;
}

/** The heartbeat of one job. */
export interface Heartbeat {
  fence?: number;
  /** How long the lease lasts from now on. Pass the job's `leaseSeconds`. Default: 60, or the lease of the fetch if that is longer. */
  leaseSeconds?: number;
  progress?: Record<string, unknown>;
  checkpoint?: Record<string, unknown>;
}

/** A job of a list. */
export interface JobToAdd<Payload> {
  job: JobDefinition<Payload, unknown, unknown> | string;
  payload: NoInfer<Payload>;
  /** `requestId`: this job is added once within an hour, in whatever list it is sent. */
  options?: EnqueueOptions & { requestId?: string };
}

/** One call must not hold up the others of a busy server. */
const heartbeatsPerCall = 1_000;

/** Jobs without a trace context get that of the active span. */
function traced(jobs: EnqueueRequest[]): EnqueueRequest[] {
  const traceparent = activeTraceparent();
  if (traceparent !== "") for (const job of jobs) if (job.traceparent === "") job.traceparent = traceparent;
  return jobs;
}

/** The request id of a part of a call: the same whenever the call is repeated. */
function part(requestId: string, name: string): string {
  if (requestId.length > 118)
    throw new RangeError("requestId must be at most 118 characters for a list that takes several requests");
  return `${requestId}/${name}`;
}

/** A refusal of one of several requests, with the places in the whole list. */
function inWholeList(error: CorvoError, before: number, enqueued: readonly Enqueued[]): CorvoError {
  const field = error.field?.replace(/^jobs\[(\d+)\]/, (_, i) => `jobs[${Number(i) + before}]`);
  const message = error.message.replace(/^job (\d+)/, (_, i) => `job ${Number(i) + before}`);
  return new CorvoError(message, { ...error, cause: error.cause, field, enqueued });
}

function enqueuedOf({ jobIds, outcomes }: { jobIds: string[]; outcomes: EnqueueOutcome[] }): Enqueued[] {
  return jobIds.map((id, i) => enqueuedAs(id, outcomes[i]));
}

/**
 * A caller's request ID must mean the same as in any other client's call of `Enqueue`. Dependencies count toward a limit of
 * the whole frame. The other exceptions may be large, or have values that only the general encoder checks.
 */
function canShareFrame(request: EnqueueRequest): boolean {
  const { requestId, dependsOn, chain, agent, ending } = request;
  return (
    requestId === "" && dependsOn.length === 0 && !chain && !agent && !ending && textLengthOf(request) <= 256 * 1024
  );
}
