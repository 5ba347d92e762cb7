// Helpers for testing producers and handlers without a server, exported as `@corvo/sdk/testing`.

import { create } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { createRouterTransport } from "@connectrpc/connect";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { type StepRecord, StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  type AgentConfig,
  type EnqueueRequest,
  FetchBatchJobSchema,
  JobBatchSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { CorvoClient } from "../client/client.js";
import { jsonText } from "../core/json.js";
import { type JobRef, parseJobRef } from "../gen/job-ref.js";
import type { Artifact, JobBatch } from "../gen/types.gen.js";
import { type Usage, usageOf } from "../jobs/agent.js";
import { FetchedJob } from "../jobs/fetched-job.js";
import type { AnyJob, CollectingJobDefinition, JobDefinition } from "../jobs/job.js";
import { decodeOptions, type EnqueueOptions } from "../jobs/job-options.js";
import { decodeOutputEntry, type JobSteps, type OutputEntry } from "../jobs/job-records.js";
import type { LimitReport } from "../jobs/limit-reports.js";
import type { Verdict } from "../jobs/outcome.js";
import { collectsItems, enqueueRequest } from "../jobs/requests.js";
import { describe } from "../steps/failure.js";
import { StepBackend } from "../steps/step-backend.js";
import { isRolledBack } from "../steps/step-rollback.js";
import { attempt } from "../worker/attempt.js";
import { Delivery } from "../worker/delivery.js";
import type { Worker } from "../worker/worker.js";
import { InMemorySteps, type StepInputs } from "./steps-in-memory.js";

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
  job: JobRef;
  name: string;
  value: unknown;
}

/** The result of `work`: how the attempt finished, and what the handler reported along the way. */
export interface Worked<Result = unknown> extends JobSteps {
  /**
   * `complete` if the handler returned, `fail` if it threw, or else the outcome that the handler, a commit or `onError`
   * chose. It is `suspend` if the job waits without a timeout for something that the test did not provide.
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
    | "hold"
    | "suspend";
  /** The handler's result after a round trip through JSON. */
  result: Result | undefined;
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
  /** The jobs that the handler enqueued with `commit`, `start`, `call` and `callAll`. */
  added: Added[];
  /** The text, data and log lines that the handler wrote. */
  output: OutputEntry[];
}

type WorkOptions = EnqueueOptions &
  StepInputs & {
    /** The value of `job.batch`. Include `counts` to test the callback of a batch. */
    batch?: JobBatch;
    attempt?: number;
    retry?: boolean;
  };

/** Sleeps take no time in a test, so an endless loop has to be stopped. */
const suspensionsMax = 1_000;

const stateAfter = { complete: "completed", continue: "pending", hold: "held" } as const;

/** An in-memory stand-in for the server that records the requests it receives. */
class Recording {
  readonly added: Added[] = [];
  readonly checkpoints: unknown[] = [];
  readonly progress: unknown[] = [];
  readonly usage: Usage[] = [];
  readonly output: OutputEntry[] = [];
  readonly signals: SentSignal[] = [];
  /** The steps of the job that `work` runs. */
  steps: InMemorySteps | undefined;
  /** The latest position of the text and data outside of steps. */
  outputPosition = "";
  /** Set by a commit that finished the attempt. */
  committed: { outcome: keyof typeof stateAfter; resultJson: string } | undefined;

