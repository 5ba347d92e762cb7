// A job while a worker holds it: its lease, the request to stop its handler, and what the handler reports on the way.

import type { FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { CommitOptions, Committed } from "../client/commit.js";
import { type Coder, mayEncodeLater } from "../core/coder.js";
import { CorvoError, isLeaseLost } from "../core/errors.js";
import { currentStep } from "../core/job-scope.js";
import { decodeUndoing } from "../gen/converters.gen.js";
import type { Usage } from "../jobs/agent.js";
import { describe } from "../jobs/failure.js";
import type { LeaseStatus, StopCause } from "../jobs/heartbeat-result.js";
import { type LimitReport, withCharge, withPause } from "../jobs/limit-reports.js";
import type { Ending, Verdict } from "../jobs/outcome.js";
import type { Spans } from "../steps/spans.js";
import type { StepBackend } from "../steps/step-backend.js";
import { Call, makeCall } from "../steps/step-call.js";
import { meaningOf } from "../steps/step-errors.js";
import { Execution } from "../steps/step-execution.js";
import type { StepHost } from "../steps/step-host.js";
import type { Branch } from "../steps/step-turns.js";
import type { Handler, Handling } from "./job-context.js";
import { Output } from "./output-writer.js";
import { type Holder, RunningJob } from "./running-job.js";

/** What a delivery tells its worker. */
export interface DeliveryListener {
  lost(delivery: Delivery): void;
  askedToStop(delivery: Delivery): void;
  stuck(delivery: Delivery): void;
}

/**
 * A job that this worker holds. It is `ready` while it waits for a slot, `running` while its handler runs, and
 * `finished` while its outcome is being reported. It is `lost` if the lease is gone, even if the handler still runs.
 */
export class Delivery implements Holder, StepHost {
  readonly job: RunningJob;
  state: "ready" | "running" | "finished" | "lost" = "ready";
  leaseExpiresAt: Date | undefined;
  /** True if a commit has already acknowledged the job. */
  acknowledged = false;
  /** Whether its handler occupies one of the worker's slots. */
  hasSlot = false;
  /** For the handler's time limit, and then for its grace period. */
  timer: NodeJS.Timeout | undefined;
  /** What the server is to tell the job's limits when this attempt finishes. */
  limitReports: LimitReport[] | undefined;
  handling: Handling | undefined;
  /** Undefined unless the job uses steps. */
  execution: Execution | undefined;
  /** Undefined unless the application uses OpenTelemetry. */
  spans: Spans | undefined;
  /** Undefined unless the job writes output. */
  output: Output | undefined;
  /** Why its signal has fired. */
  stoppedBy: CorvoError | undefined;
  /** Why its handler was asked to stop, although the worker still has the lease. */
  stopCause: StopCause | "handler_timeout" | undefined;
  /** Why nothing more can be reported about it. */
  lostBy: CorvoError | undefined;
  /** Only the handler can use steps, and its middleware cannot. */
  private phase: "before" | "handler" | "after" = "before";
  /** The checkpoints, progress, usage and commits that are in flight. The job is not suspended before they finish. */
  private reports: Set<Promise<unknown>> | undefined;
  /** Settles the promise that `run` has returned. */
  private settleRun: ((result: unknown) => void) | undefined;
  /** Settles that promise as the handler has ended. It is set once the handler of a workflow has ended. */
  private settleAsHandler: (() => void) | undefined;
  private hasSavedCheckpoint = false;
  private hasDroppedProgress = false;
  private abort: AbortController | undefined;

  constructor(
    private readonly leased: FetchBatchJob,
    readonly backend: StepBackend,
    private readonly listener: DeliveryListener,
    readonly fetchedAtMs = 0,
  ) {
    this.job = new RunningJob(leased, this);
  }

  // The codec.

  /** Replaces the job's encoded values. Call it before anything has read them. */
  async decode(coder: Coder): Promise<void> {
    await coder.decodeFetched(this.leased);
    const { payloadJson, checkpointJson, undoing } = this.leased;
    Object.assign(this.job, { payloadJson, checkpointJson, undoing: undoing && decodeUndoing(undoing) });
  }

  /** Encodes the result of work that is done. Another attempt would repeat that work, so it is retried while the lease lasts. */
  async encode(values: { resultJson?: string }): Promise<void> {
    const { coder } = this.backend.client;
    if (!coder) return;
    await this.backend.retry(
      () => coder.encodeValues(values, this.job),
      (error) => mayEncodeLater(error) && !this.lostBy && !this.isWithdrawn,
    );
  }

  // The handler.

  /** True if the job or its handler limits how long an attempt may run. */
  get hasTimeLimit(): boolean {
    return this.job.timeLimitMs > 0 || this.handling?.timeoutMs !== undefined;
  }

  /** Calls the handler, and settles as it does. If its steps halt, that takes the place of the handler's own end. */
  run(handler: Handler<unknown, unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const payload = this.handling?.parsePayload === false ? undefined : this.job.payload;
      const end = (settle: (value: unknown) => void, value: unknown) => {
        this.phase = "after";
        if (!this.execution) return settle(value);
        this.settleAsHandler = () => settle(value);
        this.execution.end(this.execution.root, settle === reject ? value : undefined);
      };
      this.phase = "handler";
      this.settleRun = resolve;
      if (this.execution) void this.runSteps(this.execution);
      let running: Promise<unknown>;
      try {
        running = Promise.resolve(handler(payload, this.job));
      } catch (thrown) {
        running = Promise.reject(thrown);
      }
      running.then(
        // A handler that returns after a shutdown has told it to stop may have left its work unfinished.
        (result) => (this.isShuttingDown && !this.acknowledged ? end(reject, this.stoppedBy) : end(resolve, result)),
        (thrown) => end(reject, thrown),
      );
    });
  }

  private async runSteps(execution: Execution): Promise<void> {
    await execution.run();
    const { halt } = execution;
    if (!halt) this.settleAsHandler?.();
    else this.settleRun?.("thrown" in halt ? Promise.reject(halt.thrown) : undefined);
  }

  /** Makes a call in a branch, or in the handler itself. A job's first call starts its execution. */
  call(branch: Branch | undefined, name: string, body: (call: Call) => Promise<unknown>): Promise<unknown> {
    if (this.phase === "before")
      return Promise.reject(new TypeError(`Middleware cannot use steps. Call "${name}" in the handler.`));
    if (!this.execution && this.phase === "after") {
      process.emitWarning(
        `Job ${this.job.id} ignored the call "${name}", because its handler had ended.`,
        "CorvoWarning",
      );
      return new Promise(() => {});
    }
    if (!this.execution) {
      this.execution = new Execution(this);
      if (this.lostBy) this.execution.onLeaseLost();
      void this.runSteps(this.execution);
    }
    return makeCall(new Call(this.execution, branch ?? this.execution.root, name), body);
  }

  /** Returns the `job` of a branch. */
  jobOf(branch: Branch): RunningJob {
    const job = new RunningJob(this.leased, this, branch);
    job.restore(this.job.payload);
    return job;
  }

  /** Lets `onError` choose an outcome for an ordinary error, and returns what counts as thrown. Never rejects. */
  async askOnError(thrown: unknown): Promise<unknown> {
    try {
      if (!meaningOf(thrown) && !this.isShuttingDown) await this.handling?.onError?.(thrown, this.job);
      return thrown;
    } catch (chosen) {
      return chosen;
    }
  }

  openOutput(): Output {
    return (this.output ??= new Output(this));
  }

  /** Gives the handler up as stuck. */
  giveUp(): void {
    this.listener.stuck(this);
  }

  // The lease, and the request to stop.

  /** Created on first use, because most handlers of short jobs never read it. */
  get signal(): AbortSignal {
    if (!this.abort) {
      this.abort = new AbortController();
      if (this.stoppedBy) this.abort.abort(this.stoppedBy);
    }
    return this.abort.signal;
  }

  /** False for a job with a single attempt that would have to start from the beginning. */
  get mayRestart(): boolean {
    const { maxAttempts, checkpointJson } = this.job;
    return maxAttempts > 1 || Boolean(checkpointJson || this.hasSavedCheckpoint || this.execution);
  }

  /** True if the worker's shutdown timeout has interrupted the handler. */
  get isShuttingDown(): boolean {
    return this.stoppedBy?.reason === "SHUTDOWN";
  }

  /** True if the server has taken the job away, and keeps the lease only until the handler has ended. */
  get isWithdrawn(): boolean {
    return this.stopCause !== undefined && this.stoppedBy?.reason !== "TIMEOUT";
  }

  /** What to report if a workflow must start no more steps here. */
  get verdictOnStop(): Verdict | undefined {
    // The server does not know of the handler's timeout, into which a job that makes no progress would run for ever.
    if (this.stopCause === "handler_timeout" && !this.execution?.hasRun)
      return { call: "fail", thrown: this.stoppedBy, how: {} };
    return this.stoppedBy || this.backend.isStopping ? { call: "release", how: {} } : undefined;
  }

  /** Applies the server's response to a heartbeat for this job. */
  renewed(said: LeaseStatus | undefined): void {
    if (said?.leaseExpiresAt) this.leaseExpiresAt = said.leaseExpiresAt;
    if (said?.stop) this.askToStop(said.stop);
    else if (said?.status === "cancel") this.lose();
    else if (said?.stepsCursor) this.execution?.onNotice(said.stepsCursor);
  }

  /** Aborts the handler's signal. The worker keeps the lease, and reports whatever the handler then does. */
  askToStop(cause: NonNullable<Delivery["stopCause"]>): void {
    if (this.stopCause || !this.isHeld) return;
    this.stopCause = cause;
    this.interrupt(stopError(cause, cause === "time_limit" ? this.job.timeLimitMs : this.handling?.timeoutMs));
    this.listener.askedToStop(this);
  }

  /** Aborts the signals of the handler and its steps. */
  interrupt(by: CorvoError): void {
    this.stoppedBy ??= by;
    this.abort?.abort(this.stoppedBy);
    this.execution?.abort(this.stoppedBy);
  }

  /** Finishes the attempt although its handler is still running. */
  end(by: CorvoError): void {
    this.state = "finished";
    this.cutOff(by);
  }

  /**
   * Marks the lease as lost and aborts the handler, unless the job has already finished. `stopReason` names the budget
   * that has stopped the job, if any.
   */
  lose(stopReason = ""): void {
    if (!this.isHeld || this.execution?.isLeaving) return;
    this.state = "lost";
    const message = stopReason ? `A budget has stopped the job: ${stopReason}` : leaseLost;
    this.cutOff(new CorvoError(message, { code: "aborted", reason: "LEASE_LOST" }));
    this.listener.lost(this);
  }

  private get isHeld(): boolean {
    return (this.state === "ready" || this.state === "running") && !this.acknowledged;
  }

  private cutOff(by: CorvoError): void {
    this.lostBy = by;
    this.execution?.onLeaseLost();
    this.interrupt(by);
  }

  // What the handler reports.

  charge(limit: string, cost: number): void {
    this.limitReports = withCharge(this.job, this.limitReports ?? [], limit, cost);
  }

  /** Adds the pause that `outcome.rateLimited` asks for to `limitReports`. */
  notePause(ending: Ending | undefined): void {
    if (ending?.kind === "rateLimited" && this.job.flow?.limits.some(({ name }) => name === ending.limit))
      this.limitReports = withPause(this.limitReports ?? [], ending.limit, ending.pauseMs);
  }

  checkpoint(checkpoint: unknown): Promise<void> {
    return this.track(isPlainObject(checkpoint) ? this.update({ checkpoint }) : this.commitCheckpoint(checkpoint));
  }

  /** A replay reports nothing, because the job's progress would go backwards. */
  async progress(progress: Record<string, unknown>): Promise<void> {
    if (this.execution?.isMuted) return;
    await this.track(this.update({ progress })).catch((thrown) => {
      if (this.lostBy || this.isWithdrawn || this.hasDroppedProgress) return;
      this.hasDroppedProgress = true;
      this.openOutput().log(currentStep(this), "warn", `The job's progress was dropped. ${describe(thrown).error}`);
    });
  }

  async commit<Payloads extends readonly unknown[]>(commit: CommitOptions<Payloads>): Promise<Committed> {
    if (this.execution && (!commit?.keep || commit.jobs?.length)) await this.execution.beforeCommit(!commit?.keep);
    return this.track(this.sendCommit(commit));
  }

  usage(usage: Usage): Promise<boolean> {
    return this.track(this.sendUsage(usage));
  }

  /** Resolves when the output and the reports so far have been sent, or returns undefined if they already have. */
  flushReports(): Promise<unknown> | undefined {
    const flushing = this.output?.flush();
    return this.reports?.size ? Promise.allSettled([flushing, ...this.reports]) : flushing;
  }

  /** Adds a request to `reports`. This also prevents an unhandled rejection if the handler does not await it. */
  private track<T>(report: Promise<T>): Promise<T> {
    const remove = () => this.reports?.delete(report);
    (this.reports ??= new Set()).add(report);
    report.then(remove, remove);
    return report;
  }

  private async sendCommit<Payloads extends readonly unknown[]>(commit: CommitOptions<Payloads>): Promise<Committed> {
    if (this.output) await this.output.flush();
    if (this.lostBy) throw this.lostBy;
    const limits = commit?.keep ? undefined : this.limitReports;
    const committed = await this.backend.client.commit(this.job.id, { ...commit, limits, fence: this.job.fence });
    if (commit?.checkpoint !== undefined) this.hasSavedCheckpoint = true;
    if (committed.state === "active") return committed;
    if (commit?.keep) {
      this.lose("per-job budget exceeded");
      if (this.lostBy) throw this.lostBy;
    }
    this.acknowledged = true;
    return committed;
  }

  private async sendUsage(usage: Usage): Promise<boolean> {
    if (this.lostBy) throw this.lostBy;
    const { id, fence, leaseSeconds } = this.job;
    const { over, status, stop } = await this.backend.client.reportUsage(id, usage, { fence, leaseSeconds });
    if (stop) this.askToStop(stop);
    else if (status === "cancel") this.lose(over ? "per-job budget exceeded" : "");
    this.throwIfGone();
    return over;
  }

  /** Saves a checkpoint with a commit, because a heartbeat accepts only JSON objects. */
  private async commitCheckpoint(checkpoint: unknown): Promise<void> {
    try {
      await this.sendCommit({ checkpoint: checkpoint ?? null, keep: true }); // a commit takes `undefined` for "unchanged"
    } catch (thrown) {
      // A heartbeat says whether the lease has ended, or the handler is only asked to stop.
      if (isLeaseLost(thrown)) await this.update({});
      throw thrown;
    }
  }

  private async update(update: {
    checkpoint?: Record<string, unknown>;
    progress?: Record<string, unknown>;
  }): Promise<void> {
    if (this.lostBy) throw this.lostBy;
    const { id, fence, leaseSeconds } = this.job;
    const { jobs } = await this.backend.client.beat(new Map([[id, { fence, leaseSeconds, ...update }]]), {});
    if (update.checkpoint) this.hasSavedCheckpoint = true;
    this.renewed(jobs.get(id));
    this.throwIfGone();
  }

  private throwIfGone(): void {
    if (this.lostBy || this.isWithdrawn) throw this.lostBy ?? this.stoppedBy;
  }
}

function stopError(cause: NonNullable<Delivery["stopCause"]>, limitMs: number | undefined): CorvoError {
  if (cause !== "time_limit" && cause !== "handler_timeout")
    return new CorvoError(`The job was ${cause}.`, { code: "aborted", reason: "LEASE_LOST" });
  const option = cause === "time_limit" ? "timeLimitMs" : "handlerTimeoutMs";
  const message = `The handler did not finish within its time limit of ${limitMs} ms (${option}).`;
  return new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT" });
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !("toJSON" in value);
}

const leaseLost = "This worker no longer holds the job's lease: it has expired, or the job was stopped.";
