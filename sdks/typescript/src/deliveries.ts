import { AsyncResource } from "node:async_hooks";
import { AckSender } from "./acks.js";
import { attempt, type Handling, verdictOnError } from "./attempt.js";
import type { ChangeSignal } from "./change-signal.js";
import type { CorvoClient } from "./client.js";
import { Delivery } from "./delivery.js";
import { CorvoError, isAboutContent, toCorvoError } from "./errors.js";
import { describe } from "./failure.js";
import type { Vitals } from "./health.js";
import type { LeaseKeeper } from "./lease-keeper.js";
import type { Middleware } from "./middleware.js";
import type { Verdict } from "./outcome.js";
import { newRequestId } from "./requests.js";
import { jitteredMs, pause } from "./retry.js";
import type { FetchedJob } from "./views.js";
import type { ResolvedWorkerOptions, WorkerEvent } from "./worker-options.js";

/** For telling the server of what is given up. */
const lastWordsMs = 5_000;
/** After their signals fired at a shutdown, handlers have this time for a last checkpoint. */
const lastCheckpointMs = 2_000;
/** Results that may wait for their acknowledgement: then nothing more is fetched. */
const unackedMax = 2_000;
const unackedTextMax = 64 * 1024 * 1024;

const copyOfContext = (): AsyncResource => new AsyncResource("corvo.attempt");

/** The parts of a worker that share its work. */
export interface WorkerParts {
  readonly client: CorvoClient;
  readonly o: ResolvedWorkerOptions;
  readonly handlings: ReadonlyMap<string, Handling>;
  readonly middleware: readonly Middleware[];
  readonly keeper: LeaseKeeper;
  readonly vitals: Vitals;
  /** Rings when room came free or something ended. */
  readonly bell: ChangeSignal;
  readonly tell: (event: WorkerEvent) => void;
}

/** What a worker has in hand: jobs that wait for a free slot, run, or have ended and are being told to the server. */
export class Deliveries {
  /** Everything that the server leased and has not heard the end of. Invariant: `ready` and what is `running` are among it. */
  readonly held = new Map<string, Delivery>();
  private ready: Delivery[] = [];
  private running = 0;
  /** The time to finish is over: nothing more starts. */
  private closing = false;
  /** Fires when the worker ends: what still tries to reach the server gives up. */
  private readonly over = new AbortController();
  private readonly acks: AckSender;
  private context = new AsyncResource("corvo.worker");

  constructor(private readonly w: WorkerParts) {
    this.acks = new AckSender(w.client, w.o.workerId, {
      acked: (delivery) => {
        this.release(delivery);
        this.w.tell({ type: "acked", job: delivery.job });
      },
      refused: (delivery, outcome) => {
        this.release(delivery);
        this.w.tell({ type: "ack_refused", job: delivery.job, outcome });
      },
      invalid: (delivery, error) => void this.fail(delivery, error, {}),
      trouble: (error, retryInMs) => this.w.tell({ type: "connection_lost", during: "ack", error, retryInMs }),
    });
  }

  /** Attempts start with the asynchronous context of this call. That switches on no hooks, which would slow down every promise. */
  keepContext(): void {
    this.context = new AsyncResource("corvo.worker");
  }

  /** Sends acknowledgements until `end`. */
  readonly acknowledge = (): Promise<void> => this.acks.run();

  /** Jobs that may be fetched now. */
  room(): number {
    const house = this.w.o.concurrency + this.w.o.prefetch;
    const inHand = this.ready.length + this.running;
    const unacked = this.held.size - inHand;
    if (unacked >= Math.max(house, unackedMax) || this.acks.textLength > unackedTextMax) return 0;
    return Math.min(house - inHand, 10_000);
  }

  take(jobs: readonly FetchedJob[]): void {
    const taken = jobs.map((job) => new Delivery(job, this.w.client, (lost) => this.lost(lost)));
    for (const delivery of taken) {
      this.held.get(delivery.job.id)?.lose(); // no heartbeat will ask for the earlier attempt any more
      this.held.set(delivery.job.id, delivery);
    }
    this.w.keeper.hold(taken);
    this.ready.push(...taken);
  }

  startReady(): void {
    while (this.running < this.w.o.concurrency && !this.closing) {
      const delivery = this.ready.shift();
      if (!delivery) return;
      this.w.vitals.set("running", ++this.running);
      delivery.state = "running";
      // The caller may be the end of another job. Each attempt has a copy of the context, because `enterWith` changes it.
      void this.context.runInAsyncScope(copyOfContext).runInAsyncScope(this.work, this, delivery);
    }
  }

  /** One attempt. Never rejects. */
  private async work(delivery: Delivery): Promise<void> {
    this.w.tell({ type: "started", job: delivery.job });
    const handling = this.w.handlings.get(delivery.job.queue);
    const timeoutMs = handling?.timeoutMs;
    const timer =
      timeoutMs === undefined
        ? undefined
        : setTimeout(() => void this.expire(delivery, handling, timeoutMs), timeoutMs);
    const verdict = await attempt(delivery, handling, this.w.middleware);
    clearTimeout(timer);
    this.w.vitals.set("running", --this.running);
    if (delivery.state === "lost") this.release(delivery);
    else if (delivery.state === "running") {
      delivery.state = "finished";
      if (delivery.acknowledged) {
        this.w.tell({ type: "acked", job: delivery.job });
        this.release(delivery);
      } else void this.settle(delivery, verdict);
    }
    this.startReady();
    this.w.bell.notify();
  }

