// Not the global ones, which a test may have replaced by fake timers: the worker would stand still.
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import type { Handler, Handling, OnError } from "./attempt.js";
import { ChangeSignal } from "./change-signal.js";
import type { CorvoClient } from "./client.js";
import { Deliveries } from "./deliveries.js";
import { CorvoError, cancelled, toCorvoError } from "./errors.js";
import { describe } from "./failure.js";
import { type Frame, FrameStream } from "./frames.js";
import { Vitals } from "./health.js";
import { type JobDefinition, queueOf } from "./job.js";
import { LeaseKeeper } from "./lease-keeper.js";
import type { Middleware } from "./middleware.js";
import { newRequestId } from "./requests.js";
import { checkedMs, jitteredMs, pause } from "./retry.js";
import { stopOnSignal } from "./signals.js";
import { sdkName, sdkVersion } from "./transport-options.js";
import { FetchedJob, type WorkerFacts, type WorkerOrder } from "./views.js";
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
   * handler returns. Default: none.
   */
  handlerTimeoutMs?: number;
}

/** How long `stop` lets a fetch that is on its way come back, in ms: what the server has granted by then is done, not left to its lease. */
const lastAnswerMs = 250;
/** For the last heartbeat: a worker that stops must not wait for a server that does not answer. */
const leaveMs = 1_000;
/**
 * No heartbeat renews the leases of an answer that was lost, so at least this many tries of a fetch fit into a lease: after a leader change,
 * several may fail before one reaches the leader. With the default lease, that is the largest back-off.
 */
const triesPerLease = 12;

/**
 * Does jobs: fetches over one lifecycle stream, acknowledges over another, so that an acknowledgement never waits behind a fetch that waits
 * for jobs. Delivery is at least once; the fence tells a late attempt from the running one.
 */
export class Worker {
  /** @internal By queue. */
  readonly handlings = new Map<string, Handling>();
  /** @internal */
  readonly middleware: Middleware[] = [];
  private ran = false;
  private turn = 0;
  /** What the server wants of this worker. */
  private order: WorkerOrder = "";
  /** The server has answered a heartbeat: it knows of this worker. */
  private heard = false;
  private readonly stopping = new AbortController();
  private lastAnswer: NodeJS.Timeout | undefined;
  /** Rings when room came free or something ended. */
  private readonly bell = new ChangeSignal();
  private readonly vitals = new Vitals();
  private readonly fetching: FrameStream;
  private readonly keeper: LeaseKeeper;
  private readonly deliveries: Deliveries;
  private readonly o: ResolvedWorkerOptions;

  constructor(
    private readonly client: CorvoClient,
    options: WorkerOptions = {},
  ) {
    this.o = resolveWorkerOptions(options);
    const { leaseSeconds, health, concurrency } = this.o;
    this.vitals.set("slots", concurrency);
    const tell = (event: WorkerEvent): void => this.tell(event);
    this.fetching = new FrameStream(client.rpc.worker);
    const facts = (): WorkerFacts | undefined => this.facts();
    this.keeper = new LeaseKeeper(
      client,
      this.vitals,
      { leaseMs: leaseSeconds * 1000, health, facts },
      {
        ordered: (order) => this.obey(order),
        blocked: (jobs, forMs) => tell({ type: "blocked", jobs, forMs }),
        failed: (error) => tell({ type: "connection_lost", during: "heartbeat", error, retryInMs: 0 }),
      },
    );
    const { o, handlings, middleware, keeper, vitals, bell } = this;
    this.deliveries = new Deliveries({ client, o, handlings, middleware, keeper, vitals, bell, tell });
  }

  /**
   * Says how jobs of a kind are done. What a handler returns is the job's result, what it throws fails the attempt. Made by `outcome` or `agent`, it
   * says how the job goes on instead.
   */
  handle<Payload, Result, Received = Payload>(
    job: JobDefinition<Payload, Result, Received> | string,
    handler: Handler<NoInfer<Received>, NoInfer<Result>>,
    { onError, handlerTimeoutMs }: HandlerOptions = {},
  ): this {
    const queue = queueOf(job);
    if (this.handlings.has(queue)) throw new Error(`queue "${queue}" has a handler already`);
    if (this.handlings.size >= 100) throw new Error("a worker serves at most 100 queues");
    this.handlings.set(queue, {
      handler: handler as Handler<unknown, unknown>,
      schema: typeof job === "string" ? undefined : job.schema,
      onError: async (error, context) => (await onError?.(error, context)) ?? this.o.onError?.(error, context),
      timeoutMs: handlerTimeoutMs === undefined ? undefined : checkedMs("handlerTimeoutMs", handlerTimeoutMs),
    });
    return this;
  }

  /** Adds a middleware, which runs around every handler. The first one that was added is the outermost. */
  use(middleware: Middleware): this {
    this.middleware.push(middleware);
    return this;
  }

  /**
   * Works until `stop`, SIGTERM or SIGINT; resolves when everything in hand is finished or given up. Rides over any outage of the server;
   * rejects when the server refuses this worker for good, for example for its credentials. Can be called once. Each attempt starts with what the
   * `AsyncLocalStorage`s hold at this call.
   */
  async run(): Promise<void> {
    if (this.ran) throw new Error("a worker runs once: make another");
    if (this.handlings.size === 0) throw new Error("a worker needs at least one handler: worker.handle(job, …)");
    this.ran = true;
    this.deliveries.keepContext();
    const endSignals = this.o.signals ? stopOnSignal(this.stop) : undefined;
    try {
      await this.keeper.start();
      await this.work();
    } finally {
      endSignals?.();
    }
  }

