// Decides how many jobs a worker fetches beyond its free slots. Fetching ahead hides the round trip to the server when
// handlers are fast. When they are slow, it would only keep jobs from other workers.

/** The worker fetches ahead as many jobs as it expects to start within this time. */
const horizonMs = 5;
const jobsMax = 100;
/** How much the latest handler counts in the moving average. */
const weight = 1 / 16;
/** Jobs that have waited this long show that the estimate was wrong, and are released. */
const waitMsMax = 250;
/** After a job that must start at once, for example because it has limits, nothing is fetched ahead for this long. */
const suspendMs = 60_000;

export class Prefetch {
  /** How long a job may wait for a slot. A fixed number of jobs waits as long as it takes. */
  readonly waitMsMax: number;
  private meanMs = 0;
  /** The estimate is trusted for as many jobs as it has seen, so one fast job does not attract a hundred. */
  private samples = 0;
  private suspendedUntilMs = 0;

  constructor(
    private readonly slots: number,
    private readonly fixed: number | undefined,
  ) {
    this.waitMsMax = fixed ? Number.POSITIVE_INFINITY : waitMsMax;
  }

  count(nowMs: number): number {
    if (nowMs < this.suspendedUntilMs) return 0;
    return this.fixed ?? Math.min(jobsMax, this.samples, Math.floor((this.slots * horizonMs) / (this.meanMs || 1e-6)));
  }

  recordHandler(durationMs: number): void {
    this.meanMs += (durationMs - this.meanMs) * Math.max(weight, 1 / ++this.samples);
  }

  /** Forgets the estimate, after jobs have waited too long. */
  reset(): void {
    this.samples = 0;
  }

  suspend(nowMs: number): void {
    this.suspendedUntilMs = nowMs + suspendMs;
  }
}
