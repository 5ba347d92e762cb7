// A job while a worker holds it, which is also the context that its handler receives.

import { getEventListeners } from "node:events";
import type { CommitOptions, Committed } from "../client/commit.js";
import { CorvoError, isLeaseLost } from "../core/errors.js";
import { currentStep } from "../core/job-scope.js";
import type { Usage } from "../jobs/agent.js";
import type { FetchedJob } from "../jobs/fetched-job.js";
import { type LimitReport, withCharge, withPause } from "../jobs/limit-reports.js";
import { type Ending, Outcome, type Verdict, verdictOn } from "../jobs/outcome.js";
import { OutputWriter } from "../steps/output-calls.js";
import { JobCancelled, type OutputCalls, type StepCalls, StepFailed } from "../steps/step-api.js";
import type { StepBackend } from "../steps/step-backend.js";
import * as calls from "../steps/step-calls.js";
import * as children from "../steps/step-children.js";
import { type Call, Execution } from "../steps/step-execution.js";
import type { StepHost } from "../steps/step-host.js";
import { isRolledBack } from "../steps/step-rollback.js";
import type { Handler, Handling, JobContext } from "./job-context.js";
import { Output } from "./output-writer.js";

/**
 * A job that this worker holds. It is `ready` while it waits for a slot, `running` while its handler runs, and
 * `finished` while its outcome is being reported. It is `lost` if the lease is gone, even if the handler still runs.
 */
export class Delivery implements JobContext, StepHost {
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
  /** Which part of the attempt is running. Only the handler can use steps. */
  phase: "middleware" | "handler" | "over" = "middleware";
  /** Undefined unless the job uses steps. */
  execution: Execution | undefined;
  /** Undefined unless the job writes output. */
  output: Output | undefined;
  /** The checkpoints, progress, usage and commits that are in flight. The job is not suspended before they finish. */
  reports: Set<Promise<unknown>> | undefined;
  /** Resolves the promise that `run` has returned. */
  private resolveRun: ((result: unknown) => void) | undefined;
  private hasSavedCheckpoint = false;
  private handlerEnd: Promise<void> | undefined;
  private abort: AbortController | undefined;
  /** Why its signal has fired. */
  stoppedBy: CorvoError | undefined;
  /** Why nothing more can be reported about it. */
  lostBy: CorvoError | undefined;
  /** True if the lease has ended only because the job has to wait for its children. */
  isSuspendedByServer = false;

  constructor(
    readonly job: FetchedJob,
    readonly backend: StepBackend,
    private readonly onLost: (delivery: Delivery) => void,
    readonly fetchedAtMs = 0,
  ) {}

  get id(): string {
    return this.job.id;
  }

  get fence(): number {
    return this.job.fence;
  }

  /** Applies the server's response to a heartbeat for this job. */
  renewed(said: { status: "ok" | "cancel"; leaseExpiresAt: Date | undefined; stepsCursor?: string } | undefined): void {
    if (said?.leaseExpiresAt) this.leaseExpiresAt = said.leaseExpiresAt;
    if (said?.status === "cancel") this.lose();
    else if (said?.stepsCursor) this.execution?.onCursor(said.stepsCursor);
  }

