// The worker as applications see it: its handlers, its life cycle and its events. `work-loop.ts` fetches and acknowledges.

import type { Handler, Handling, OnError } from "./attempt.js";
import type { CorvoClient } from "./client.js";
import { describe } from "./failure.js";
import { Vitals } from "./health.js";
import { type AnyJob, type JobDefinition, queueOf } from "./job.js";
import { LeaseKeeper } from "./lease-keeper.js";
import type { Middleware } from "./middleware.js";
import { checkOptions, type OptionNames } from "./option-names.js";
import { checkedMs } from "./retry.js";
import { ScheduleSet } from "./schedule-set.js";
import { stopOnSignal } from "./signals.js";
import { sdkName, sdkVersion } from "./transport-options.js";
import type { WorkerFacts, WorkerOrder } from "./views.js";
import { WorkLoop } from "./work-loop.js";
import {
  type ResolvedWorkerOptions,
  resolveWorkerOptions,
  type WorkerEvent,
  type WorkerOptions,
} from "./worker-options.js";

export type { Handler, OnError } from "./attempt.js";
export type { JobContext } from "./delivery.js";
export type { Middleware } from "./middleware.js";
export type { WorkerEvent, WorkerOptions } from "./worker-options.js";

/** Of the jobs of one queue. */
export interface HandlerOptions {
  /** Asked before the worker's, which decides if this one returns nothing. */
  onError?: OnError;
  /**
   * Longest time of an attempt in ms. After it the context's signal fires with reason `TIMEOUT` and the attempt fails. The slot is free when the
   * handler returns, or after the worker's `stuckGraceMs`. Default: none.
   */
  handlerTimeoutMs?: number;
}

const handlerOptionNames: OptionNames<HandlerOptions> = { onError: true, handlerTimeoutMs: true };

/** The time limit of the last heartbeat. A worker that stops must not wait for a server that does not respond. */
const leaveMs = 1_000;

/** Runs handlers for the jobs of some queues. Delivery is at least once, and the fence tells a late attempt from the current one. */
export class Worker {
  /** @internal By queue. */
  readonly handlings = new Map<string, Handling>();
  /** @internal */
  readonly middleware: Middleware[] = [];
  private ran = false;
  /** What the server wants of this worker. */
  private order: WorkerOrder = "";
  /** The server has answered a heartbeat: it knows of this worker. */
  private heard = false;
  private readonly vitals = new Vitals();
  private readonly keeper: LeaseKeeper;
  private readonly schedules: ScheduleSet;
  private readonly loop: WorkLoop;
  private readonly options: ResolvedWorkerOptions;

  constructor(
    private readonly client: CorvoClient,
    options: WorkerOptions = {},
  ) {
    this.options = resolveWorkerOptions(options);
    this.schedules = new ScheduleSet(options.scheduleSet);
    const { leaseSeconds, health, concurrency } = this.options;
    this.vitals.set("slots", concurrency);
    const emit = (event: WorkerEvent): void => this.emit(event);
    const facts = (): WorkerFacts | undefined => this.facts();
    this.keeper = new LeaseKeeper(
      client,
      this.vitals,
      { leaseMs: leaseSeconds * 1000, health, facts },
      {
        ordered: (order) => this.obey(order),
        blocked: (jobs, forMs) => emit({ type: "blocked", jobs, forMs }),
        failed: (error) => emit({ type: "connection_lost", during: "heartbeat", error, retryInMs: 0 }),
      },
    );
    const { handlings, middleware, keeper, vitals } = this;
    this.loop = new WorkLoop({ client, options: this.options, handlings, middleware, keeper, vitals, emit });
  }

