// Runs a fetch that may wait for a job. While it waits, it has no lease and writes nothing to the log.

import type { Engine } from "@corvo/engine";
import { isRefusal, type Refusal } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import type { FetchPermits } from "./fetch-permits.js";
import {
  type ChosenFetch,
  chooseQueues,
  freeSlotsOf,
  readyWorkerOf,
  releasesOf,
  requestKeyOf,
  withCount,
} from "./fetch-request.js";
import type { FetchQueues, FetchWaiters, WaitingFetch, Wake } from "./fetch-waiters.js";
import { FetchWaker } from "./fetch-waker.js";
import type { LogClock } from "./log-clock.js";

/** What long polls need from the replica. */
interface Host {
  submit(command: Command, reply: Reply): void;
  /** Logs one of the leader's own commands, ahead of all commands that are submitted later. */
  propose(command: Command): void;
  /** Returns the error for commands if the replica is not serving. */
  notServing(): Refusal | undefined;
  /** Counts a fetch that was rejected because its queue has too many. */
  overloaded(): void;
}

/** Receives the outcome of a fetch, which can also be that it found no job. */
export interface FetchReply extends Reply {
  /** Called if no job became available. */
  none(): void;
  /** Called before the fetch continues after waiting. It may cancel the fetch. */
  beforeWake?: () => void;
  /** Reports whether the caller has disconnected, so that no response can reach it. */
  isGone?: () => boolean;
}

/** A handle to a fetch that is waiting. */
export interface LongPoll extends WaitingFetch {
  /** Ends the wait as its deadline would, unless the fetch is already on its way to the log. */
  end(): void;
}

/**
 * A fetch and its retries have the same request ID, and are called copies. This tracks the copies of one fetch that
 * have been submitted to the log and have no response yet.
 */
interface SubmittedCopies {
  count: number;
  /** Whether there has been more than one copy, so that any of them may have delivered the jobs. */
  isRepeated: boolean;
  /** Each function is called once, as soon as one of these copies has leased jobs or all of them have finished. */
  listeners: ((hasLeased: boolean) => void)[];
}

/** Runs fetches as long polls. A fetch is proposed only if it is likely to find a job, and waits otherwise. */
export class LongPolls {
  private readonly waker: FetchWaker;
  /**
   * The waiting fetches that have a request ID, by `requestKeyOf`. A fetch and its retries are copies with the same
   * key. Each function wakes one copy, so that it ends as another copy has: with its jobs, or without any.
   */
  private readonly copies = new Map<string | undefined, Set<(hasLeased: boolean) => void>>();
  /** The submitted copies of each fetch that has a request ID, by `requestKeyOf`. */
  private readonly submitted = new Map<string | undefined, SubmittedCopies>();
  private ended = false;

  constructor(
    private readonly engine: Engine,
    private readonly waiters: FetchWaiters,
    private readonly clock: LogClock,
    /** Limits the concurrent fetches of each queue. If it is undefined, there is no limit. */
    private readonly permits: FetchPermits | undefined,
    private readonly host: Host,
  ) {
    this.waker = new FetchWaker(engine, waiters, clock);
  }

