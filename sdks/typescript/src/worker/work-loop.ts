// The loop in which a worker acknowledges and fetches. While jobs are available, one frame does both. When there are none,
// a long poll waits for the next job, and acknowledgements travel beside it. At most one frame with acknowledgements and
// one with a fetch are in flight.

import type { AckBatchItemInit } from "@corvo/gen/corvo/v1/worker_fast.js";
import { AckOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type CorvoError, cancelled, toCorvoError } from "../core/errors.js";
import { foreignStatus } from "../core/foreign-errors.js";
import { InFlight } from "../core/in-flight.js";
import { clearTimeout, setImmediate, setTimeout } from "../core/real-timers.js";
import { jitteredMs, pause } from "../core/retry.js";
import type { AckFields } from "../jobs/agent.js";
import { encodeReports } from "../jobs/limit-reports.js";
import { errorOf, Frame, type FrameResponse } from "../transport/frames.js";
import { Deliveries, type WorkerParts } from "./deliveries.js";
import type { Delivery } from "./delivery.js";
import { watchLeases } from "./lease-watch.js";
import { QueueSet } from "./queue-set.js";

const acksPerFrame = 2_000;
/** In UTF-16 units. Even at three bytes each, a frame stays below the 1 MiB that nginx accepts by default. */
const textPerFrame = 256 * 1024;
const fetchCountMax = 10_000;
/**
 * A long poll returns as soon as one job arrives, so that job is no sign of a backlog, and a fetch in vain delays the next
 * poll. Only after one in this many such jobs does the acknowledgement carry a fetch to find out.
 */
const singleJobsPerProbe = 8;
const stopGraceMsMax = 86_400_000;
/** How long a worker that stops waits for the server to confirm that its long poll is cancelled. */
const cancelFetchMs = 2_000;
/**
 * No heartbeat renews the leases of a response that was lost, so at least this many tries of a fetch fit into a lease: after a leader change,
 * several may fail before one reaches the leader. With the default lease, that is the largest back-off.
 */
const triesPerLease = 12;
/** The largest back-off during a shutdown. After a longer one, the worker might exit without another try. */
const stoppingBackoffMsMax = 250;
/** With these codes the server will not change its mind about a fetch. */
const finalCodes = new Set(["invalid_argument", "unauthenticated", "permission_denied", "unimplemented"]);

/** Whether the server or a proxy would reject the same frame again. Any other error must not cost a result. */
function isPermanent({ code, reason, cause, retryable, outcomeUnknown }: CorvoError): boolean {
  return (
    !retryable && !outcomeUnknown && (finalCodes.has(code) || reason === "TOO_LARGE" || foreignStatus(cause) === 400)
  );
}

interface Ack {
  readonly delivery: Delivery;
  readonly fields: AckFields;
  readonly item: AckBatchItemInit;
  readonly textLength: number;
}

const usesLimits = ({ delivery }: Ack): boolean =>
  delivery.job.flow !== undefined && delivery.job.flow.limits.length > 0;

export class WorkLoop {
  readonly deliveries: Deliveries;
  /** True while an operator wants the worker to fetch nothing. */
  isQuiet = false;
  /** The error that has stopped the worker. */
  failure: CorvoError | undefined;
  private state: "new" | "running" | "draining" | "ended" = "new";
  private readonly acks: Ack[] = [];
  private ackTextLength = 0;
  private isAcking = false;
  /** The frame with the current fetch. */
  private fetching: Frame | undefined;
  /** Whether more jobs are probably available, so that the next acknowledgement should carry a fetch. */
  private hasBacklog = true;
  /** How many long polls have filled the last free slot with a single job. */
  private singleJobs = 0;
  private fetchFailures = 0;
  private readonly queues: QueueSet;
  private isScheduled = false;
  /** Every frame in flight, with the promise of its exchange. */
  private readonly frames = new InFlight<Frame, Promise<unknown>>();
  private readonly stopped = new AbortController();
  private readonly ended = new AbortController();

  constructor(private readonly worker: WorkerParts) {
    this.queues = new QueueSet(worker.handlings, worker.options.order);
    this.deliveries = new Deliveries(worker, {
      acknowledge: (delivery, fields) => this.addAck(delivery, fields),
      wake: this.wake,
    });
  }

  get isStopping(): boolean {
    return this.stopped.signal.aborted;
  }

  /** Works until `stop`, and then until the running jobs are finished or given up. */
  async run(): Promise<void> {
    this.state = "running";
    const watching = watchLeases(this.worker, this.ended.signal);
    this.wake();
    if (!this.isStopping) await new Promise((resolve) => this.stopped.signal.addEventListener("abort", resolve));
    this.state = "draining";
    const polls = this.frames.keys().filter((frame) => !frame.request.acks);
    for (const frame of polls) frame.cancel();
    await Promise.all([this.deliveries.finish(), ...polls.map((frame) => this.frames.get(frame))]);
    this.state = "ended";
    this.ended.abort();
    for (const frame of this.frames.keys()) frame.cancel();
    await Promise.all([...this.frames.values(), watching]);
  }

