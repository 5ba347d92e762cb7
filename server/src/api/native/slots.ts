// Limits how many `StreamLifecycle` request messages (frames) are processed at the same time, and shares that limit
// fairly between namespaces.
import { FairQueue } from "@corvo/protocol";

/**
 * A semaphore that limits how many stream requests are processed at once. When all `max` slots are taken, further
 * requests wait, and freed slots go to the waiting namespaces in round-robin order.
 *
 * A request can hold its slot for a long time, for example while it reads from disk. So that one namespace's slow
 * requests cannot block the others, each namespace may always use `max / 32` slots, even if that exceeds the total
 * limit.
 */
export class Slots {
  private readonly waiting = new FairQueue<{ namespace: string; start: () => void }>();
  private readonly held = new Map<string, number>();

  constructor(
    private readonly max: number,
    private readonly counters: { frames: number; framesInFlight: number },
  ) {}

  /**
   * Acquires a slot for one request. If no slot is free, it returns a promise that resolves once the request has been
   * given a slot.
   */
  take(namespace: string): void | Promise<void> {
    this.counters.frames++;
    if (this.counters.framesInFlight < this.max || this.isBelowReserve(namespace)) return this.count(namespace, 1);
    return new Promise((start) => this.waiting.add(namespace, { namespace, start }));
  }

  release(namespace: string): void {
    this.count(namespace, -1);
    const own = this.isBelowReserve(namespace) ? this.waiting.takeOf(namespace) : undefined;
    const next = own ?? (this.counters.framesInFlight < this.max ? this.waiting.take() : undefined);
    if (next === undefined) return;
    this.count(next.namespace, 1);
    next.start();
  }

  private isBelowReserve(namespace: string): boolean {
    return (this.held.get(namespace) ?? 0) < Math.floor(this.max / 32);
  }

  private count(namespace: string, by: number): void {
    this.counters.framesInFlight += by;
    const held = (this.held.get(namespace) ?? 0) + by;
    if (held === 0) this.held.delete(namespace);
    else this.held.set(namespace, held);
  }
}
