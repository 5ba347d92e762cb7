import type { Clock } from "@corvo/protocol";
import { detach } from "../uncaught.js";

export interface LeaseTimes {
  /** How long a confirmation holds, counted from its question. */
  leaseMs: number;
  renewMs: number;
}

/** A member helps to elect another leader after a second of silence at the earliest. The rest is for clocks that differ in speed. */
const leaderTimes: LeaseTimes = { leaseMs: 900, renewMs: 200 };
/** Answers may come late on busy machines. They still confirm the leader for calls that came before the question. */
const roundMsMax = 5000;

/**
 * The time until which no other node can lead. A leader that was paused or cut off does not know at once that it was replaced. Its commands
 * cannot commit, but many calls are answered without a command: an unknown key or task, an empty fetch, `validate_only`.
 */
export class LeaderLease {
  /** Monotonic time. */
  untilMs = Number.NEGATIVE_INFINITY;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  /** `confirm`: asks a majority whether this node leads. It must not reject. */
  constructor(
    private readonly clock: Pick<Clock, "monotonicMs" | "after">,
    private readonly confirm: (timeoutMs: number) => Promise<boolean>,
    private readonly times = leaderTimes,
  ) {}

  /** Call it whenever this node may have begun or ceased to lead other members. */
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

  /** Asks for a confirmation now. The lease begins with the question: an answer may have waited in a socket during a pause. */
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
