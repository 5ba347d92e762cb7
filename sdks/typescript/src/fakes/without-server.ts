// Helpers for testing producers and handlers without a server, exported as `@corvo/sdk/testing`.

import { create } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { createRouterTransport } from "@connectrpc/connect";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { StepAction, StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  AgentStateSchema,
  type EnqueueRequest,
  type FetchBatchJob,
  JobBatchSchema,
  UndoingSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { CorvoClient } from "../client/client.js";
import { jsonText } from "../core/json.js";
import type { Artifact, JobBatch, Undoing } from "../gen/types.gen.js";
import { type Usage, usageOf } from "../jobs/agent.js";
import type { AnyJob, CollectingJobDefinition, JobDefinition } from "../jobs/job.js";
import { decodeOptions, type EnqueueOptions, fetchedFrom } from "../jobs/job-options.gen.js";
import { decodeOutputEntry, type OutputEntry } from "../jobs/job-records.js";
import type { LimitReport } from "../jobs/limit-reports.js";
import type { Verdict } from "../jobs/outcome.js";
import { checked, collectsItems, defaultBackoff, enqueueRequest } from "../jobs/requests.js";
import { StepBackend } from "../steps/step-backend.js";
import { attempt } from "../worker/attempt.js";
import { Delivery } from "../worker/delivery.js";
import type { Worker } from "../worker/worker.js";

/** A job that the code under test has enqueued. */
export interface Added {
  queue: string;
  /** The payload as a worker would receive it, after a round trip through JSON. */
  payload: unknown;
  /** The options that were set in the call or in the job's definition. */
  options: EnqueueOptions;
}

/** A signal that the code under test has sent. */
export interface SentSignal {
  jobId: string;
  name: string;
  value: unknown;
}

/** The result of `work`: how the attempt finished, and what the handler reported along the way. */
export interface Worked<Result = unknown> {
  /**
   * `complete` if the handler returned, `fail` if it threw, or else the outcome that the handler, a commit or `onError`
   * chose.
   */
  outcome:
    | "complete"
    | "fail"
    | "retry"
    | "snooze"
    | "discard"
    | "cancel"
    | "release"
    | "rateLimited"
    | "continue"
    | "hold";
  /** The handler's result after a round trip through JSON. */
  result: Result | undefined;
  /** Why the result could not be stored, or an empty string. The job completes all the same. */
  resultError: string;
  /** The error that failed the attempt, or undefined. */
  error: unknown;
  /** The delay in ms that `outcome.snooze` or `outcome.retry` asked for. */
  delayMs: number | undefined;
  artifacts: Artifact[];
  /** The checkpoints that the handler and its outcome saved, oldest first. */
  checkpoints: unknown[];
  progress: unknown[];
  usage: Usage[];
  /** The costs from `charge` and the pause from `outcome.rateLimited`, with one entry for each limit. */
  limits: LimitReport[];
  /** The jobs that the handler enqueued with `commit`. */
  added: Added[];
  /** The text, data and log lines that the handler wrote. */
  output: OutputEntry[];
}

interface WorkOptions extends EnqueueOptions {
  /** The value of `job.batch`. Include `counts` to test the callback of a batch. */
  batch?: JobBatch;
  /** The value of `job.undoing`, with which you can test the handler of an undo. */
  undoing?: Partial<Omit<Undoing, "resultJson">>;
  attempt?: number;
  retry?: boolean;
}

const stateAfter = { complete: "completed", continue: "pending", hold: "held" } as const;

/** An in-memory stand-in for the server that records the requests it receives. */
class Recording {
  readonly added: Added[] = [];
  readonly checkpoints: unknown[] = [];
  readonly progress: unknown[] = [];
  readonly usage: Usage[] = [];
  readonly output: OutputEntry[] = [];
  readonly signals: SentSignal[] = [];
  /** Set by a commit that finished the attempt. */
  committed: { outcome: keyof typeof stateAfter; resultJson: string; resultError: string } | undefined;

  /** Accepts enqueues, signals and the reports of a handler. Other calls are rejected as `unimplemented`. */
  readonly transport = createRouterTransport(({ service }) => {
    service(StepService, {
      // This ends the handler before any function has run, and `work` then rejects.
      writeSteps: ({ updates }) => ({ results: updates.map(() => ({ action: StepAction.STOP })) }),
      signalJob: ({ jobId, name, valueJson }) => {
        this.signals.push({ jobId, name, value: JSON.parse(valueJson) });
        return { jobId };
      },
    });
    service(OutputService, {
      appendOutput: ({ chunks }) => {
        for (const entry of chunks.flatMap(({ entries }) => entries))
          this.output.push({ ...decodeOutputEntry(entry), seq: this.output.length + 1 });
        return { results: chunks.map(() => ({})) };
      },
    });
    service(BatchService, { createBatch: () => ({ batchId: "batch_1" }), sealBatch: () => ({}) });
    service(WorkerService, {
      getServerInfo: () => ({ features: ["flow", "time_limit"] }),
      enqueue: (request) => ({ jobId: this.add(request), status: "pending" }),
      enqueueBatch: ({ jobs, batch }) => ({
        jobIds: jobs.map((job) => this.add(job)),
        batchId: batch ? "batch_1" : "",
      }),
      heartbeat: ({ jobs }) => {
        for (const { progressJson, checkpointJson, usage } of Object.values(jobs)) {
          if (progressJson !== "") this.progress.push(JSON.parse(progressJson));
          this.note(checkpointJson, usage);
        }
        return { jobs: Object.fromEntries(Object.keys(jobs).map((id) => [id, { status: "ok" }])) };
      },
      commit: ({ jobs, keep, resultJson, resultError, checkpointJson, usage, agentStatus }) => {
        this.note(checkpointJson, usage);
        const outcome = agentStatus === "continue" || agentStatus === "hold" ? agentStatus : "complete";
        if (!keep) this.committed = { outcome, resultJson, resultError };
        return { state: keep ? "active" : stateAfter[outcome], jobIds: jobs.map((job) => this.add(job)) };
      },
    });
  });

  add(request: EnqueueRequest): string {
    const retryBackoff = request.retryBackoff === defaultBackoff ? "" : request.retryBackoff;
    const options = decodeOptions({ ...request, retryBackoff });
    const job = { queue: request.queue, payload: JSON.parse(request.payloadJson || "{}"), options };
    return `job_${this.added.push(job)}`;
  }

  note(checkpointJson: string, usage: Parameters<typeof usageOf>[0] | undefined): void {
    if (checkpointJson !== "") this.checkpoints.push(JSON.parse(checkpointJson));
    if (usage) this.usage.push(usageOf(usage));
  }
}

/**
 * Returns a client for testing code that enqueues jobs. It needs no server, and records each job in `added` and each
 * signal in `signals`. It merges no jobs and enforces no limits. Calls that need a real server reject.
 */
export function recorder(): CorvoClient & {
  readonly added: readonly Added[];
  readonly signals: readonly SentSignal[];
} {
  const { transport, added, signals } = new Recording();
  // Errors of this transport look like a broken connection, so retries are turned off.
  return Object.assign(new CorvoClient({ transport, tries: 1 }), { added, signals });
}

/** Runs a job that collects items through a worker's handler. Pass the list of items that the handler is to receive. */
export function work<Item, Result>(
  worker: Worker,
  job: CollectingJobDefinition<Item, Result, unknown>,
  items: readonly NoInfer<Item>[],
  options?: WorkOptions,
): Promise<Worked<Result>>;
/**
 * Runs one job through a worker's handler without a server, and returns what happened. The schema, the middleware and
 * `onError` apply, and the payload and result go through JSON.
 *
 * It takes the options of `enqueue`, such as `checkpoint`, `tags` and `flow`. Set `attempt` to simulate a retry; the
 * default is 1. With `retry: true`, a failed attempt is retried at once for as long as a server would retry it. The job's
 * time limit and budgets are not enforced.
 *
 * It rejects if the handler uses steps. Test workflows with `startServer` from `@corvo/testing`.
 */
export function work<Payload, Result>(
  worker: Worker,
  job: (JobDefinition<Payload, Result, unknown> & { collects?: undefined }) | string,
  payload: NoInfer<Payload>,
  options?: WorkOptions,
): Promise<Worked<Result>>;
export async function work(worker: Worker, job: AnyJob, payload: unknown, options: WorkOptions = {}): Promise<Worked> {
  const { attempt: number = 1, retry = false, batch, undoing, ...others } = options;
  const request = collectsItems(job) ? collectedRequest(job, payload, others) : enqueueRequest(job, payload, others);
  await checked(job, request);
  const leased = leasedJob(request, number, batch);
  leased.undoing = undoing && create(UndoingSchema, { ...undoing, resultJson: jsonText(undoing.result, "result") });
  const said = new Recording();
  const backend = new StepBackend(new CorvoClient({ transport: said.transport }));
  const limits: LimitReport[] = [];
  for (; ; leased.attempt++) {
    const delivery = new Delivery(leased, backend, { lost() {}, askedToStop() {}, stuck() {} });
    delivery.state = "running";
    const verdict = await attempt(delivery, worker.handlings.get(leased.queue), worker.middleware);
    delivery.state = "finished";
    if (delivery.execution || verdict.call === "suspended" || verdict.call === "parked")
      throw new Error(
        `The handler of "${leased.queue}" uses steps, which need a server. Test it with startServer() from @corvo/testing.`,
      );
    await delivery.output?.flush();
    if (!said.committed) delivery.notePause(verdict.by);
    limits.push(...(delivery.limitReports ?? []));
    const mayRetry = verdict.call === "fail" && !verdict.how.final && !said.committed;
    if (!retry || !mayRetry || leased.attempt >= leased.maxRetries) return summarize(verdict, said, limits);
    if (said.checkpoints.length > 0) leased.checkpointJson = JSON.stringify(said.checkpoints.at(-1));
  }
}

function leasedJob(request: EnqueueRequest, attempt: number, givenBatch: JobBatch | undefined): FetchBatchJob {
  const { maxRetries = 3, agent, batchId, scheduledAt, delayMs } = request;
  const batch = givenBatch ?? (batchId ? { id: batchId } : undefined);
  return {
    ...fetchedFrom(request),
    jobId: "job_0",
    attempt,
    maxRetries: Math.max(maxRetries, attempt),
    leaseDuration: 60,
    fence: BigInt(attempt),
    agent: agent && create(AgentStateSchema, { ...agent, $typeName: undefined, iteration: attempt }),
    batch: batch && create(JobBatchSchema, batch),
    dueMs: scheduledAt ? BigInt(timestampMs(scheduledAt)) : BigInt(Date.now()) + delayMs,
  };
}

function summarize(
  verdict: Extract<Verdict, { call: "ack" | "fail" | "release" }>,
  said: Recording,
  limits: LimitReport[],
): Worked {
  const { checkpoints, progress, usage, added, output, committed } = said;
  const worked = (outcome: Worked["outcome"], resultJson: string, error?: unknown): Worked => {
    const result = resultJson === "" ? undefined : JSON.parse(resultJson);
    return {
      outcome,
      result,
      resultError: "",
      error,
      delayMs: undefined,
      artifacts: [],
      checkpoints,
      progress,
      usage,
      added,
      output,
      limits,
    };
  };
  // After a commit that ended the attempt, a worker ignores what the handler returns or throws.
  if (committed) return { ...worked(committed.outcome, committed.resultJson), resultError: committed.resultError };
  const outcome = wordFor(verdict);
  if (verdict.call === "fail") return { ...worked(outcome, "", verdict.thrown), delayMs: verdict.how.retryAfterMs };
  if (verdict.call === "release") {
    said.note(jsonText(verdict.how.checkpoint, "checkpoint"), undefined);
    return { ...worked(outcome, ""), delayMs: verdict.how.delayMs };
  }
  const { resultJson, resultError = "", artifacts = [] } = verdict.fields;
  said.note(verdict.fields.checkpointJson ?? "", verdict.fields.usage);
  return { ...worked(outcome, resultJson), resultError, artifacts };
}

/** Builds the job that the server would have collected from these items. It has the options of the first item. */
function collectedRequest(job: AnyJob, items: unknown, options: EnqueueOptions): EnqueueRequest {
  if (!Array.isArray(items) || items.length === 0)
    throw new TypeError("This job collects items, so pass work() an array with at least one item.");
  return { ...enqueueRequest(job, items[0], options), payloadJson: jsonText(items, "payload") };
}

function wordFor({ call, by }: Verdict): Worked["outcome"] {
  if (by === undefined || by.kind === "done") return call === "fail" ? "fail" : "complete";
  return by.kind;
}