  /**
   * Executes a fetch at once if a job is available, and otherwise waits up to `waitMs` for one. Each time the fetch
   * starts waiting, `onSleep` receives a handle with which to cancel it. `reply.none()` is called if no job arrives.
   */
  fetch(
    command: Command,
    wanted: FetchQueues,
    waitMs: number,
    reply: FetchReply,
    onSleep: (waiting: LongPoll) => void,
  ): void {
    const untilMs = this.clock.monotonicMs() + waitMs;
    const own = { ...command, body: command.body.slice() };
    const key = requestKeyOf(own);
    // A selection that has a list only decides the order. The fetch waits like any other that lists its queues.
    const awaited = "choose" in wanted ? (wanted.list ?? wanted) : wanted;
    const isSelection = "choose" in awaited;
    const watched = (): readonly string[] => (isSelection ? awaited.backlogged() : awaited);
    // Submits the fetch if it is likely to get jobs, and otherwise lets it wait. `last` means that it may not wait
    // again. `share` and `place` are described at `Wake`.
    const attempt = (last: boolean, share?: number, place?: number, mayBeRepeated = false): void => {
      const respond: Reply["respond"] = (bytes, granted) => {
        if (granted === 0) {
          sleep(last, place);
          // The command named only some of the selection's queues. If the others have jobs, nothing else would wake a
          // fetch for them.
          if (isSelection) this.passOn(watched().filter((queue) => !queues.includes(queue)));
          return;
        }
        reply.respond(bytes, granted);
        this.wakeCopies(key, true);
        // A fetch that was not woken for a job has not taken another fetch's wake-up, so it has none to pass on.
        if (mayBeRepeated) return;
        if (isSelection || queues.length > 1) this.passOn(watched());
        // The fetch may have exhausted the queue's rate limit, whose end must wake the next fetch.
        else if (this.waiters.has(queues[0])) this.waker.watchThrottles(queues);
      };
      const rejected: Reply["reject"] = (refusal) => {
        reply.reject(refusal);
        // The worker has cancelled this fetch, so the jobs for which it was woken go to the next waiting fetch.
        if (refusal.reason === "REQUEST_ID_REUSED") this.passOn(watched());
      };
      const refusal = this.host.notServing();
      if (refusal !== undefined) return rejected(refusal);
      const isEarly = place !== undefined;
      const postponed = this.postponedJobsFor(own);
      const {
        command: chosen,
        queues,
        reporting,
      } = this.choose(share === undefined ? own : withCount(own, share), wanted, postponed);
      const hasPendingJobs = isEarly || (isSelection ? queues.length : this.available(queues)) > 0;
      const hasJobs = hasPendingJobs || (postponed !== undefined && queues.some((queue) => postponed.has(queue)));
      if (hasJobs || this.mayBeRemembered(own, key))
        return this.submit(chosen, key, queues, reporting({ respond, reject: rejected }), reply.isGone);
      const budget = !isSelection && this.engine.refusesFetch(queues, this.clock.nowMs());
      if (budget) rejected(budget);
      else sleep(last);
    };
    const sleep = (last: boolean, place?: number): void => {
      const leftMs = untilMs - this.clock.monotonicMs();
      if (last || leftMs <= 0 || this.ended) return endWithoutJobs();
      // The leader can have changed while the fetch was in the log.
      const refusal = this.host.notServing();
      if (refusal !== undefined) return reply.reject(refusal);
      this.waker.watchThrottles(watched());
      const isOffered = (queue: string) => this.postponedJobsFor(own)?.has(queue) ?? false;
      const wait = (wake: Wake) =>
        this.waiters.sleep(awaited, leftMs, wake, reply.beforeWake, freeSlotsOf(own), place, isOffered);
      const copyEnded = (hasLeased: boolean) => (hasLeased ? attempt(false, undefined, undefined, true) : reply.none());
      const { cancel } = key === undefined ? wait(attempt) : this.waitAsCopy(key, wait, attempt, copyEnded);
      onSleep({ cancel, end: () => void (cancel() && endWithoutJobs()) });
    };
    // Another copy of this fetch may still be in the log. If it leases jobs, this copy must return them too, because the
    // worker listens to only one copy. For the same reason, no copy may go on waiting after this one has ended.
    const endWithoutJobs = (): void => {
      const others = this.submitted.get(key);
      if (others === undefined) {
        this.wakeCopies(key, false);
        return reply.none();
      }
      others.listeners.push((hasLeased) => {
        // If the other copy has leased jobs, another attempt returns the same jobs. If this node has stopped serving, the
        // attempt is rejected, which makes the worker retry in case a new leader commits the other copy.
        if (hasLeased || this.host.notServing() !== undefined) attempt(true, undefined, undefined, true);
        else endWithoutJobs();
      });
    };
    attempt(waitMs <= 0, undefined, undefined, true);
  }

  /** Executes a command that fetches besides other work, and therefore does not wait for jobs. */
  fetchAtOnce(command: Command, reply: Reply, isGone: () => boolean): void {
    this.host.submit(command, this.counted(command, requestKeyOf(command), reply, isGone));
  }

  /** Counts, by queue, the jobs that other workers have passed over, and that this fetch could take. */
  postponedJobsFor(command: Command): ReadonlyMap<string, number> | undefined {
    const worker = this.engine.hasPostponedJobs ? readyWorkerOf(command) : undefined;
    return worker && this.engine.postponedJobsFor(worker);
  }

  private choose(command: Command, queues: FetchQueues, postponed?: ReadonlyMap<string, number>): ChosenFetch {
    if ("choose" in queues) return chooseQueues(command, queues, this.clock.nowMs(), this.waker.arriving ?? postponed);
    return { command, queues, reporting: (reply) => reply };
  }

  /** Returns the number of jobs that a fetch from these queues could lease now. */
  private available(queues: readonly string[]): number {
    return this.engine.fetchable(queues, this.clock.nowMs());
  }

