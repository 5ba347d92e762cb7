// Sends single enqueues in frames. A job goes out in the same turn of the event loop if few frames are in flight, and
// otherwise together with the jobs that arrive until one is answered. Each caller keeps its own result, error, time limit
// and signal.

import { EnqueueOutcome, type EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Enqueued } from "../core/enqueued.js";
import { CorvoError, cancelled, unknownOutcome } from "../core/errors.js";
import { InFlight } from "../core/in-flight.js";
import { nextTick, setImmediate } from "../core/real-timers.js";
import { jitteredMs, pause, type RetryPolicy } from "../core/retry.js";
import { enqueuedAs, textLengthOf } from "../jobs/requests.js";
import { errorOf, Frame, type FrameResponse, type FrameRoutes } from "../transport/frames.js";

const jobsPerFrame = 64;
const textPerFrame = 64 * 1024;
/** With two frames, the client can prepare one while the server syncs the other. */
const framesInFlight = 2;
/** A full or large frame gains nothing by waiting, so more of them may be in flight. */
const fullFramesInFlight = 16;
/** Serializing this much text takes about as long as the server needs for a frame, so both should work at once. */
const largeFrameText = 32 * 1024;

/** One caller's job. */
interface Entry {
  readonly request: EnqueueRequest;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (enqueued: Enqueued) => void;
  readonly reject: (error: CorvoError) => void;
  onAbort: (() => void) | undefined;
  tries: number;
  isSettled: boolean;
  /** The frame that carries the job now. */
  shared: SharedFrame | undefined;
}

interface SharedFrame {
  readonly frame: Frame;
  /** How many of its callers still wait. */
  callers: number;
}

function isLarge(entries: readonly Entry[]): boolean {
  let length = 0;
  for (const { request } of entries) length += textLengthOf(request);
  return length >= largeFrameText;
}