  /** Calls the handler. Settles when it and its running steps have finished, or when its steps give up on it. */
  run(handler: Handler<unknown, unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.phase = "handler";
      this.resolveRun = resolve;
      const onError = (thrown: unknown) => this.afterHandler(reject, thrown);
      try {
        this.handlerEnd = Promise.resolve(handler(this.job.payload, this)).then(
          (result) => this.afterHandler(resolve, result),
          onError,
        );
      } catch (thrown) {
        onError(thrown);
      }
    });
  }

  /** Gives the handler's async stack traces a last frame, even if the handler returns a promise without awaiting it. */
  async awaitHandler(): Promise<void> {
    const { handlerEnd } = this;
    this.handlerEnd = undefined;
    await handlerEnd;
  }

  private afterHandler(settle: (value: unknown) => void, value: unknown): void {
    if (this.execution) this.execution.drain(() => this.leaveHandler(settle, value), value);
    else this.leaveHandler(settle, value);
  }

  private leaveHandler(settle: ((value: unknown) => void) | undefined, value: unknown): void {
    this.phase = "middleware";
    settle?.(value);
  }

  /** Returns from `run` with the halt of the steps, instead of what the handler has returned or thrown. */
  leaveHalted(verdict: Verdict, stepError: { thrown: unknown } | undefined): void {
    const failure = stepError ?? (verdict.call === "fail" && !isRolledBack(verdict.thrown) ? verdict : undefined);
    this.leaveHandler(this.resolveRun, failure && Promise.reject(failure.thrown));
  }

  /**
   * Decides what to report after the handler or a step threw. If `onError` throws too, its error replaces the original.
   * Never rejects.
   */
  async verdictOnError(thrown: unknown): Promise<Verdict> {
    if (this.isCutOffWith(thrown)) return failed(thrown);
    try {
      const chosen = thrown instanceof Outcome ? thrown : await this.handling?.onError?.(thrown, this);
      return chosen ? verdictOn(chosen, this.job) : failed(thrown);
    } catch (second) {
      return second instanceof Outcome ? this.verdictOnError(second) : failed(second);
    }
  }

  /** Once a shutdown has interrupted a handler, every error counts as its result, unless the handler chose an outcome. */
  isCutOffWith(thrown: unknown): boolean {
    return this.isShuttingDown && !(thrown instanceof Outcome);
  }

  /** Marks the attempt as over, and caches the job's records if it will probably run again. */
  conclude(verdict: Verdict): Verdict {
    this.phase = "over";
    this.output?.replay.end();
    if (this.execution && verdict.call !== "ack" && !this.lostBy)
      this.backend.cache.put(this.job.id, this.execution.journal.records);
    return verdict;
  }

  openExecution(): Execution {
    return (this.execution ??= new Execution(this));
  }

  openOutput(): Output {
    return (this.output ??= new Output(this));
  }

  // These are getters, so that handlers can destructure them and jobs without steps or output do not pay for them.
  get step(): StepCalls["step"] {
    return this.stepCall(calls.step);
  }
  get sleep(): StepCalls["sleep"] {
    return this.stepCall(calls.sleep);
  }
  get sleepUntil(): StepCalls["sleepUntil"] {
    return this.stepCall(calls.sleepUntil);
  }
  get waitFor(): StepCalls["waitFor"] {
    return this.stepCall(calls.waitFor);
  }
  get approval(): StepCalls["approval"] {
    return this.stepCall(calls.approval);
  }
  get start(): StepCalls["start"] {
    return this.stepCall(children.start);
  }
  get call(): StepCalls["call"] {
    return this.stepCall(children.callOne);
  }
  get callAll(): StepCalls["callAll"] {
    return this.stepCall(children.callAll);
  }
  get first(): StepCalls["first"] {
    return this.stepCall(calls.first);
  }
  get patched(): StepCalls["patched"] {
    return this.stepCall(calls.patched);
  }
  get write(): OutputCalls["write"] {
    return new OutputWriter(this).write;
  }
  get data(): OutputCalls["data"] {
    return new OutputWriter(this).data;
  }
  get log(): OutputCalls["log"] {
    return new OutputWriter(this).log;
  }

  /** Results come from JSON, so their type is whatever `StepCalls` promises. */
  private stepCall<Args extends unknown[]>(body: (call: Call, ...args: Args) => Promise<unknown>) {
    return (name: string, ...args: Args) =>
      this.openExecution().call(name, (call) => body(call, ...args)) as Promise<never>;
  }

  /** Created on first use, because most handlers of short jobs never read it. */
  get signal(): AbortSignal {
    if (!this.abort) {
      this.abort = new AbortController();
      if (this.stoppedBy) this.abort.abort(this.stoppedBy);
    }
    return this.abort.signal;
  }

  /** How many operations and other listeners are waiting for `signal` to be aborted. */
  get signalListeners(): number {
    return this.abort ? getEventListeners(this.abort.signal, "abort").length : 0;
  }

  /** A getter, so that handlers can destructure it and jobs without limits do not pay for a function. */
  get charge(): JobContext["charge"] {
    return (limit, cost) => {
      this.limitReports = withCharge(this.job, this.limitReports ?? [], limit, cost);
    };
  }

  /** Adds the pause that `outcome.rateLimited` asks for to `limitReports`. */
  notePause(ending: Ending | undefined): void {
    if (ending?.kind === "rateLimited")
      this.limitReports = withPause(this.limitReports ?? [], ending.limit, ending.pauseMs);
  }

  /** True if the job's time limit has passed. */
  get timedOut(): boolean {
    return this.lostBy?.reason === "TIMEOUT";
  }

  /** False for a job with a single attempt that would have to start from the beginning. */
  get mayRestart(): boolean {
    const { maxAttempts, checkpointJson, stepsCursor } = this.job;
    return maxAttempts > 1 || Boolean(checkpointJson || stepsCursor || this.hasSavedCheckpoint || this.execution);
  }

  /** True after `interrupt`. An error that the handler throws afterwards is not the job's fault. */
  get interrupted(): boolean {
    return this.stoppedBy !== undefined;
  }

  /** True if the worker's shutdown timeout has interrupted the handler. */
  get isShuttingDown(): boolean {
    return this.stoppedBy?.reason === "SHUTDOWN";
  }

  /** Aborts the handler's signal. The handler can still save a checkpoint. */
  interrupt(by: CorvoError): void {
    this.stoppedBy ??= by;
    this.abort?.abort(this.stoppedBy);
    for (const step of this.execution?.functions ?? []) step.abort(this.stoppedBy);
  }

  /** Finishes the attempt although its handler is still running. */
  end(by: CorvoError): void {
    this.state = "finished";
    this.lostBy = by;
    this.execution?.onLeaseLost(by);
    this.interrupt(by);
  }

  /**
   * Marks the lease as lost and aborts the handler, unless the job has already finished. `stopReason` names the budget
   * that has stopped the job, if any.
   */
  lose(stopReason = ""): void {
    if (this.acknowledged || this.state === "finished" || this.state === "lost") return;
    this.state = "lost";
    this.lostBy = stopReason
      ? new CorvoError(`A budget has stopped the job: ${stopReason}`, { code: "aborted", reason: "LEASE_LOST" })
      : lostLeaseError(this.job, performance.now() - this.fetchedAtMs);
    this.execution?.onLeaseLost(this.lostBy);
    this.interrupt(this.lostBy);
    this.onLost(this);
  }

  get checkpoint(): JobContext["checkpoint"] {
    return (checkpoint) =>
      this.track(isPlainObject(checkpoint) ? this.update({ checkpoint }) : this.commitCheckpoint(checkpoint));
  }

  /** A replay reports nothing, because the job's progress would go backwards. */
  get progress(): JobContext["progress"] {
    return (progress) =>
      (this.execution?.replay.isOver === false || this.execution?.rollback) && currentStep(this) === ""
        ? Promise.resolve()
        : this.track(this.update({ progress }));
  }

  get commit(): JobContext["commit"] {
    return async (commit) => this.track(this.sendCommit(commit));
  }

  get usage(): JobContext["usage"] {
    return async (usage) => this.track(this.sendUsage(usage));
  }

  /** Adds a request to `reports`. This also prevents an unhandled rejection if the handler does not await it. */
  private track<T>(report: Promise<T>): Promise<T> {
    const remove = () => this.reports?.delete(report);
    (this.reports ??= new Set()).add(report);
    report.then(remove, remove);
    return report;
  }

  private async sendCommit<Payloads extends readonly unknown[]>(commit: CommitOptions<Payloads>): Promise<Committed> {
    if (!commit?.keep) this.output?.replay.end();
    if (this.output) await this.output.flush();
    if (this.lostBy) throw this.lostBy;
    if (!commit?.keep || commit.jobs?.length) this.execution?.checkNotHalted();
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
    const { over, status } = await this.backend.client.reportUsage(id, usage, { fence, leaseSeconds });
    if (status === "cancel") this.lose(over ? "per-job budget exceeded" : "");
    if (this.lostBy) throw this.lostBy;
    return over;
  }

  /** Saves a checkpoint with a commit, because a heartbeat accepts only JSON objects. */
  private async commitCheckpoint(checkpoint: unknown): Promise<void> {
    try {
      await this.sendCommit({ checkpoint: checkpoint ?? null, keep: true }); // a commit takes `undefined` for "unchanged"
    } catch (thrown) {
      if (isLeaseLost(thrown)) this.lose();
      throw this.lostBy ?? thrown;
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
    if (this.lostBy) throw this.lostBy;
  }
}

/** The server starts counting a time limit before the job arrives, so it can take the job away a little early. */
const timeLimitMarginMs = 250;

function lostLeaseError({ timeLimitMs }: FetchedJob, heldMs: number): CorvoError {
  if (timeLimitMs === 0 || heldMs < timeLimitMs - timeLimitMarginMs)
    return new CorvoError(leaseLost, { code: "aborted", reason: "LEASE_LOST" });
  const message = `The attempt did not finish within the job's time limit of ${timeLimitMs} ms (timeLimitMs).`;
  return new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT" });
}

/** A step that has failed for good, or was cancelled, would fail in every further attempt too. */
function failed(thrown: unknown): Verdict {
  const isFinal = thrown instanceof StepFailed || thrown instanceof JobCancelled;
  return { call: "fail", thrown, how: isFinal ? { final: true } : {} };
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !("toJSON" in value);
}

const leaseLost =
  "This worker no longer holds the job's lease: the job was cancelled, a budget stopped it, or the lease expired.";
