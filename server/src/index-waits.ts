import type { Clock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";

/** Callers that wait for a log index. An applied entry concerns only those of its index, so waiting costs no time. */
export class IndexWaits {
  private readonly waiting = new Map<number, Set<() => void>>();
  /** No caller waits for this index or an earlier one. */
  private seen = 0;

  constructor(
    private readonly engine: { readonly appliedIndex: number },
    private readonly clock: Clock,
  ) {}

  /** Resolves when the index is applied, when the time is over, or when the caller has left. */
  wait(call: Pick<Call, "onAbort">, index: number, forMs: number): Promise<void> {
    const { appliedIndex } = this.engine;
    if (appliedIndex >= index) return Promise.resolve();
    if (this.waiting.size === 0) this.seen = appliedIndex;
    const same = this.waiting.get(index) ?? new Set();
    this.waiting.set(index, same);
    return new Promise((resolve) => {
      const done = (): void => {
        cancelTimer();
        if (same.delete(done) && same.size === 0) this.waiting.delete(index);
        resolve();
      };
      const cancelTimer = this.clock.after(forMs, done);
      same.add(done);
      call.onAbort(done);
    });
  }

  /** Call it after each applied entry. */
  applied(): void {
    while (this.waiting.size > 0 && this.seen < this.engine.appliedIndex)
      for (const done of this.waiting.get(++this.seen) ?? []) done();
  }
}