  /**
   * Says how jobs of a kind are done. What a handler returns is the job's result, what it throws fails the attempt. Made by `outcome` or `agent`, it
   * says how the job goes on instead. You can also add a handler while the worker runs.
   */
  handle<Payload, Result, Received = Payload>(
    job: JobDefinition<Payload, Result, Received> | string,
    handler: Handler<NoInfer<Received>, NoInfer<Result>>,
    options: HandlerOptions = {},
  ): this {
    checkOptions("a handler", options, handlerOptionNames);
    const { onError, handlerTimeoutMs } = options;
    const timeoutMs = handlerTimeoutMs === undefined ? undefined : checkedMs("handlerTimeoutMs", handlerTimeoutMs);
    const queue = queueOf(job);
    if (this.handlings.has(queue)) throw new Error(`queue "${queue}" has a handler already`);
    if (this.handlings.size >= 100) throw new Error("a worker serves at most 100 queues");
    this.schedules.add(job as AnyJob);
    this.handlings.set(queue, {
      handler: handler as Handler<unknown, unknown>,
      schema: typeof job === "string" ? undefined : job.schema,
      onError: async (error, context) => (await onError?.(error, context)) ?? this.options.onError?.(error, context),
      timeoutMs,
    });
    if (this.ran) {
      this.loop.refetch();
      this.keeper.refreshFacts();
    }
    return this;
  }

  /** Adds a middleware, which runs around every handler. The first one that was added is the outermost. */
  use(middleware: Middleware): this {
    this.middleware.push(middleware);
    return this;
  }

  /**
   * Works until `stop`, SIGTERM or SIGINT; resolves when the running jobs are finished or given up. Outlasts any outage of the server;
   * rejects when the server refuses this worker for good, for example for its credentials. Can be called once. Each attempt starts with what the
   * `AsyncLocalStorage`s hold at this call.
   */
  async run(): Promise<void> {
    if (this.ran) throw new Error("a worker runs once: make another");
    if (this.handlings.size === 0) throw new Error("a worker needs at least one handler: worker.handle(job, …)");
    this.ran = true;
    this.loop.deliveries.keepContext();
    const endSignals = this.options.signals ? stopOnSignal(this.stop) : undefined;
    const declaring = this.schedules.run(this.client, (error, retryInMs) =>
      this.emit({ type: "connection_lost", during: "schedules", error, retryInMs }),
    );
    declaring.catch(this.stop);
    try {
      await this.keeper.start();
      await this.work();
      this.schedules.stop();
      await declaring;
    } finally {
      this.schedules.stop();
      endSignals?.();
    }
  }

  private async work(): Promise<void> {
    const over = new AbortController();
    const beats = this.keeper.run(over.signal);
    await this.loop.run();
    over.abort();
    await beats;
    await this.leave();
    if (this.loop.failure) throw this.loop.failure;
  }

  /**
   * Stops fetching, and releases the jobs that have not started. `run` resolves when the running jobs are finished. You can
   * pass this function on as it is: `signal.addEventListener("abort", worker.stop)`.
   */
  readonly stop = (): void => {
    this.schedules.stop();
    this.loop.stop();
  };

  /** Quiet: nothing more is fetched until the server takes it back. */
  private obey(order: WorkerOrder): void {
    this.heard = true;
    if (order === this.order || this.loop.isStopping) return;
    this.order = order;
    this.emit({ type: "ordered", order });
    if (order === "stop") this.stop();
    this.loop.isQuiet = order !== "";
    this.loop.wake();
  }

  /** The last word, in vain where the server is away. */
  private async leave(): Promise<void> {
    const facts = this.heard ? this.facts() : undefined;
    if (facts)
      await this.client.beat(new Map(), { worker: { ...facts, leaving: true }, timeoutMs: leaveMs }).catch(() => {});
  }

  /** What the server lists about this worker. Queues that are too long to be said are left out: a heartbeat must never be refused for them. */
  private facts(): WorkerFacts | undefined {
    const { workerId, hostname, version, concurrency } = this.options;
    if (workerId === "") return undefined;
    const queues = [...this.handlings.keys()];
    // The server puts the namespace before each.
    const bytes = queues.reduce((sum, queue) => sum + Buffer.byteLength(queue) + 66, 0);
    return {
      workerId,
      hostname,
      sdk: sdkName,
      sdkVersion,
      version,
      slots: concurrency,
      queues: bytes <= 4096 ? queues : [],
      capabilities: ["quiet", "stop"],
    };
  }

  private emit(event: WorkerEvent): void {
    this.vitals.count(event.type);
    try {
      this.options.onEvent(event);
    } catch (thrown) {
      // A listener's mistake must not stop the work; it is reported nowhere else.
      process.emitWarning(`onEvent threw: ${describe(thrown).error}`, "CorvoWarning");
    }
  }
}