  private async work(): Promise<void> {
    const over = new AbortController();
    const beats = this.keeper.run(over.signal);
    const acks = this.deliveries.acknowledge();
    try {
      await this.fetchLoop();
    } finally {
      this.stop();
      clearTimeout(this.lastAnswer);
      this.fetching.end();
      await this.deliveries.finish();
      over.abort();
      this.deliveries.end();
      await Promise.all([beats, acks]);
      await this.leave();
    }
  }

  /**
   * Stops fetching; `run` resolves when what is in hand is done. Jobs that the server has just granted are still taken and done. Can be
   * handed on as it is: `signal.addEventListener("abort", worker.stop)`.
   */
  readonly stop = (): void => {
    if (this.stopping.signal.aborted) return;
    this.stopping.abort();
    if (this.ran) this.lastAnswer = setTimeout(() => this.fetching.end(), lastAnswerMs);
    this.bell.notify();
  };

  /** Quiet: nothing more is fetched until the server takes it back. */
  private obey(order: WorkerOrder): void {
    this.heard = true;
    if (order === this.order || this.stopping.signal.aborted) return;
    this.order = order;
    this.tell({ type: "ordered", order });
    if (order === "stop") this.stop();
    this.bell.notify();
  }

  /** The last word, in vain where the server is away. */
  private async leave(): Promise<void> {
    const facts = this.heard ? this.facts() : undefined;
    if (facts)
      await this.client.beat(new Map(), { worker: { ...facts, leaving: true }, timeoutMs: leaveMs }).catch(() => {});
  }

  private async fetchLoop(): Promise<void> {
    const { signal } = this.stopping;
    // A frame whose answer was lost is sent again as it was: what it was granted comes again, and is not left to its lease.
    let unanswered: Frame | undefined;
    let sentMs = 0;
    const beatMs = (this.o.leaseSeconds * 1000) / 3;
    for (let failures = 0; !signal.aborted; ) {
      if (this.client.closed) throw cancelled(new Error("the client was closed before its worker was stopped"));
      const room = this.order === "" ? this.deliveries.room() : 0;
      if (room <= 0) {
        await this.bell.wait(signal);
        continue;
      }
      try {
        const repeated = unanswered !== undefined;
        if (!repeated) sentMs = performance.now();
        unanswered ??= this.frame(room);
        const answer = await this.fetching.exchange(unanswered);
        this.vitals.set("answeredAtMs", Date.now());
        if (answer.error !== "" && answer.jobs.length === 0)
          throw new CorvoError(answer.error, { code: "resource_exhausted", reason: "OVERLOADED" });
        let jobs = answer.jobs.map((job) => new FetchedJob(job));
        if (repeated && performance.now() - sentMs > beatMs) jobs = await this.keeper.confirmed(jobs, signal);
        unanswered = undefined;
        this.deliveries.take(jobs);
        this.deliveries.startReady();
        // Handlers that end at once make room together: a fetch of one job costs the server as much as one of a hundred.
        await new Promise((resolve) => setImmediate(resolve));
        failures = 0;
      } catch (thrown) {
        if (signal.aborted) return;
        const error = toCorvoError(thrown);
        if (finalCodes.has(error.code) && !error.outcomeUnknown) throw error;
        const retryInMs = Math.max(
          error.retryAfterMs ?? 0,
          Math.min((this.o.leaseSeconds * 1000) / triesPerLease, jitteredMs(failures++, this.client.backoff)),
        );
        this.tell({ type: "connection_lost", during: "fetch", error, retryInMs });
        await pause(retryInMs, signal);
      }
    }
  }

  private frame(fetchCount: number): Frame {
    const { workerId, hostname, leaseSeconds, waitMs } = this.o;
    return {
      queues: this.queues(),
      workerId,
      hostname,
      leaseDuration: Math.ceil(leaseSeconds),
      fetchCount,
      waitMs: Math.ceil(waitMs),
      retryId: newRequestId(),
    };
  }

  /** What the server lists about this worker. Queues that are too long to be said are left out: a heartbeat must never be refused for them. */
  private facts(): WorkerFacts | undefined {
    const { workerId, hostname, version, concurrency } = this.o;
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

  /** The queues in the order in which they are asked. */
  private queues(): string[] {
    const names = [...this.handlings.keys()];
    if (this.o.order === "strict" || names.length === 1) return names;
    const first = this.turn++ % names.length;
    return [...names.slice(first), ...names.slice(0, first)];
  }

  private tell(event: WorkerEvent): void {
    this.vitals.count(event.type);
    try {
      this.o.onEvent(event);
    } catch (thrown) {
      // A listener's mistake must not stop the work; it is reported nowhere else.
      process.emitWarning(`onEvent threw: ${describe(thrown).error}`, "CorvoWarning");
    }
  }
}

/** With these the server will not change its mind. */
const finalCodes = new Set(["invalid_argument", "unauthenticated", "permission_denied", "unimplemented"]);
