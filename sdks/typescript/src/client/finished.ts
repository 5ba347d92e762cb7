// Waits for jobs to finish. All callers of a client share one event stream, and they poll if it is unavailable.

import type { CallOptions } from "../core/calls.js";
import { CorvoError, cancelled, toCorvoError } from "../core/errors.js";
import { parseExactly } from "../core/json.js";
import { pause } from "../core/retry.js";
import { isWorkerd } from "../core/workerd.js";
import type { EventPage, EventType, JobEvent, JobInfo, ListEventsOptions } from "../gen/types.gen.js";

const endStates: ReadonlySet<string> = new Set(["completed", "dead", "cancelled"]);
const types = [...endStates, "deleted", "queue_cleared", "queue_deleted"] as EventType[];

/**
 * How often an awaited job is polled: every `ms`, or less often if there are many. Even with events this is needed,
 * because a restore emits none.
 */
const withEvents = { ms: 5_000, msPerJob: 10 };
const withoutEvents = { ms: 100, msPerJob: 2 };
/** Above this many events per second about other jobs, polling is cheaper than the stream. */
const foreignEventsMax = 2_000;
/**
 * How long to poll before reopening the stream: `restMs` if it was too busy or was rejected, and `retryMs` after an
 * outage.
 */
const restMs = 30_000;
const retryMs = 1_000;
/**
 * The stream stays open between consecutive calls, because the server closes a connection that cancels over 30 streams
 * a second.
 */
const lingerMs = 250;

/** The calls of the client that waiting needs. */
interface JobReader {
  job(id: string, options: CallOptions): Promise<JobInfo>;
  events(options: ListEventsOptions): Promise<EventPage>;
  subscribe(filter: { types: EventType[]; after: number; signal: AbortSignal }): AsyncIterable<JobEvent>;
}

class Waiter {
  /** The job's queue when it was last read. */
  queue = "";
  /** Its job may have changed since the last read began. */
  woken = false;
  private resume: (() => void) | undefined;

  readonly wake = (): void => {
    this.woken = true;
    this.resume?.();
  };

  async sleep(ms: number): Promise<void> {
    if (this.woken) return;
    const timer = setTimeout(this.wake, ms);
    await new Promise<void>((resolve) => (this.resume = resolve));
    clearTimeout(timer);
  }
}

/**
 * Waits for jobs to finish, for all callers of one client. A shared event stream tells each caller when to read its job
 * again. The stream filters by event type rather than by job, because its filter cannot be changed.
 */
