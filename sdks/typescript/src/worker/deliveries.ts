// The jobs that a worker holds. Each waits for a slot, runs, or has finished and is being reported to the server.

import { AsyncResource } from "node:async_hooks";
import { setMaxListeners } from "node:events";
import type { FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { CorvoClient } from "../client/client.js";
import type { ReleaseOptions } from "../client/work-calls.js";
import { newRequestId } from "../core/calls.js";
import type { Coder } from "../core/coder.js";
import { CorvoError, isAboutContent, isLeaseLost, toCorvoError } from "../core/errors.js";
import { InFlight } from "../core/in-flight.js";
import { scopes } from "../core/job-scope.js";
import { jitteredMs, pause } from "../core/retry.js";
import type { AckFields } from "../jobs/agent.js";
import { describe, typeOf } from "../jobs/failure.js";
import { encodeReports } from "../jobs/limit-reports.js";
import type { FailOptions, Verdict } from "../jobs/outcome.js";
import { StepBackend } from "../steps/step-backend.js";
import { Misfit } from "../steps/step-errors.js";
import { attempt } from "./attempt.js";
import { Delivery, type DeliveryListener } from "./delivery.js";
import { type Handlers, lacksFlow } from "./handlers.js";
import type { WorkerCounters } from "./health.js";
import type { Handling } from "./job-context.js";
import type { LeaseKeeper } from "./lease-keeper.js";
import type { Middleware } from "./middleware.js";
import { Prefetch } from "./prefetch.js";
import type { ResolvedWorkerOptions, WorkerEvent } from "./worker-options.js";

/** The time limit for releasing a job that was given up at a shutdown. */
const lastReleaseMs = 5_000;
/** After the handlers' grace period, the results and failures that the server has not confirmed have this long to reach it. */
const lastResultsMs = 2_000;
/** Nothing is fetched while this many failures and releases wait for the server. */
const reportsMax = 2_000;
/** Handlers that never await would starve the event loop, so the worker yields to it after this time. */
const turnMsMax = 10;
/** Parsing a few payloads of this length takes as long as a round trip to the server. */
const largePayloadText = 32 * 1024;

const copyOfContext = (): AsyncResource => new AsyncResource("corvo.attempt");

/** The state that the components of a worker share. */
export interface WorkerParts {
  readonly client: CorvoClient;
  readonly options: ResolvedWorkerOptions;
  readonly handlings: Handlers;
  readonly middleware: readonly Middleware[];
  readonly keeper: LeaseKeeper;
  readonly counters: WorkerCounters;
  readonly emit: (event: WorkerEvent) => void;
}

interface Loop {
  acknowledge(delivery: Delivery, fields: AckFields): void;
  /** Asks for a call of `startWaiting` in the next turn of the event loop, and for a fetch if there is room. */
  wake(): void;
}

export class Deliveries {
  /** How many jobs may run at once. The application can lower it below the option, and below the number that is running. */
  concurrency: number;
  /** Every job that is leased to this worker, until the server has confirmed its outcome. */
  private readonly held = new InFlight<string, Delivery>();
  private waiting: Delivery[] = [];
  private running = 0;
  /** Handlers that have lost their slot and still have not returned. */
  private stuck = 0;
  private reports = 0;
  private readonly prefetch: Prefetch;
  private readonly backend: StepBackend;
  private turnStartMs = 0;
  private overdueTimer: NodeJS.Timeout | undefined;
  private isStopping = false;
  private onEmpty: (() => void) | undefined;
  /** Fires when the worker has stopped, so that reports which still try to reach the server give up. */
  private readonly over = new AbortController();
  private context = new AsyncResource("corvo.worker");

  constructor(
    private readonly worker: WorkerParts,
    private readonly loop: Loop,
  ) {
    this.concurrency = worker.options.concurrency;
    this.prefetch = new Prefetch(worker.options.concurrency, worker.options.prefetch);
    this.backend = new StepBackend(worker.client, this.over.signal, (error, retryInMs) =>
      worker.emit({
        type: "connection_lost",
        during: error.reason === "CODEC_FAILED" ? "codec" : "steps",
        error,
        retryInMs,
      }),
    );
    this.backend.stuckGraceMs = worker.options.stuckGraceMs;
    setMaxListeners(0, this.over.signal); // every report listens
  }

  /** Attempts start with the asynchronous context of this call. That switches on no hooks, which would slow down every promise. */
  keepContext(): void {
    this.context = new AsyncResource("corvo.worker");
  }

  /** How many more jobs could start at once. */
  get freeSlots(): number {
    return Math.max(0, this.concurrency - this.running - this.waiting.length);
  }

  /**
   * Whether the next job has a large payload. Only the loop starts such a job, after it has sent its frame. The server then
   * prepares the next jobs while this process parses the current ones.
   */
  get isNextLarge(): boolean {
    return this.waiting.length > 0 && this.waiting[0].job.payloadJson.length >= largePayloadText;
  }

  /** Whether the caller is one of this worker's running handlers. */
  get isCalledByHandler(): boolean {
    const delivery = scopes.getStore()?.delivery;
    return delivery instanceof Delivery && delivery.hasSlot && delivery.backend === this.backend;
  }

  /** Returns how many jobs may be fetched now. */
  room(): number {
    if (this.reports >= reportsMax || this.concurrency === 0) return 0;
    return this.concurrency + this.prefetch.count(performance.now()) - this.running - this.waiting.length;
  }

  take(jobs: readonly FetchBatchJob[]): void {
    if (jobs.length === 0) return;
    const nowMs = performance.now();
    const taken = jobs.map((job) => new Delivery(job, this.backend, this.listener, nowMs));
    for (const delivery of taken) {
      this.held.get(delivery.job.id)?.lose(); // no heartbeat will ask for the earlier attempt any more
      this.held.set(delivery.job.id, delivery);
    }
    this.worker.keeper.hold(taken);
    const urgent: Delivery[] = [];
    for (let i = 0; i < taken.length; i++)
      if (taken[i].state === "ready") (jobs[i].startNow ? urgent : this.waiting).push(taken[i]);
    if (urgent.length > 0) {
      this.prefetch.suspend(nowMs);
      this.waiting.unshift(...urgent);
    }
    const mustNotWait = (one: Delivery) => one.job.attemptsLeft === 0 || urgent.includes(one);
    if (this.isNextLarge && !this.waiting.some(mustNotWait)) this.loop.wake();
    else this.startWaiting();
    if (this.isStopping) return this.releaseWaiting();
    // The server sends these jobs only for free slots, but a second fetch may have taken those meanwhile.
    if (this.waiting.some(mustNotWait)) this.releaseWaiting(mustNotWait);
    this.watchWaiting();
  }

  /** Fills the free slots. */
  startWaiting(): void {
    this.turnStartMs = performance.now();
    this.fillSlots(this.turnStartMs);
  }

  /** Releases the jobs that have not started, and from now on every job that arrives or reaches a new step. */
  stopStarting(): void {
    this.isStopping = true;
    this.backend.isStopping = true;
    this.releaseWaiting();
  }

  private fillSlots(nowMs: number): void {
    if (this.waiting.length > 0 && this.isOverdue(this.waiting[0], nowMs)) this.releaseOverdue();
    while (this.running < this.concurrency && !this.isStopping) {
      const delivery = this.waiting.shift();
      if (!delivery) return;
      this.worker.counters.set("running", ++this.running);
      delivery.state = "running";
      // The caller may be the end of another job. Each attempt has a copy of the context, because `enterWith` changes it.
      void this.context.runInAsyncScope(copyOfContext).runInAsyncScope(this.work, this, delivery);
    }
  }

  private isOverdue({ fetchedAtMs }: Delivery, nowMs: number): boolean {
    return nowMs - fetchedAtMs > this.prefetch.waitMsMax;
  }

  /** Jobs that can start now are kept, because a release would only delay them further. */
  private releaseOverdue(): void {
    const starting = this.waiting.slice(0, Math.max(0, this.concurrency - this.running));
    this.prefetch.reset();
    this.releaseWaiting((delivery) => !starting.includes(delivery));
  }

  /** One timer notices overdue jobs while all handlers are busy. */
  private watchWaiting(): void {
    if (this.overdueTimer || this.waiting.length === 0 || !Number.isFinite(this.prefetch.waitMsMax)) return;
    const dueMs = this.waiting[0].fetchedAtMs + this.prefetch.waitMsMax;
    const check = (): void => {
      this.overdueTimer = undefined;
      this.startWaiting();
      this.watchWaiting();
    };
    this.overdueTimer = setTimeout(check, Math.max(0, dueMs - performance.now()) + 1);
  }

  private releaseWaiting(isChosen: (delivery: Delivery) => boolean = () => true): void {
    const chosen = this.waiting.filter(isChosen);
    this.waiting = this.waiting.filter((delivery) => !isChosen(delivery));
    // Each released job becomes the first in its queue, so the last one goes first.
    for (const delivery of chosen.reverse()) {
      delivery.state = "finished";
      void this.release(delivery, { unstarted: true });
    }
  }

  /** Runs one attempt. Never rejects. */
  private async work(delivery: Delivery): Promise<void> {
    const handling = this.worker.handlings.get(delivery.job.queue);
    const timeoutMs = handling?.timeoutMs;
    const { timeLimitMs } = delivery.job;
    if (timeLimitMs > 0 && timeLimitMs <= (timeoutMs ?? timeLimitMs))
      delivery.timer = setTimeout(() => delivery.askToStop("time_limit"), timeLimitMs);
    else if (timeoutMs !== undefined)
      delivery.timer = setTimeout(() => delivery.askToStop("handler_timeout"), timeoutMs);
    const startMs = performance.now();
    delivery.hasSlot = true;
    const { coder } = this.worker.client;
    const verdict = await (coder ? this.attemptWith(coder, delivery, handling) : this.attempt(delivery, handling));
    const nowMs = performance.now();
    this.prefetch.recordHandler(nowMs - startMs);
    if (delivery.timer) clearTimeout(delivery.timer);
    if (!delivery.hasSlot) return this.worker.counters.set("stuck", --this.stuck);
    this.freeSlot(delivery, verdict);
    if (nowMs - this.turnStartMs < turnMsMax && !this.isNextLarge) this.fillSlots(nowMs);
  }

  private attempt(delivery: Delivery, handling: Handling | undefined): Promise<Verdict> {
    this.worker.emit({ type: "started", job: delivery.job });
    if (handling?.withFlow && lacksFlow(delivery.job, handling.withFlow)) {
      handling.withFlow = undefined;
      this.worker.emit({ type: "flow_missing", job: delivery.job });
    }
    return attempt(delivery, handling, this.worker.middleware);
  }

  /** Decodes the job before its attempt, and encodes what the attempt reports. */
  private async attemptWith(coder: Coder, delivery: Delivery, handling: Handling | undefined): Promise<Verdict> {
    try {
      await delivery.decode(coder);
      const verdict = await this.attempt(delivery, handling);
      if (verdict.call === "ack" && !delivery.acknowledged) await delivery.encode(verdict.fields);
      return verdict;
    } catch (thrown) {
      return { call: "fail", thrown, how: {} };
    }
  }

  private freeSlot(delivery: Delivery, verdict: Verdict): void {
    delivery.hasSlot = false;
    this.worker.counters.set("running", --this.running);
    if (delivery.state === "lost") this.forget(delivery);
    else if (delivery.state === "running") {
      delivery.state = "finished";
      if (delivery.acknowledged) this.forget(delivery, { type: "acked", job: delivery.job });
      else this.report(delivery, verdict);
    }
    this.loop.wake();
  }

  /** A handler that was told to stop keeps its slot for the grace period. JavaScript cannot stop it, so it may run on after that. */
  private startGrace(delivery: Delivery): void {
    clearTimeout(delivery.timer);
    delivery.timer = setTimeout(() => this.onStuck(delivery), this.worker.options.stuckGraceMs).unref();
  }

  private onStuck(delivery: Delivery): void {
    if (!delivery.hasSlot) return;
    this.worker.counters.set("stuck", ++this.stuck);
    this.worker.emit({ type: "stuck", job: delivery.job });
    const { execution, stoppedBy } = delivery;
    this.freeSlot(delivery, execution?.halt ?? { call: "fail", thrown: stoppedBy, how: {} });
    if (stoppedBy && delivery.state === "finished") delivery.end(stoppedBy);
  }

  /** Tells the server how an attempt has ended. If that is impossible, the lease expires by itself. */
  private report(delivery: Delivery, verdict: Verdict): void {
    const flushing = delivery.output?.flush();
    if (flushing) void this.counted(flushing).then(() => this.report(delivery, verdict));
    else if (verdict.call === "suspended") this.forget(delivery, { type: "suspended", job: delivery.job });
    else if (verdict.call === "parked")
      this.forget(delivery, { type: "failed", job: delivery.job, error: verdict.thrown, status: "parked" });
    else if (verdict.call === "ack") this.loop.acknowledge(delivery, verdict.fields);
    else if (verdict.call === "release") {
      delivery.notePause(verdict.by);
      void this.release(delivery, verdict.how);
    }
    // A handler that was told to stop may have left its path for that reason.
    else if (verdict.thrown instanceof Misfit && !delivery.stoppedBy) void this.handBack(delivery, verdict.thrown);
    // An error that was caused by the shutdown is not the job's fault.
    else if (verdict.by === undefined && delivery.isShuttingDown) void this.reportShutdown(delivery);
    else void this.fail(delivery, verdict.thrown, verdict.how);
  }

  /** Releases a job whose handler the shutdown has cut off, or makes it dead if it must not start again. */
  private reportShutdown(delivery: Delivery, how: { requestTimeoutMs?: number } = {}): Promise<void> {
    if (delivery.mayRestart) return this.release(delivery, how);
    const message =
      "The worker shut down before the handler finished, and a job with a single attempt is not started again. Raise the worker's shutdown timeout or the job's attempts.";
    const error = new CorvoError(message, { code: "aborted", reason: "SHUTDOWN" });
    return this.fail(delivery, error, { ...how, final: true });
  }

  /** Reports a failed attempt. Never rejects. */
  async fail(
    delivery: Delivery,
    thrown: unknown,
    how: FailOptions & { requestTimeoutMs?: number } = {},
  ): Promise<void> {
    const { job } = delivery;
    const { error, backtrace } = describe(thrown);
    try {
      const options = { ...how, backtrace, errorType: typeOf(thrown), limits: delivery.limitReports, fence: job.fence };
      const { status } = await this.persist(
        (once) => this.worker.client.fail(job.id, error, { ...options, ...once }),
        how.requestTimeoutMs === undefined,
      );
      this.forget(delivery, { type: "failed", job, error: thrown, status });
    } catch (cause) {
      if (delivery.stopCause && isLeaseLost(cause)) return this.forget(delivery);
      this.forget(delivery, { type: "fail_refused", job, error: thrown, cause: toCorvoError(cause) });
    }
  }

  /** With a time limit in `how`, it gives up after that time. Never rejects. */
  private async release(delivery: Delivery, how: ReleaseOptions): Promise<void> {
    const { job } = delivery;
    try {
      const options = { ...how, limits: delivery.limitReports, fence: job.fence };
      await this.persist(
        (once) => this.worker.client.release(job.id, { ...options, ...once }),
        how.requestTimeoutMs === undefined,
      );
      this.forget(delivery, { type: how.cancel ? "cancelled" : "released", job });
    } catch (cause) {
      // The checkpoint cannot be serialized or encoded, or is too large.
      if (!(cause instanceof CorvoError) || isAboutContent(cause) || cause.reason === "CODEC_FAILED")
        return this.fail(delivery, cause);
      if (delivery.stopCause && isLeaseLost(cause)) return this.forget(delivery);
      this.forget(delivery, { type: "release_refused", job, cause });
    }
  }

  /** Leaves a job to the workers whose code fits its records. An older server gets a failed attempt instead. Never rejects. */
  private async handBack(delivery: Delivery, error: Misfit): Promise<void> {
    const { job, backend, limitReports } = delivery;
    if (!(await this.counted(backend.supports("hand_back")))) return this.fail(delivery, error);
    const lease = { jobId: job.id, fence: BigInt(job.fence), limits: encodeReports(limitReports) };
    const request = { ...lease, unknownHistory: true, reason: describe(error).error, requestId: newRequestId() };
    try {
      await this.counted(backend.request((options) => this.worker.client.rpc.worker.release(request, options)));
      this.forget(delivery, { type: "released", job, error });
    } catch (cause) {
      this.forget(delivery, { type: "release_refused", job, cause: toCorvoError(cause) });
    }
  }

  /** Retries a call until the server responds or the worker has stopped. All tries share one request ID. */
  private async persist<T>(
    call: (once: { requestId: string; signal: AbortSignal }) => Promise<T>,
    keepsTrying = true,
  ): Promise<T> {
    const once = { requestId: newRequestId(), signal: this.over.signal };
    const retry = async () => {
      for (;;) {
        try {
          return await call(once);
        } catch (thrown) {
          const mayHelp = thrown instanceof CorvoError && (thrown.retryable || thrown.outcomeUnknown);
          if (!keepsTrying || !mayHelp || thrown.reason === "CANCELLED") throw thrown;
          await pause(jitteredMs(30, this.worker.client.backoff), this.over.signal);
        }
      }
    };
    return this.counted(retry());
  }

  /** Counts a report towards `reportsMax` while it waits for the server. */
  private async counted<T>(report: Promise<T>): Promise<T> {
    this.reports++;
    try {
      return await report;
    } finally {
      if (this.reports-- === reportsMax) this.loop.wake();
    }
  }

  private readonly listener: DeliveryListener = {
    lost: (delivery) => {
      this.worker.keeper.drop(delivery);
      if (!delivery.hasSlot) {
        this.waiting = this.waiting.filter((one) => one !== delivery);
        this.forget(delivery);
        this.loop.wake();
      } else if (!delivery.stopCause) this.startGrace(delivery);
      this.worker.emit({ type: "lease_lost", job: delivery.job, error: delivery.lostBy! });
    },
    askedToStop: (delivery) => {
      if (delivery.hasSlot) this.startGrace(delivery);
      else this.releaseWaiting((one) => one === delivery);
      this.worker.emit({ type: "asked_to_stop", job: delivery.job, error: delivery.stoppedBy! });
    },
    stuck: (delivery) => this.onStuck(delivery),
  };

  /** Removes a job that needs no further report to the server. */
  forget(delivery: Delivery, event?: WorkerEvent): void {
    this.worker.keeper.drop(delivery);
    if (this.held.get(delivery.job.id) === delivery) this.held.delete(delivery.job.id);
    if (event) this.worker.emit(event);
    if (this.held.size === 0) this.onEmpty?.();
  }

  /**
   * Lets running jobs finish within `shutdownTimeoutMs`. Then their signals fire, and after `shutdownGraceMs` the rest is
   * released: another worker takes over at once, and the attempt does not count. Results that are ready by then are still sent.
   */
  async finish(): Promise<void> {
    clearTimeout(this.overdueTimer);
    await this.whenEmpty(this.worker.options.shutdownTimeoutMs);
    const by = new CorvoError("The worker is shutting down.", { code: "aborted", reason: "SHUTDOWN" });
    for (const delivery of this.held.values()) if (delivery.state === "running") delivery.interrupt(by);
    await this.whenEmpty(this.worker.options.shutdownGraceMs);
    const unfinished = this.held.values().filter(({ state }) => state !== "finished");
    await Promise.all([...unfinished.map((delivery) => this.giveUp(delivery)), this.whenEmpty(lastResultsMs)]);
    // These are not released, because a result that the server has not confirmed may have reached it.
    for (const { job, timer } of this.held.values()) {
      clearTimeout(timer);
      this.worker.emit({ type: "given_up", job });
    }
    this.over.abort();
  }

  private async giveUp(delivery: Delivery): Promise<void> {
    clearTimeout(delivery.timer);
    if (delivery.state === "lost" || delivery.execution?.isLeaving) return this.forget(delivery);
    this.worker.emit({ type: "given_up", job: delivery.job });
    delivery.end(
      new CorvoError("The worker shut down before the handler finished.", { code: "aborted", reason: "SHUTDOWN" }),
    );
    if (this.worker.options.detachedWorkMs > 0) this.forget(delivery);
    else await this.reportShutdown(delivery, { requestTimeoutMs: lastReleaseMs });
  }

  private async whenEmpty(withinMs: number): Promise<void> {
    if (this.held.size === 0) return;
    const emptied = new AbortController();
    this.onEmpty = () => emptied.abort();
    await pause(withinMs, emptied.signal);
  }
}
