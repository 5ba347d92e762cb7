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
 * Derives the lease's duration from the election timeout. A node votes for a new leader only after that timeout, and a
 * tenth of it is kept as a margin for clock drift. Nodes may have different timeouts, for example while a change is
 * rolled out, so the shortest one counts.
 */
export class LeaderLeaseTimes implements LeaseTimes {
  /**
   * The shortest election timeout of any node. It is capped at the default timeout, because a restarted node forgets
   * its leader and may vote sooner than its configured timeout suggests.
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

  /** Starts or stops renewing the lease. Call it whenever this node may have gained or lost leadership. */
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