export class JobWaiters {
  /** The callers that wait, by job ID. */
  private readonly waiters = new Map<string, Set<Waiter>>();
  /** Stops `watch`. It is undefined while `watch` is not running. */
  private watching: AbortController | undefined;
  /** True while the stream is open, so that no finished job can be missed. */
  private live = false;
  private linger: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly client: JobReader,
    /** Fires when the client is closed. */
    private readonly closed: AbortSignal,
  ) {
    closed.addEventListener("abort", this.close);
  }

  private readonly close = (): void => {
    this.closed.removeEventListener("abort", this.close);
    this.stop();
    this.wakeAll();
  };

  /** See `CorvoClient.finished`. */
  finished(id: string, signal: AbortSignal | undefined): Promise<JobInfo> {
    if (!isWorkerd) return this.wait(id, signal);
    const unshared = new JobWaiters(this.client, this.closed);
    return unshared.wait(id, signal).finally(unshared.close);
  }

  private async wait(id: string, signal: AbortSignal | undefined): Promise<JobInfo> {
    // Register before the first read, so that no event is missed in between.
    const waiter = this.add(id);
    signal?.addEventListener("abort", waiter.wake);
    try {
      for (;;) {
        const job = await this.look(id, signal);
        if (job && endStates.has(job.state)) return job;
        this.checkOpen(signal);
        if (job) waiter.queue = job.queue;
        if (!this.watching) void this.watch();
        const { ms, msPerJob } = this.live && job ? withEvents : withoutEvents;
        await waiter.sleep(Math.max(ms, msPerJob * this.waiters.size));
        this.checkOpen(signal);
        waiter.woken = false;
      }
    } finally {
      signal?.removeEventListener("abort", waiter.wake);
      this.remove(id, waiter);
    }
  }

  private checkOpen(signal: AbortSignal | undefined): void {
    for (const ended of [signal, this.closed]) if (ended?.aborted) throw cancelled(ended.reason);
  }

  /** Reads the job. Returns undefined after a temporary error, and throws any other error. */
  private async look(id: string, signal: AbortSignal | undefined): Promise<JobInfo | undefined> {
    try {
      return await this.client.job(id, { signal });
    } catch (thrown) {
      if (isTemporary(thrown)) return undefined;
      throw thrown;
    }
  }

  private add(id: string): Waiter {
    clearTimeout(this.linger);
    const waiter = new Waiter();
    this.waiters.set(id, (this.waiters.get(id) ?? new Set<Waiter>()).add(waiter));
    return waiter;
  }

  private remove(id: string, waiter: Waiter): void {
    const ofJob = this.waiters.get(id);
    ofJob?.delete(waiter);
    if (ofJob?.size === 0) this.waiters.delete(id);
    if (this.waiters.size === 0 && this.watching) this.linger = setTimeout(() => this.stop(), lingerMs);
  }

  private stop(): void {
    clearTimeout(this.linger);
    this.watching?.abort();
    this.watching = undefined;
    this.live = false;
  }

  /** Runs until `stop`. Never rejects: without events, for example without the right to read them, waiters read more often. */
  private async watch(): Promise<void> {
    this.watching = new AbortController();
    const { signal } = this.watching;
    while (!signal.aborted) {
      const waitMs = await this.follow(signal).then(
        () => restMs,
        (thrown) => (isTemporary(thrown) ? retryMs : restMs),
      );
      if (signal.aborted) return;
      if (this.live) this.wakeAll();
      this.live = false;
      await pause(waitMs, signal);
    }
  }

  /** Wakes waiters by events, until the signal fires or there are too many. */
  private async follow(signal: AbortSignal): Promise<void> {
    const { newest } = await this.client.events({ limit: 1, signal });
    if (signal.aborted) return;
    this.live = true;
    this.wakeAll(); // their jobs may have ended before `newest`
    let foreign = 0;
    let sinceMs = performance.now();
    for await (const event of this.client.subscribe({ types, after: newest, signal })) {
      if (this.wakeFor(event)) continue;
      const nowMs = performance.now();
      if (nowMs - sinceMs > 1_000) [foreign, sinceMs] = [0, nowMs];
      if (++foreign > foreignEventsMax + this.waiters.size) return;
    }
  }

  /** Wakes the waiters that an event concerns, and returns whether there were any. */
  private wakeFor({ type, jobId, queue }: JobEvent): boolean {
    if (type === "gap") return this.wakeAll();
    if (!jobId) return this.wakeAll((waiter) => waiter.queue === queue || waiter.queue === "");
    const ofJob = this.waiters.get(jobId);
    for (const waiter of ofJob ?? []) waiter.wake();
    return ofJob !== undefined;
  }

  /** Wakes the chosen waiters, and returns whether there were any. */
  private wakeAll(chosen: (waiter: Waiter) => boolean = () => true): boolean {
    const woken = [...this.waiters.values()].flatMap((ofJob) => [...ofJob].filter(chosen));
    for (const waiter of woken) waiter.wake();
    return woken.length > 0;
  }
}

function isTemporary(thrown: unknown): boolean {
  const { retryable, outcomeUnknown } = toCorvoError(thrown);
  return retryable || outcomeUnknown;
}

/** Returns the result of a finished job, or throws if the job is dead or cancelled, or if its result could not be stored. */
export function resultOf({ id, state, resultJson, resultError, errors, releaseReason }: JobInfo): unknown {
  if (resultError) {
    const message = `Job ${id} has completed, but its result could not be stored. ${resultError}`;
    throw new CorvoError(message, { code: "data_loss", reason: "RESULT_NOT_STORED", job: id });
  }
  if (state === "completed") return resultJson === "" ? undefined : parseExactly(resultJson, "result");
  const why = state === "cancelled" ? releaseReason : errors.at(-1)?.error;
  throw new CorvoError(why || `job ${id} is ${state}`, { code: "aborted", reason: "JOB_FAILED", job: id });
}
