// Maintains the leader's lease, which is the period in which no other node can be elected. A leader that was paused or
// partitioned does not learn at once that it was replaced. It cannot commit writes, but it could still respond from
// stale state to requests that write nothing, such as a fetch that finds no job or a request with an unknown API key.
// The lease prevents that.
import type { Clock } from "@corvo/protocol";
import { defaultTiming } from "@corvo/raft";
import { detach } from "../util/uncaught.js";

export interface LeaseTimes {
  /** How long the lease lasts after a majority has confirmed it, counted from when the confirmation was requested. */
  leaseMs: number;
  renewMs: number;
}

/**
 * Derives the duration of the leader's lease from the election timeout. A follower votes for a new leader only after
 * that timeout has passed, so the lease lasts 90% of the timeout, which leaves a margin for clock drift. If the nodes
 * have different timeouts, for example during a configuration change, the shortest timeout is used.
 */
export class LeaderLeaseTimes implements LeaseTimes {
  /**
   * The shortest election timeout of any node. It is never longer than the default timeout, because a node that has
   * just restarted no longer knows the leader, and may vote before its own, longer timeout has passed.
   */
  #timeoutMs = defaultTiming.electionTimeoutMs;

  /**
   * Shortens the lease if this election timeout is the shortest so far. A value of 0 means the default timeout. Call
   * this for each node before that node can take part in confirming the lease.
   */
  consider(electionTimeoutMs: number): void {
    if (electionTimeoutMs > 0) this.#timeoutMs = Math.min(this.#timeoutMs, electionTimeoutMs);
  }

  get leaseMs(): number {
    return 0.9 * this.#timeoutMs;
  }
  get renewMs(): number {
    return 0.2 * this.#timeoutMs;
  }
}

/**
 * How long to wait for a majority to confirm the lease. The timeout is long because even a late confirmation is useful:
 * it lets the node serve the requests that were already waiting when the confirmation was requested.
 */
const roundMsMax = 5000;

/** Keeps a lease up to date by regularly asking a majority for confirmation. */
export class LeaderLease {
  /** The monotonic time at which the lease expires. */
  untilMs = Number.NEGATIVE_INFINITY;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  /** `confirm` asks a majority whether this node is still the leader, and must never reject. */
  constructor(
    private readonly clock: Pick<Clock, "monotonicMs" | "after">,
    private readonly confirm: (timeoutMs: number) => Promise<boolean>,
    private readonly times: LeaseTimes,
  ) {}

  /**
   * Starts renewing the lease if `leads` is true, and stops renewing it otherwise. Call this whenever this node may
   * have gained or lost leadership.
   */
  follow(leads: boolean): void {
    if (this.#isStopped || leads === (this.#cancel !== undefined)) return;
    this.#cancel?.();
    this.#cancel = undefined;
    if (leads) this.#renew();
  }

  stop(): void {
    this.follow(false);
    this.#isStopped = true;
  }

  /**
   * Asks a majority to confirm the lease now, and extends the lease if it does. The lease is counted from the time of
   * the request, because the response may have waited in a socket while this process was paused.
   */
  async ask(timeoutMs: number): Promise<boolean> {
    const askedMs = this.clock.monotonicMs();
    const confirmed = await this.confirm(timeoutMs);
    if (confirmed) this.untilMs = Math.max(this.untilMs, askedMs + this.times.leaseMs);
    return confirmed;
  }

  #renew(): void {
    this.#cancel = this.clock.after(this.times.renewMs, () => this.#renew());
    detach("confirming the leader", this.ask(roundMsMax));
  }
}
