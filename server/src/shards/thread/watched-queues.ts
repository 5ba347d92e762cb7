import type { Replica, WaitingFetch } from "@corvo/replica";

/** A waiter is renewed after this time. */
const waitMs = 3_600_000;

/**
 * The fetches of a shard wait in the main thread, which knows their callers. In the thread of the shard, one waiter for each
 * of their queues stands for them.
 */
export class WatchedQueues {
  private readonly waiters = new Map<string, WaitingFetch>();

  constructor(
    private readonly replica: Pick<Replica, "longPolls" | "waiters">,
    /** So many fetches of this queue should try again. */
    private readonly ready: (queue: string, fetches: number) => void,
  ) {}

  watch(queues: readonly string[]): void {
    for (const queue of queues) if (!this.waiters.has(queue)) this.wait(queue);
    this.replica.longPolls.lookAgain(queues);
  }

  forget(queues: readonly string[]): void {
    for (const queue of queues) {
      this.waiters.get(queue)?.cancel();
      this.waiters.delete(queue);
    }
  }

  private wait(queue: string): void {
    const { longPolls, waiters } = this.replica;
    const woken = (): void => {
      this.wait(queue);
      this.ready(queue, longPolls.refusal([queue]) ? Number.POSITIVE_INFINITY : longPolls.available([queue]));
    };
    this.waiters.set(queue, waiters.sleep([queue], waitMs, woken));
  }
}