  /**
   * Checks whether other waiting fetches of these queues can get jobs now. A woken fetch may have taken its jobs from a
   * different queue than the one that woke it, or exhausted a rate limit whose end must wake the next fetch.
   */
  private passOn(queues: readonly string[]): void {
    const wanted = queues.filter((queue) => this.waiters.has(queue));
    if (wanted.length > 0) this.waker.wakeSoon(wanted);
  }

  /** Wakes the fetches for which jobs have become available. Call it after entries were applied. */
  wakeReady(): void {
    this.waker.wakeReady();
  }

  /**
   * Wakes fetches for the jobs of an entry that is about to be proposed. It does nothing if fetches need permits,
   * because a woken fetch could be rejected for lack of one.
   */
  wakeEarly(entry: Uint8Array, fetchesMax: number): void {
    if (this.permits === undefined) this.waker.wakeEarly(entry, fetchesMax);
  }

  /** Completes all waiting fetches without a job. Later fetches do not wait. */
  end(): void {
    this.ended = true;
    this.waiters.wakeAll();
    this.waker.stop();
  }

  /**
   * Reports whether an earlier copy of this fetch has leased jobs, or may be about to. A retried fetch must get the
   * same response, so it goes into the log even if no job is available.
   */
  mayBeRemembered(command: Command, key = requestKeyOf(command)): boolean {
    const { verb, namespace, body } = command;
    return key !== undefined && (this.submitted.has(key) || this.engine.remembers(verb, namespace, body));
  }

  private submit(
    command: Command,
    key: string | undefined,
    queues: readonly string[],
    reply: Reply,
    isGone?: () => boolean,
  ): void {
    const permitted = this.permits === undefined ? reply : this.permits.take(queues[0] ?? "", reply);
    if (!isRefusal(permitted)) return this.host.submit(command, this.counted(command, key, permitted, isGone));
    this.host.overloaded();
    reply.reject(permitted);
  }

  /**
   * Counts a fetch as submitted until the returned reply is called, and then informs the copies that wait for it.
   *
   * If its caller has disconnected by then, and it has no other copy, no worker can have its jobs. They are released, so
   * that they lose no attempt. A later copy follows the releases in the log, and gets none of these jobs.
   */
  private counted(command: Command, key: string | undefined, reply: Reply, isGone?: () => boolean): Reply {
    const copies = this.submitted.get(key) ?? { count: 0, isRepeated: false, listeners: [] };
    copies.isRepeated = this.mayBeRemembered(command, key);
    if (key !== undefined) this.submitted.set(key, copies);
    copies.count++;
    const { verb } = command;
    const finish = (hasLeased: boolean, sendReply: () => void): void => {
      if (--copies.count === 0) this.submitted.delete(key);
      const listeners = hasLeased || copies.count === 0 ? copies.listeners.splice(0) : [];
      sendReply();
      for (const listener of listeners) listener(hasLeased);
    };
    return {
      respond: (bytes, granted) => {
        if (granted > 0 && isGone?.() && !copies.isRepeated && !this.copies.has(key))
          for (const release of releasesOf(verb, bytes)) this.host.propose(release);
        finish(granted > 0, () => reply.respond(bytes, granted));
      },
      reject: (refusal) => finish(false, () => reply.reject(refusal)),
    };
  }

  /**
   * Lets a fetch with a request ID wait. If a client retries a fetch whose connection broke without this node noticing,
   * both copies wait, and the jobs go to the older one. `copyEnded` is called instead of `wake` when another copy
   * has its response, so that this one gets the same.
   */
  private waitAsCopy(
    key: string,
    wait: (wake: Wake) => WaitingFetch,
    wake: Wake,
    copyEnded: (hasLeased: boolean) => void,
  ): WaitingFetch {
    const copies = this.copies.get(key) ?? new Set();
    const leave = (): void => {
      if (copies.delete(ended) && copies.size === 0) this.copies.delete(key);
    };
    const waiting = wait((...why) => {
      leave();
      wake(...why);
    });
    const cancel = (): boolean => {
      leave();
      return waiting.cancel();
    };
    const ended = (hasLeased: boolean): void => {
      if (cancel()) copyEnded(hasLeased);
    };
    this.copies.set(key, copies.add(ended));
    return { cancel };
  }

  private wakeCopies(key: string | undefined, hasLeased: boolean): void {
    for (const ended of [...(this.copies.get(key) ?? [])]) ended(hasLeased);
  }
}