  /** The attempt ends now. Its handler keeps its slot until it returns. */
  private async expire(delivery: Delivery, handling: Handling | undefined, timeoutMs: number): Promise<void> {
    if (delivery.state !== "running" || delivery.acknowledged) return;
    const message = `the handler has not ended after ${timeoutMs} ms`;
    const error = new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT" });
    delivery.end(error);
    await this.settle(delivery, await verdictOnError(error, delivery, handling));
  }

  /** Tells the server how an attempt ended. Never rejects: if it cannot be told, the lease ends by itself. */
  private async settle(delivery: Delivery, verdict: Verdict): Promise<void> {
    if (verdict.call === "ack") return this.acks.add(delivery, verdict.words);
    if (verdict.call === "release") return this.giveBack(delivery, verdict.how);
    // What a handler throws because the worker stops says nothing about the job.
    if (verdict.by === undefined && delivery.interrupted && this.closing) return this.giveBack(delivery, {});
    return this.fail(delivery, verdict.thrown, verdict.how);
  }

  private async fail(
    delivery: Delivery,
    thrown: unknown,
    how: { retryAfterMs?: number; final?: boolean },
  ): Promise<void> {
    const { job } = delivery;
    const { error, backtrace } = describe(thrown);
    try {
      const options = { ...how, backtrace, fence: job.fence };
      const { status } = await this.told((once) => this.w.client.fail(job.id, error, { ...options, ...once }));
      this.w.tell({ type: "failed", job, error: thrown, status });
    } catch (cause) {
      this.w.tell({ type: "fail_refused", job, error: thrown, cause: toCorvoError(cause) });
    }
    this.release(delivery);
  }

  private async giveBack(
    delivery: Delivery,
    how: { delayMs?: number; cancel?: boolean; reason?: string; checkpoint?: unknown },
    timeoutMs?: number,
  ): Promise<void> {
    const { job } = delivery;
    try {
      const options = { ...how, fence: job.fence, timeoutMs };
      await this.told((once) => this.w.client.release(job.id, { ...options, ...once }), timeoutMs === undefined);
      this.w.tell({ type: how.cancel ? "cancelled" : "released", job });
    } catch (cause) {
      // Its checkpoint has no JSON, or is too large.
      if (!(cause instanceof CorvoError) || isAboutContent(cause)) return this.fail(delivery, cause, {});
      this.w.tell({ type: "release_refused", job, cause });
    }
    this.release(delivery);
  }

  /** Makes a call, however long the server is away, until the worker ends. Its request ID makes it count once. */
  private async told<T>(
    call: (once: { requestId: string; signal: AbortSignal }) => Promise<T>,
    patient = true,
  ): Promise<T> {
    const once = { requestId: newRequestId(), signal: this.over.signal };
    for (;;) {
      try {
        return await call(once);
      } catch (thrown) {
        const mayHelp = thrown instanceof CorvoError && (thrown.retryable || thrown.outcomeUnknown);
        if (!patient || !mayHelp || thrown.reason === "CANCELLED") throw thrown;
        await pause(jitteredMs(30, this.w.client.backoff), this.over.signal);
      }
    }
  }

  private lost(delivery: Delivery): void {
    this.w.keeper.drop(delivery);
    const waiting = this.ready.indexOf(delivery);
    if (waiting >= 0) {
      this.ready.splice(waiting, 1);
      this.release(delivery);
    }
    this.w.tell({ type: "lease_lost", job: delivery.job });
  }

  private release(delivery: Delivery): void {
    this.w.keeper.drop(delivery);
    if (this.held.get(delivery.job.id) === delivery) this.held.delete(delivery.job.id);
    this.w.bell.notify();
  }

  /**
   * What is in hand may finish within `shutdownTimeoutMs`. Then signals fire, and 2 s later the rest is given back: another worker takes over at
   * once, and the attempt does not count, as our end is no reason for a job to come nearer to its death.
   */
  async finish(): Promise<void> {
    await this.emptied(this.w.o.shutdownTimeoutMs);
    this.closing = true;
    const by = new CorvoError("the worker stops", { code: "aborted", reason: "SHUTDOWN" });
    for (const delivery of this.held.values()) if (delivery.state === "running") delivery.interrupt(by);
    this.ready = [];
    const waiting = [...this.held.values()].filter(({ state }) => state === "ready");
    const early = waiting.map((delivery) => this.giveUp(delivery));
    await this.emptied(lastCheckpointMs);
    const late = [...this.held.values()].filter((delivery) => !waiting.includes(delivery) && delivery.state !== "lost");
    await Promise.all([...early, ...late.map((delivery) => this.giveUp(delivery))]);
  }

  private async giveUp(delivery: Delivery): Promise<void> {
    this.w.tell({ type: "given_up", job: delivery.job });
    // A result that the server has not acknowledged may have reached it.
    if (delivery.state === "finished") return;
    delivery.end(new CorvoError("the worker has stopped", { code: "aborted", reason: "SHUTDOWN" }));
    await this.giveBack(delivery, {}, lastWordsMs);
  }

  private async emptied(withinMs: number): Promise<void> {
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), withinMs);
    while (this.held.size > 0 && !deadline.signal.aborted) await this.w.bell.wait(deadline.signal);
    clearTimeout(timer);
  }

  /** Breaks off what still tries to reach the server. */
  end(): void {
    this.over.abort();
    this.acks.end();
  }
}
