// The worker as applications see it: its handlers, its life cycle and its events. `work-loop.ts` fetches and acknowledges.

import type { CorvoClient } from "../client/client.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import { checkedMs } from "../core/retry.js";
import { checkedLimit, checkedQueue } from "../gen/conversions.js";
import { describe } from "../jobs/failure.js";
import type { WorkerFacts, WorkerOrder } from "../jobs/heartbeat-result.js";
import type { AnyJob, JobDefinition } from "../jobs/job.js";
import { jobDefaultsOf } from "../jobs/requests.js";
import { sdkName, sdkVersion } from "../transport/transport-options.js";
import { checkedPattern, Handlers, type QueuePattern } from "./handlers.js";
import { WorkerCounters } from "./health.js";
import type { Handler, OnError } from "./job-context.js";
import { LeaseKeeper } from "./lease-keeper.js";
import type { Middleware } from "./middleware.js";
import { ScheduleSet } from "./schedule-set.js";
import { stopOnSignal } from "./signals.js";
import { WorkLoop } from "./work-loop.js";
import {
  defaultWorkerId,
  type ResolvedWorkerOptions,
  resolveWorkerOptions,
  type WorkerEvent,
  type WorkerOptions,
  warnings,
} from "./worker-options.js";

/** The options of `worker.handle`, which apply to one queue. */
export interface HandlerOptions {
  /** Turns errors that this handler throws into outcomes. If it chooses none, the worker's `onError` is asked. */
  onError?: OnError;
  /**
   * The time limit for one attempt, in ms. After it, `job.signal` is aborted with the reason `TIMEOUT`. The worker keeps
   * the lease and reports whatever the handler then does. If the handler is still running after the worker's
   * `stuckGraceMs`, the attempt fails. Default: no limit.
   */
  handlerTimeoutMs?: number;
  /**
   * This queue's share of the worker's jobs, a whole number from 1 to 1,000. While both have jobs waiting, a queue with
   * weight 3 gets three times as many jobs as a queue with weight 1. You cannot combine it with the worker's
   * `order: "strict"`. Default: 1.
   */
  weight?: number;
  /**
   * With false, the handler's first argument is undefined, and it reads `job.payloadJson` instead. Use it to pass on
   * payloads with numbers that JavaScript would round. You cannot combine it with a schema. Default: true.
   */
  parsePayload?: boolean;
}

const handlerOptionNames: OptionNames<HandlerOptions> = {
  onError: true,
  handlerTimeoutMs: true,
  weight: true,
  parsePayload: true,
};

/** The time limit of the last heartbeat. A worker that stops must not wait for a server that does not respond. */
const leaveMs = 1_000;

/**
 * Fetches jobs and runs your handlers for them. Add handlers with `handle`, and then call `run`.
 *
 * A job can run more than once, for example after a crash, so make your handlers idempotent.
 */