  stop(failure?: CorvoError): void {
    if (this.isStopping) return;
    this.failure = failure;
    this.stopped.abort();
    this.deliveries.stopStarting();
  }

  /**
   * Starts a fetch for the queues as they are now. A long poll that is in flight is left to finish, because jobs that it was
   * just granted would otherwise be lost until their leases expire.
   */
  refetch(): void {
    this.fetching = undefined;
    this.wake();
  }

  /** Takes the next step at the end of this turn of the event loop, so that handlers which finish together share a frame. */
  readonly wake = (): void => {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.step);
  };

  private addAck(delivery: Delivery, fields: AckFields): void {
    const { job } = delivery;
    const item: AckBatchItemInit = { jobId: job.id, fence: job.fence, ...fields };
    if (delivery.limitReports) item.limits = encodeReports(delivery.limitReports);
    let textLength = fields.resultJson.length + (fields.checkpointJson?.length ?? 0) + (fields.holdReason?.length ?? 0);
    if (fields.artifacts) textLength += JSON.stringify(fields.artifacts).length;
    this.acks.push({ delivery, fields, item, textLength });
    this.ackTextLength += textLength;
    this.wake();
  }

  private readonly step = (): void => {
    this.isScheduled = false;
    if (this.state === "new" || this.state === "ended") return;
    if (this.worker.client.closed)
      this.stop(cancelled(new Error("The client was closed while its worker was running. Stop the worker first.")));
    const sendsAcks = !this.isAcking && this.acks.length > 0;
    // Node writes the frame to the socket only after this turn.
    if (this.deliveries.isNextLarge && sendsAcks) this.wake();
    else this.deliveries.startWaiting();
    if (sendsAcks) {
      const acks = this.takeAcks();
      this.isAcking = true;
      // A fetch in the same frame would always take the units that these jobs free, and starve other queues of their limits.
      if (acks.some(usesLimits)) this.hasBacklog = false;
      void this.send(acks, this.hasBacklog && this.mayFetch()).then(() => {
        this.isAcking = false;
        this.wake();
      });
    }
    // During a backlog, the fetch can wait for the next acknowledgements. Without a free slot it must not poll at all:
    // the server would hold back the jobs that cannot be fetched ahead for as long as the poll lasts.
    const waitsForAcks = this.hasBacklog && this.isAcking;
    if (!waitsForAcks && this.deliveries.freeSlots > 0 && this.mayFetch()) void this.send([], true);
  };

  /** Nothing is fetched while results pile up, so that an outage of acknowledgements does not fill the memory. */
  private mayFetch(): boolean {
    if (this.fetching || this.isQuiet || this.isStopping) return false;
    return this.acks.length < acksPerFrame && this.ackTextLength < textPerFrame && this.deliveries.room() > 0;
  }

  private takeAcks(): Ack[] {
    let count = 0;
    let length = 0;
    for (const { textLength } of this.acks) {
      if (count === acksPerFrame || (count > 0 && length + textLength > textPerFrame)) break;
      count++;
      length += textLength;
    }
    this.ackTextLength -= length;
    return this.acks.splice(0, count);
  }

  /** Sends one frame and acts on its response. Never rejects. */
  private async send(acks: readonly Ack[], fetches: boolean): Promise<void> {
    const { workerId, hostname, leaseSeconds, waitMs, stuckGraceMs } = this.worker.options;
    const frame = new Frame(acks.length > 0 ? { acks: acks.map(({ item }) => item) } : { waitMs: Math.ceil(waitMs) });
    const { request } = frame;
    request.workerId = workerId;
    if (fetches) {
      this.queues.fill(request);
      request.hostname = hostname;
      if (this.worker.client.coder) request.canDecode = true;
      request.leaseDuration = Math.ceil(leaseSeconds);
      request.stopGraceMs = Math.min(Math.ceil(stuckGraceMs), stopGraceMsMax);
      request.fetchCount = Math.min(this.deliveries.room(), fetchCountMax);
      request.freeSlots = Math.min(this.deliveries.freeSlots, request.fetchCount);
      this.fetching = frame;
    }
    const exchange = this.exchange(frame, acks);
    this.frames.set(frame, exchange);
    const rejection = await exchange;
    this.frames.delete(frame);
    if (this.fetching === frame) {
      const fetchError = acks.length === 0 ? rejection : undefined;
      if (fetchError) await this.afterRejectedFetch(fetchError);
      if (this.fetching === frame) this.fetching = undefined;
    }
    this.wake();
    if (rejection && acks.length > 0) await this.afterRejectedAcks(acks, fetches, rejection);
  }

  /**
   * Sends a frame unchanged until it is executed: after a lost response, the server then repeats what it has granted.
   * Resolves with the error if the frame, or a fetch that is alone in it, was rejected.
   */
  private async exchange(frame: Frame, acks: readonly Ack[]): Promise<CorvoError | undefined> {
    const { client, keeper, counters, options } = this.worker;
    const { freeSlots } = frame.request;
    const { signal } = acks.length > 0 ? this.ended : this.stopped;
    const sentMs = performance.now();
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        const response = await frame.send(client.routes);
        counters.set("answeredAtMs", Date.now());
        let { jobs } = response;
        const leaseMs = options.leaseSeconds * 1000;
        // The leases began at some time after the first try was sent.
        const ageMs = performance.now() - sentMs;
        const mayBeShort = options.detachedWorkMs > 0 && leaseMs - ageMs < options.detachedWorkMs;
        if (mayBeShort || (failures > 0 && ageMs > leaseMs / 3)) jobs = await keeper.confirmed(jobs, signal);
        if (frame.isCancelled) break;
        if (freeSlots !== undefined) this.hasBacklog = jobs.length >= freeSlots && !response.fetchError;
        if (this.hasBacklog && acks.length === 0 && jobs.length === 1)
          this.hasBacklog = this.singleJobs++ % singleJobsPerProbe === 0;
        this.queues.recordId(frame.request, response);
        this.deliveries.take(jobs);
        this.settle(acks, response);
        if (response.fetchError) return acks.length === 0 ? errorOf(response.fetchError) : undefined;
        if (freeSlots !== undefined) this.fetchFailures = 0;
        return undefined;
      } catch (thrown) {
        if (signal.aborted) break;
        const error = toCorvoError(thrown);
        if (client.closed) {
          for (const { delivery } of acks) this.deliveries.forget(delivery, { type: "given_up", job: delivery.job });
          break;
        }
        // A new token may come, and no result is to blame for its absence.
        const lacksToken = error.code === "unauthenticated" && freeSlots === undefined;
        if (isPermanent(error) && !lacksToken) return error;
        await this.backOff(acks.length > 0 ? "ack" : "fetch", error, failures, freeSlots !== undefined, signal);
      }
    }
    if (acks.length === 0 && !client.closed) await this.cancelFetch(frame);
    return undefined;
  }

  /** The server may have leased jobs to a long poll whose response was not read. This returns them to their queues. */
  private async cancelFetch(poll: Frame): Promise<void> {
    const frame = new Frame({ cancelFetch: poll.request.retryId });
    const timer = setTimeout(() => frame.cancel(), cancelFetchMs);
    await frame.send(this.worker.client.routes).catch(() => {}); // without a server, their leases expire
    clearTimeout(timer);
  }

  private backOff(during: "ack" | "fetch", error: CorvoError, failures: number, fetches: boolean, signal: AbortSignal) {
    let capMs = fetches ? (this.worker.options.leaseSeconds * 1000) / triesPerLease : Number.POSITIVE_INFINITY;
    if (this.isStopping) capMs = stoppingBackoffMsMax;
    const retryInMs = Math.max(
      error.retryAfterMs ?? 0,
      Math.min(capMs, jitteredMs(failures, this.worker.client.backoff)),
    );
    this.worker.emit({ type: "connection_lost", during, error, retryInMs });
    return pause(retryInMs, signal);
  }

  private async afterRejectedFetch(error: CorvoError): Promise<void> {
    if (finalCodes.has(error.code)) this.stop(error);
    else await this.backOff("fetch", error, this.fetchFailures++, true, this.stopped.signal);
  }

  /** Takes a rejected frame apart until the result that is to blame is alone, so that only its attempt fails. */
  private async afterRejectedAcks(acks: readonly Ack[], hadFetch: boolean, error: CorvoError): Promise<void> {
    if (hadFetch) {
      this.hasBacklog = false;
      return this.send(acks, false);
    }
    if (acks.length === 1) return this.afterRejectedResult(acks[0], error.message);
    await this.send(acks.slice(0, acks.length >> 1), false);
    await this.send(acks.slice(acks.length >> 1), false);
  }

  /** Completes the job without its result, because another attempt would repeat the handler's work. */
  private afterRejectedResult({ delivery, fields }: Ack, why: string | undefined): void {
    const resultError = `The server rejected the result: ${why}`;
    if (fields.resultJson !== "") this.addAck(delivery, { ...fields, resultJson: "", resultError });
    else void this.deliveries.fail(delivery, resultError, { final: true });
  }

  private settle(acks: readonly Ack[], { outcomes, ackErrors }: FrameResponse): void {
    let rejected = 0;
    for (let i = 0; i < acks.length; i++) {
      const { delivery, fields } = acks[i];
      const outcome = outcomes[i];
      if (outcome === AckOutcome.ACKED || outcome === AckOutcome.CONTINUED || outcome === AckOutcome.HELD)
        this.deliveries.forget(delivery, { type: "acked", job: delivery.job, resultError: fields.resultError });
      else if (outcome === AckOutcome.REFUSED) this.afterRejectedResult(acks[i], ackErrors[rejected++]?.message);
      else if (outcome === AckOutcome.BUDGET_EXCEEDED)
        void this.deliveries.fail(delivery, "the result was rejected: its usage would exceed a budget");
      else this.deliveries.forget(delivery, { type: "ack_refused", job: delivery.job, outcome: AckOutcome[outcome] });
    }
  }
}