export class Enqueuer {
  private waiting: Entry[] = [];
  private readonly unsettled = new InFlight<Entry, true>();
  private inFlight = 0;
  private isScheduled = false;
  /** Resolves in the turn of the event loop in which the callers of the latest large frame get their results. */
  private lastTurn: Promise<void> = Promise.resolve();
  /** One timer serves all time limits. It is due at the earliest one, or earlier. */
  private timer: NodeJS.Timeout | undefined;
  private timerDueMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly routes: FrameRoutes,
    private readonly policy: RetryPolicy,
  ) {
    policy.closed.addEventListener("abort", () => {
      clearTimeout(this.timer);
      for (const entry of this.unsettled.keys()) this.reject(entry, cancelled(policy.closed.reason));
    });
  }

  add(request: EnqueueRequest, timeoutMs: number, signal: AbortSignal | undefined): Promise<Enqueued> {
    return new Promise((resolve, reject) => {
      const { closed } = this.policy;
      if (signal?.aborted || closed.aborted) return reject(cancelled((signal?.aborted ? signal : closed).reason));
      const deadlineMs = performance.now() + timeoutMs;
      const entry: Entry = {
        request,
        deadlineMs,
        signal,
        resolve,
        reject,
        // Assigning this function later would keep the payload alive. See `Frame.whenCancelled`.
        onAbort: signal && (() => this.reject(entry, cancelled(signal.reason))),
        tries: 0,
        isSettled: false,
        shared: undefined,
      };
      if (entry.onAbort) signal?.addEventListener("abort", entry.onAbort);
      this.unsettled.set(entry, true);
      if (deadlineMs < this.timerDueMs) this.expireAt(deadlineMs);
      this.waiting.push(entry);
      this.schedule();
    });
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.flush);
  }

  private readonly flush = (): void => {
    this.isScheduled = false;
    const { waiting } = this;
    let sent = 0;
    while (sent < waiting.length && this.inFlight < fullFramesInFlight) {
      const entries: Entry[] = [];
      let end = sent;
      for (let length = 0; end < waiting.length && entries.length < jobsPerFrame; end++) {
        if (waiting[end].isSettled) continue;
        length += textLengthOf(waiting[end].request);
        if (entries.length > 0 && length > textPerFrame) break;
        entries.push(waiting[end]);
      }
      if (end === waiting.length && this.inFlight >= framesInFlight && !isLarge(entries)) break;
      sent = end;
      if (entries.length > 0) void this.send(entries);
    }
    if (sent > 0) this.waiting = waiting.slice(sent);
  };

  /** Sends these jobs in one frame until its outcome is known, or until all their callers have given up. Never rejects. */
  private async send(entries: Entry[]): Promise<void> {
    const frame = new Frame({ enqueues: entries.map(({ request }) => request) });
    const shared = { frame, callers: entries.length };
    for (const entry of entries) entry.shared = shared;
    // Only the first try counts as in flight, so that a frame in back-off holds up no other.
    this.inFlight++;
    let result = await this.tryOnce(frame);
    this.inFlight--;
    if (this.waiting.length > 0) this.schedule();

    // The frame may have been executed, so only the same frame may be sent again.
    for (let tries = 0; result instanceof CorvoError && result.outcomeUnknown; tries++) {
      const error = result;
      const waitMs = this.backoffMs(error, tries);
      for (const entry of entries) if (!this.mayRetry(entry, waitMs)) this.reject(entry, error);
      if (shared.callers > 0) await this.awaitRetry(error, waitMs);
      if (shared.callers === 0) return;
      result = await this.tryOnce(frame);
      if (!(result instanceof CorvoError) || result.outcomeUnknown) continue;
      const isFinal = !result.retryable;
      result = unknownOutcome(result);
      if (isFinal) for (const entry of entries) this.reject(entry, result);
    }

    for (const entry of entries) entry.shared = undefined;
    if (!(result instanceof CorvoError))
      return isLarge(entries) ? this.deliverInOwnTurn(entries, result) : this.deliver(entries, result);
    if (result.retryable || result.code === "unauthenticated" || entries.length === 1)
      return this.retryOrReject(entries, result);
    // The rejection may be due to the frame's size or to one job, so halve the frame until that job is alone.
    const half = entries.length >> 1;
    for (const part of [entries.slice(0, half), entries.slice(half)]) {
      const left = part.filter(({ isSettled }) => !isSettled);
      if (left.length > 0) void this.send(left);
    }
  }

  private async tryOnce(frame: Frame): Promise<FrameResponse | CorvoError> {
    try {
      return await frame.send(this.routes);
    } catch (error) {
      return error as CorvoError;
    }
  }

  /**
   * Callers often enqueue their next job as soon as they have a result, and Node writes to the socket only between two
   * turns of the event loop. If several large frames were delivered in one turn, the server would be idle until all the
   * next jobs are serialized, and then the client until all are stored. So each frame gets its own turn, in which its
   * callers' next jobs are sent too.
   */
  private async deliverInOwnTurn(entries: readonly Entry[], response: FrameResponse): Promise<void> {
    this.lastTurn = this.lastTurn.then(() => new Promise((resolve) => setImmediate(resolve)));
    await this.lastTurn;
    this.deliver(entries, response);
    nextTick(this.flush); // A tick from a microtask runs after all microtasks.
  }

  private deliver(entries: readonly Entry[], { enqueueOutcomes, enqueuedJobIds, enqueueErrors }: FrameResponse): void {
    let rejected = 0;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i];
      if (enqueueOutcomes[i] === EnqueueOutcome.REFUSED)
        this.retryOrReject([entry], errorOf(enqueueErrors[rejected++]));
      else if (this.settle(entry)) entry.resolve(enqueuedAs(enqueuedJobIds[i - rejected], enqueueOutcomes[i]));
    }
  }

  /** These jobs were not added, so they may go in any later frame. */
  private retryOrReject(entries: readonly Entry[], error: CorvoError): void {
    const waitMs = this.backoffMs(error, entries[0].tries);
    for (const entry of entries) if (!error.retryable || !this.mayRetry(entry, waitMs)) this.reject(entry, error);
    if (entries.every(({ isSettled }) => isSettled)) return;
    void this.awaitRetry(error, waitMs).then(() => {
      this.waiting.push(...entries);
      this.schedule();
    });
  }

  private awaitRetry(error: CorvoError, waitMs: number): Promise<void> {
    this.policy.onRetry?.(error);
    return pause(waitMs, this.policy.closed);
  }

  private backoffMs(error: CorvoError, tries: number): number {
    return Math.max(error.retryAfterMs ?? 0, jitteredMs(tries, this.policy.backoff));
  }

  /** Counts a failed try. */
  private mayRetry(entry: Entry, waitMs: number): boolean {
    return ++entry.tries < this.policy.tries && performance.now() + waitMs < entry.deadlineMs;
  }

  private reject(entry: Entry, error: CorvoError): void {
    if (this.settle(entry)) entry.reject(error);
  }

  /** Returns false if the caller has a result already. */
  private settle(entry: Entry): boolean {
    if (entry.isSettled) return false;
    entry.isSettled = true;
    this.unsettled.delete(entry);
    if (entry.onAbort) entry.signal?.removeEventListener("abort", entry.onAbort);
    if (entry.shared && --entry.shared.callers === 0) entry.shared.frame.cancel();
    return true;
  }

  /** The timer does not keep the process alive. The frame or the back-off that a job waits for does. */
  private expireAt(dueMs: number): void {
    clearTimeout(this.timer);
    this.timerDueMs = dueMs;
    this.timer = setTimeout(() => this.expire(), Math.ceil(dueMs - performance.now())).unref();
  }

  private expire(): void {
    const nowMs = Math.max(performance.now(), this.timerDueMs);
    let nextMs = Number.POSITIVE_INFINITY;
    for (const entry of this.unsettled.keys()) {
      if (entry.deadlineMs > nowMs) nextMs = Math.min(nextMs, entry.deadlineMs);
      else
        this.reject(
          entry,
          new CorvoError("The enqueue request timed out. The job may have been added anyway.", {
            code: "deadline_exceeded",
            reason: "TIMEOUT",
          }),
        );
    }
    this.timerDueMs = nextMs;
    if (nextMs < Number.POSITIVE_INFINITY) this.expireAt(nextMs);
  }
}
