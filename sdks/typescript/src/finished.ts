import type { CorvoClient } from "./client.js";
import { CorvoError, cancelled, toCorvoError } from "./errors.js";
import { parseExactly } from "./json.js";
import { pause } from "./retry.js";
import type { JobEvent, JobInfo } from "./views.js";

const endStates: ReadonlySet<string> = new Set(["completed", "dead", "cancelled"]);
const types = [...endStates, "deleted", "queue_cleared", "queue_deleted"];

/** Time between two reads of a job without an event: at least, and for each awaited job. A restore replaces jobs without events. */
const withEvents = { ms: 5_000, msPerJob: 10 };
const withoutEvents = { ms: 100, msPerJob: 2 };
/** With more events of other jobs in a second, it is cheaper to read the awaited ones again and again. */
const foreignEventsMax = 2_000;
/** How long there is no stream after too many events or a refusal, and after a server that did not answer. */
const restMs = 30_000;
const retryMs = 1_000;
/** Calls that follow each other keep the stream: a server ends a connection that cancels over 30 streams a second. */
const lingerMs = 250;

class Waiter {
  /** Of its job, at the last read. */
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
 * All who wait for the end of a job on one client. Only a read of the job decides; one stream of events tells when to read. Its filter cannot be
 * changed, so it names types and no jobs.
 */
export class JobWaiters {
  /** By ID of the job. */
  private readonly waiters = new Map<string, Set<Waiter>>();
  /** Ends `watch`. Undefined: it does not run. */
  private watching: AbortController | undefined;
  /** Every end from now on comes as an event. */
  private live = false;
  private linger: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly client: CorvoClient,
    /** Fires when the client is closed. */
    private readonly closed: AbortSignal,
  ) {
    closed.addEventListener("abort", () => {
      this.stop();
      this.wakeAll();
    });
  }

  /** See `CorvoClient.finished`. */
  async finished(id: string, signal: AbortSignal | undefined): Promise<JobInfo> {
    // Before the first read, so that no end falls between the two.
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

  /** Undefined: no answer for now. A server that is away comes back; what it refuses, it would refuse again. */
  private async look(id: string, signal: AbortSignal | undefined): Promise<JobInfo | undefined> {
    try {
      return await this.client.job(id, { signal });
    } catch (thrown) {
      if (isPassing(thrown)) return undefined;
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
        (thrown) => (isPassing(thrown) ? retryMs : restMs),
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

  /** False: the event concerns no waiter. */
  private wakeFor({ type, jobId, queue }: JobEvent): boolean {
    if (type === "gap") return this.wakeAll();
    if (!jobId) return this.wakeAll((waiter) => waiter.queue === queue || waiter.queue === "");
    const ofJob = this.waiters.get(jobId);
    for (const waiter of ofJob ?? []) waiter.wake();
    return ofJob !== undefined;
  }

  /** False: there is none. */
  private wakeAll(chosen: (waiter: Waiter) => boolean = () => true): boolean {
    const woken = [...this.waiters.values()].flatMap((ofJob) => [...ofJob].filter(chosen));
    for (const waiter of woken) waiter.wake();
    return woken.length > 0;
  }
}

function isPassing(thrown: unknown): boolean {
  const { retryable, outcomeUnknown } = toCorvoError(thrown);
  return retryable || outcomeUnknown;
}

/** What the handler of an ended job returned; throws when it was not completed. */
export function resultOf({ id, state, resultJson, errors, releaseReason }: JobInfo): unknown {
  if (state === "completed") return resultJson === "" ? undefined : parseExactly(resultJson, "result");
  const why = state === "cancelled" ? releaseReason : errors.at(-1)?.error;
  throw new CorvoError(why || `job ${id} is ${state}`, { code: "aborted", reason: "JOB_FAILED", job: id });
}
