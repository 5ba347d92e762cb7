// Maintains the leader's lease, which is the period in which no other node can be elected. The lease prevents stale
// responses from a leader that was paused or partitioned, and does not know yet that it was replaced. Such a leader
// cannot commit writes. Without the lease, however, it could wrongly report that a queue is empty or that an API key is
// unknown.
import type { Clock } from "@corvo/protocol";
import { defaultTiming } from "@corvo/raft";
import { detach } from "../util/uncaught.js";

export interface LeaseTimes {
  /**
   * How long a leader may assume that it is still the leader, counted from the moment it asked a majority to confirm
   * that.
   */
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
   * The shortest election timeout of any node, which limits how long the leader may assume that no other leader has
   * been elected. It is capped at the default timeout even if all nodes use a longer one, because a node that has just
   * restarted may vote without waiting for its own timeout.
   */
  #timeoutMs = defaultTiming.electionTimeoutMs;

  /**
   * Takes one node's election timeout into account, and shortens the leader's lease if that timeout is the shortest so
   * far. A value of 0 means the default timeout. Call this for each node before it can count towards the majority that
   * renews the lease.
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
 * How long the leader waits for a majority to confirm that it is still the leader. The timeout is long because even a
 * late confirmation lets the node serve the requests that were already waiting when it asked.
 */
const roundMsMax = 5000;

/**
 * Renews the leader's lease, the period in which no other node can become the leader, by regularly asking a majority of
 * the nodes for confirmation.
 */
export class LeaderLease {
  /** The monotonic time until which the last confirmation from a majority remains valid. */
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
   * Extends the leader lease if a majority of nodes confirms that the leader has not changed. The extension is counted
   * from when the request was sent, because the response may have waited in a socket while this process was paused.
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
