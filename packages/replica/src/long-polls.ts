import type { Engine } from "@corvo/engine";
import { isRefusal, type Refusal } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import type { FetchPermits } from "./fetch-permits.js";
import type { FetchWaiters, WaitingFetch } from "./fetch-waiters.js";
import { FetchWaker } from "./fetch-waker.js";
import type { LogClock } from "./log-clock.js";
import { Polls } from "./polls.js";

/** Methods of the replica for long polls. */
interface Host {
  submit(command: Command, reply: Reply): void;
  /** Why commands are refused now. Undefined: the replica serves. */
  notServing(): Refusal | undefined;
  /** True: commands are in flight, and one of them may be an earlier attempt of the same fetch. */
  hasPending(): boolean;
  /** A fetch was refused because its queue has too many. */
  overloaded(): void;
}

const noJobs = new Uint8Array(0);

/** Fetches that can wait for the jobs of an engine. A fetch that would find no job is never proposed. */
export class LongPolls {
  private readonly waker: FetchWaker;
  private readonly polls: Polls;

  constructor(
    private readonly engine: Engine,
    waiters: FetchWaiters,
    private readonly clock: LogClock,
    /** Undefined: fetches are not limited. */
    private readonly permits: FetchPermits | undefined,
    private readonly host: Host,
  ) {
    this.waker = new FetchWaker(engine, waiters, clock);
    this.polls = new Polls(this, waiters, clock);
  }

  /** See `Polls.fetch`. */
  fetch(...given: Parameters<Polls["fetch"]>): void {
    this.polls.fetch(...given);
  }

  /** See `JobSource.attempt`. */
  attempt(command: Command, queues: readonly string[], mayBeRepeated: boolean, reply: Reply): void {
    const refusal = this.host.notServing();
    if (refusal !== undefined) return reply.refused(refusal);
    if ((mayBeRepeated && this.mayBeRemembered(command)) || this.available(queues) > 0)
      return this.submit(command, queues, reply);
    const budget = this.engine.refusesFetch(queues, this.clock.nowMs());
    if (budget) reply.refused(budget);
    else reply.answer(noJobs, 0);
  }

  /** See `JobSource.watch`. */
  watch(queues: readonly string[]): void {
    this.waker.watchThrottles(queues);
  }

  /** Number of jobs that a fetch from these queues could lease now. */
  available(queues: readonly string[]): number {
    return this.engine.fetchable(queues, this.clock.nowMs());
  }

  /** Why a fetch from these queues would be refused now, whatever jobs they have. Undefined: it would not. */
  refusal(queues: readonly string[]): Refusal | undefined {
    return this.host.notServing() ?? this.engine.refusesFetch(queues, this.clock.nowMs());
  }

  /** See `Polls.wait`. Jobs that are there already wake it, too. */
  wait(...given: Parameters<Polls["wait"]>): WaitingFetch {
    this.lookAgain(given[0]);
    return this.polls.wait(...given);
  }

  /** See `Polls.passOn`. */
  passOn(queues: readonly string[]): void {
    this.polls.passOn(queues);
  }

  /** Wakes waiting fetches of these queues after a millisecond if there are jobs: some may have come since their last attempt. */
  lookAgain(queues: readonly string[]): void {
    this.waker.wakeSoon(queues);
  }

  /** Call it after entries were applied. */
  wakeReady(): void {
    this.waker.wakeReady();
  }

  /** Ends all waiting fetches without a job. Later ones do not wait. */
  end(): void {
    this.polls.end();
    this.waker.stop();
  }

  /**
   * A repeated fetch must get its first response, even without new jobs. So the log is asked once if it may contain
   * that fetch.
   */
  private mayBeRemembered({ requestHash, verb, namespace, body }: Command): boolean {
    return requestHash !== undefined && (this.host.hasPending() || this.engine.remembers(verb, namespace, body));
  }

  private submit(command: Command, queues: readonly string[], reply: Reply): void {
    const permitted = this.permits === undefined ? reply : this.permits.take(queues[0], reply);
    if (!isRefusal(permitted)) return this.host.submit(command, permitted);
    this.host.overloaded();
    reply.refused(permitted);
  }
}