export class Worker {
  /** @internal */
  readonly handlings = new Handlers();
  /** @internal */
  readonly middleware: Middleware[] = [];
  /** @internal Creates the default `onEvent` for another logger. */
  static readonly warnings = warnings;
  /** @internal Returns an ID that no other worker has. */
  static readonly newId = defaultWorkerId;
  private ran = false;
  /** Resolves when `run` has ended, or at once if it has not begun. */
  private ended = Promise.resolve();
  /** The latest command from an operator. */
  private order: WorkerOrder = "";
  private readonly counters = new WorkerCounters();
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
    const { leaseSeconds, health, concurrency, heartbeatThread } = this.options;
    this.counters.set("slots", concurrency);
    const emit = (event: WorkerEvent): void => this.emit(event);
    const facts = (): WorkerFacts | undefined => this.facts();
    this.keeper = new LeaseKeeper(
      client,
      this.counters,
      { leaseMs: leaseSeconds * 1000, health, facts, usesThread: heartbeatThread },
      {
        ordered: (order) => this.obey(order),
        blocked: (jobs, forMs) => emit({ type: "blocked", jobs, forMs }),
        failed: (error) => emit({ type: "connection_lost", during: "heartbeat", error, retryInMs: 0 }),
      },
    );
    const { handlings, middleware, keeper, counters } = this;
    this.loop = new WorkLoop({ client, options: this.options, handlings, middleware, keeper, counters, emit });
  }

  /**
   * Sets the handler for a job definition or a queue's name. The handler's return value becomes the job's result, and a
   * thrown error fails the attempt. It can also call an outcome, such as `outcome.snooze`.
   *
   * The definition's attempts, backoff and time limit apply to every job whose producer has not chosen its own.
   *
   * With `{ pattern: "thumbnails.*" }`, the handler gets the jobs of every matching queue that has no handler of its own
   * in this worker. If several patterns match, the longest applies.
   *
   * You can add handlers while the worker runs. Throws if the queue already has a handler, or if the worker already has
   * 10,000 handlers.
   */
  handle<Payload, Result, Received = Payload>(
    job: JobDefinition<Payload, Result, Received> | string | QueuePattern,
    handler: Handler<NoInfer<Received>, NoInfer<Result>>,
    options: HandlerOptions = {},
  ): this {
    checkOptions("a handler", options, handlerOptionNames);
    const { onError, handlerTimeoutMs, parsePayload = true } = options;
    const timeoutMs = handlerTimeoutMs === undefined ? undefined : checkedMs("handlerTimeoutMs", handlerTimeoutMs);
    const weight = options.weight === undefined ? undefined : checkedLimit("weight", options.weight, 1_000);
    if (weight !== undefined && this.options.order === "strict")
      throw new RangeError(`A handler cannot have a weight if the worker's order is "strict". Remove one of them.`);
    const queue = typeof job === "string" ? checkedQueue(job) : "pattern" in job ? checkedPattern(job) : job.queue;
    if (typeof handler !== "function") throw new TypeError(`The handler of queue "${queue}" must be a function.`);
    if (this.handlings.all.has(queue))
      throw new Error(`Queue "${queue}" already has a handler. A worker can have only one handler for each queue.`);
    if (this.handlings.all.size >= 10_000)
      throw new Error("A worker can have at most 10,000 handlers. Use a pattern for related queues.");
    const definition =
      typeof job === "string" || "pattern" in job ? undefined : (job as JobDefinition<never, unknown, unknown>);
    const jobDefaults = definition && jobDefaultsOf(definition);
    if (definition?.schema && !parsePayload)
      throw new RangeError("A job with a schema needs its payload parsed. Remove the schema or parsePayload.");
    this.schedules.add(job as AnyJob);
    this.handlings.add(queue, {
      handler: handler as Handler<unknown, unknown>,
      schema: definition?.schema,
      jobDefaults,
      withFlow: definition?.flowOf && definition,
      parsePayload,
      onError: async (error, context) => {
        await onError?.(error, context);
        await this.options.onError?.(error, context);
      },
      timeoutMs,
      weight,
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
   * Runs at most this many jobs at once from now on, for example while a service that your handlers need is down. Running
   * jobs continue. Use 0 to start none, and `Infinity` to return to the option `concurrency`, which is never exceeded.
   */
  limitConcurrency(jobs: number): void {
    if (!(jobs >= 0)) throw new RangeError(`Invalid concurrency limit ${jobs}: use 0 or more.`);
    this.loop.deliveries.concurrency = Math.min(Math.floor(jobs), this.options.concurrency);
    this.loop.wake();
  }

  /**
   * Processes jobs until you call `stop` or the process gets SIGTERM or SIGINT, and resolves after a graceful shutdown.
   * You can call it only once. Each attempt starts with the `AsyncLocalStorage` context of this call.
   *
   * The worker reconnects automatically after a server outage. The promise rejects if the server rejects the worker
   * permanently, for example because of an invalid API key.
   */
  async run(): Promise<void> {
    if (this.ran) throw new Error("A worker can run only once. Create a new Worker to run again.");
    if (this.handlings.all.size === 0)
      throw new Error("The worker has no handlers. Call worker.handle(job, handler) before run().");
    this.ran = true;
    let end = (): void => {};
    this.ended = new Promise((resolve) => (end = resolve));
    this.loop.deliveries.keepContext();
    const endSignals = this.options.shutdownSignals ? stopOnSignal(this.stop) : undefined;
    const declaring = this.declareSchedules();
    declaring.catch(this.stop);
    try {
      await this.keeper.start();
      await this.work();
      this.schedules.stop();
      await declaring;
    } finally {
      this.schedules.stop();
      endSignals?.();
      end();
    }
  }

  /** @internal Declares the schedule set until `stop`. NestJS needs that even from a worker without handlers. */
  declareSchedules(): Promise<void> {
    return this.schedules.run(this.client, (error, retryInMs) =>
      this.emit({ type: "connection_lost", during: "schedules", error, retryInMs }),
    );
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
   * Stops fetching, and releases the jobs that have not started. The promise resolves when the running jobs are finished
   * and the worker has stopped. It never rejects. You can pass this function on as it is:
   * `signal.addEventListener("abort", worker.stop)`.
   *
   * A handler cannot wait for its own end, so there the promise resolves at once.
   */
  readonly stop = (): Promise<void> => {
    this.schedules.stop();
    this.loop.stop();
    return this.loop.deliveries.isCalledByHandler ? Promise.resolve() : this.ended;
  };

  /** Follows an operator's command. After `quiet`, nothing is fetched until the operator resumes the worker. */
  private obey(order: WorkerOrder): void {
    if (order === this.order || this.loop.isStopping) return;
    this.order = order;
    this.emit({ type: "ordered", order });
    if (order === "stop") void this.stop();
    this.loop.isQuiet = order !== "";
    this.loop.wake();
  }

  /** Tells the server that this worker is exiting. A failure is ignored. */
  private async leave(): Promise<void> {
    const facts = this.counters.get("answeredAtMs") > 0 ? this.facts() : undefined;
    if (facts)
      await this.client
        .beat(new Map(), { worker: { ...facts, leaving: true }, requestTimeoutMs: leaveMs })
        .catch(() => {});
  }

  /**
   * Returns the details that the server lists for this worker. A very long list of queues is left out, so that it
   * cannot make a heartbeat fail.
   */
  private facts(): WorkerFacts | undefined {
    const { workerId, hostname, version, concurrency } = this.options;
    if (workerId === "") return undefined;
    const queues = [...this.handlings.listed];
    // The server prefixes each queue name with its namespace.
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
    this.counters.count(event.type);
    try {
      this.options.onEvent(event);
    } catch (thrown) {
      // An error in the callback must not stop the worker, so it becomes a warning.
      process.emitWarning(`The worker's onEvent callback threw an error: ${describe(thrown).error}`, "CorvoWarning");
    }
  }
}
