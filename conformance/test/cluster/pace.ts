/** Longest pause of a client between two calls while a fault lasts. With 15 clients, some call begins every 130 ms. */
const slowMsMax = 4000;
/** Pause after a fetch that found nothing, at full speed. */
const idleMs = 50;
/** Time at full speed after a fault has begun. */
const afterFaultMs = 150;

/**
 * Speed of the load. A fault hits clients at full speed, with all their calls under way. While it lasts and the cluster heals, they
 * go on slowly: full speed would then cost most of the processor time, for the same calls again and again.
 */
export class Pace {
  /** Each job costs a call for its acknowledgement, so large lists would add time and no other kind of call. */
  readonly jobsPerCallMax = 5;
  #slowFromMs = Number.POSITIVE_INFINITY;
  readonly #sleeping = new Set<() => void>();

  constructor(private readonly random: () => number) {}

  full(): void {
    this.#slowFromMs = Number.POSITIVE_INFINITY;
    for (const wake of [...this.#sleeping]) wake();
  }

  slowSoon(): void {
    this.#slowFromMs = Math.min(this.#slowFromMs, performance.now() + afterFaultMs);
  }

  /** Resolves when a client may make its next call. `wasIdle`: the last one found no work. */
  async pause(wasIdle: boolean): Promise<void> {
    const isSlow = performance.now() >= this.#slowFromMs;
    if (!isSlow && !wasIdle) return;
    await new Promise<void>((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        this.#sleeping.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, isSlow ? this.random() * slowMsMax : idleMs);
      this.#sleeping.add(wake);
    });
  }
}