  /** Accepts enqueues, signals and the reports of a handler. Other calls are rejected as `unimplemented`. */
  readonly transport = createRouterTransport(({ service }) => {
    service(StepService, {
      writeSteps: ({ updates }) => ({ results: updates.map((update) => this.steps?.update(update) ?? {}) }),
      listSteps: ({ cursor }) => this.steps?.list(cursor) ?? Promise.reject(new Error("Listing steps needs a server.")),
      signalJob: ({ jobId, name, valueJson }) => {
        this.signals.push({ job: parseJobRef(jobId), name, value: JSON.parse(valueJson) });
        return { jobId };
      },
    });
    service(OutputService, {
      appendOutput: ({ chunks }) => {
        for (const entry of chunks.flatMap(({ entries }) => entries))
          this.output.push({ ...decodeOutputEntry(entry), seq: this.output.length + 1 });
        for (const { position } of chunks) this.outputPosition = position || this.outputPosition;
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
      commit: ({ jobs, keep, resultJson, checkpointJson, usage, agentStatus }) => {
        this.note(checkpointJson, usage);
        const outcome = agentStatus === "continue" || agentStatus === "hold" ? agentStatus : "complete";
        if (!keep) this.committed = { outcome, resultJson };
        return { state: keep ? "active" : stateAfter[outcome], jobIds: jobs.map((job) => this.add(job)) };
      },
    });
  });

  constructor(private readonly idPrefix = "job") {}

  add(request: EnqueueRequest): string {
    const job = {
      queue: request.queue,
      payload: JSON.parse(request.payloadJson || "{}"),
      options: decodeOptions(request),
    };
    return `${this.idPrefix}_${this.added.push(job)}`;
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
 * A job with steps is suspended and replayed as on a server, but sleeps and timeouts take no time. Provide what it waits
 * for in `signals`, `answers` and `children`. With `maxAttempts: 1`, an error in a step reaches the handler as `StepFailed`.
 * Set `cancelAt` to the name of a step to test what the handler undoes when the job is cancelled there.
 */
export function work<Payload, Result>(
  worker: Worker,
  job: (JobDefinition<Payload, Result, unknown> & { collects?: undefined }) | string,
  payload: NoInfer<Payload>,
  options?: WorkOptions,
): Promise<Worked<Result>>;
export async function work(worker: Worker, job: AnyJob, payload: unknown, options: WorkOptions = {}): Promise<Worked> {
  const {
    attempt: number = 1,
    retry = false,
    signals,
    answers,
    children,
    cancelAt,
    lingerMs,
    batch,
    ...others
  } = options;
  const request = collectsItems(job) ? collectedRequest(job, payload, others) : enqueueRequest(job, payload, others);
  request.callbackOf = batch && create(JobBatchSchema, batch);
  const inputsOfJob = { retry, signals, answers, children, cancelAt, lingerMs };
  return (await runJob(worker, request, "job_0", number, inputsOfJob)).worked;
}

function leasedJob(request: EnqueueRequest, jobId: string, number: number) {
  const { queue, payloadJson, checkpointJson, tagsJson, maxRetries = 3, agent, flow, timeLimitMs } = request;
  return create(FetchBatchJobSchema, {
    ...{ jobId, queue, payloadJson, checkpointJson, tagsJson, attempt: number, leaseDuration: 60 },
    ...{
      maxRetries: Math.max(maxRetries, number),
      fence: BigInt(number),
      agent: agent && agentAt(agent, number),
      flow,
      timeLimitMs,
      idempotencyKey: request.idempotencyKey,
      uniqueKey: request.uniqueKey,
      batch: request.callbackOf ?? (request.batchId ? { id: request.batchId } : undefined),
      dueMs: request.scheduledAt ? BigInt(timestampMs(request.scheduledAt)) : BigInt(Date.now()) + request.delayMs,
    },
  });
}

/** Runs a job, and resumes it after each suspension. */
async function runJob(
  worker: Worker,
  request: EnqueueRequest,
  id: string,
  number: number,
  inputs: StepInputs & { retry: boolean },
): Promise<{ worked: Worked; steps: InMemorySteps }> {
  const leased = leasedJob(request, id, number);
  const said = new Recording(id === "job_0" ? "job" : id);
  const steps = new InMemorySteps(inputs, leased, {
    add: (child) => said.add(child),
    charge: (usage) => said.note("", usage),
    run: (child, childId) => runChild(worker, child, childId),
  });
  said.steps = steps;
  const backend = new StepBackend(new CorvoClient({ transport: said.transport }));
  const limits: LimitReport[] = [];
  /** How the job would have ended without its rollback. */
  let beforeRollback: Pick<Worked, "outcome" | "error"> | undefined;
  for (let suspensions = 0; suspensions <= suspensionsMax; suspensions++) {
    const delivery = new Delivery(new FetchedJob(leased), backend, () => {});
    delivery.state = "running";
    const verdict = await attempt(delivery, worker.handlings.get(leased.queue), worker.middleware);
    delivery.state = "finished";
    await delivery.output?.flush();
    if (!said.committed) delivery.notePause(verdict.by);
    limits.push(...(delivery.limitReports ?? []));
    if (verdict.call === "suspend") await delivery.execution?.branches.suspend(verdict.steps, verdict.count);
    const mayRetry = verdict.call === "fail" && !verdict.how.final && !said.committed && steps.hasAttemptsLeft;
    if (mayRetry && inputs.retry) leased.attempt++;
    else if (verdict.call !== "suspend" || !(await steps.advance(verdict.steps, verdict.count))) {
      const worked = summarize(verdict, said, { ...steps.summary, limits });
      if (inputs.cancelAt !== undefined && steps.cancellation === "none" && !mayRetry)
        throw new Error(
          `The job never reached the step "${inputs.cancelAt}" in cancelAt. Its outcome was "${worked.outcome}".`,
          { cause: worked.error },
        );
      const isOver = verdict.call === "ack" || (verdict.call === "fail" && verdict.how.final);
      if (beforeRollback)
        return { worked: isRolledBack(worked.error) ? { ...worked, ...beforeRollback } : worked, steps };
      const outcome = isOver && steps.isUndone ? "cancel" : worked.outcome;
      const hasEndedEarly = outcome === "cancel" || (verdict.call === "fail" && !mayRetry && !said.committed);
      if (!hasEndedEarly || !steps.startRollback(outcome === "cancel" ? "" : describe(worked.error).error))
        return { worked: { ...worked, outcome }, steps };
      beforeRollback = { outcome, error: worked.error };
      said.committed = undefined;
    }
    if (leased.stepsCursor !== "") leased.outputPosition = said.outputPosition;
    if (said.checkpoints.length > 0) leased.checkpointJson = JSON.stringify(said.checkpoints.at(-1));
  }
  throw new Error(
    `The job was suspended ${suspensionsMax} times, last at step "${steps.summary.steps.at(-1)?.name}". Make sure that its loop stops in this test.`,
  );
}

async function runChild(worker: Worker, request: EnqueueRequest, id: string): Promise<Partial<StepRecord> | undefined> {
  if (!worker.handlings.get(request.queue)) return undefined;
  const { worked, steps } = await runJob(worker, request, id, 1, { retry: true });
  const { outcome, result, error } = worked;
  if (outcome === "complete") return { resultJson: jsonText(result, "result") };
  const undos = steps.undosAsChild;
  if (outcome === "cancel") return { error: "The child job was cancelled.", errorReason: "CHILD_CANCELLED", ...undos };
  const errorReason = undos.blocksRollback ? "CHILD_UNDO_FAILED" : "CHILD_DEAD";
  return error === undefined ? undefined : { error: describe(error).error, errorReason, ...undos };
}

function summarize(verdict: Verdict, said: Recording, more: JobSteps & Pick<Worked, "limits">): Worked {
  const { checkpoints, progress, usage, added, output, committed } = said;
  const worked = (outcome: Worked["outcome"], resultJson: string, error?: unknown): Worked => {
    const result = resultJson === "" ? undefined : JSON.parse(resultJson);
    return {
      outcome,
      result,
      error,
      delayMs: undefined,
      artifacts: [],
      checkpoints,
      progress,
      usage,
      added,
      output,
      ...more,
    };
  };
  // After a commit that ended the attempt, a worker ignores what the handler returns or throws.
  if (committed) return worked(committed.outcome, committed.resultJson);
  if (verdict.call === "suspend") return worked("suspend", "");
  const outcome = wordFor(verdict);
  if (verdict.call === "fail") return { ...worked(outcome, "", verdict.thrown), delayMs: verdict.how.retryAfterMs };
  if (verdict.call === "release") {
    said.note(jsonText(verdict.how.checkpoint, "checkpoint"), undefined);
    return { ...worked(outcome, ""), delayMs: verdict.how.delayMs };
  }
  const { resultJson, artifacts = [] } = verdict.fields;
  said.note(verdict.fields.checkpointJson ?? "", verdict.fields.usage);
  return { ...worked(outcome, resultJson), artifacts };
}

/** Builds the job that the server would have collected from these items. It has the options of the first item. */
function collectedRequest(job: AnyJob, items: unknown, options: EnqueueOptions): EnqueueRequest {
  if (!Array.isArray(items) || items.length === 0)
    throw new TypeError("This job collects items, so pass work() an array with at least one item.");
  return { ...enqueueRequest(job, items[0], options), payloadJson: jsonText(items, "payload") };
}

function agentAt({ maxIterations, maxCostUsd, iterationTimeout }: AgentConfig, iteration: number) {
  return { maxIterations, maxCostUsd, iterationTimeout, iteration };
}

function wordFor({ call, by }: Verdict): Worked["outcome"] {
  if (by === undefined || by.kind === "done") return call === "fail" ? "fail" : "complete";
  return by.kind;
}
