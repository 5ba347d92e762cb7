// Decides how long a job that can only wait stays on its worker. Each suspension costs a replay, so a handler that
// waits after every few steps would do quadratic work. conformance/sdks/STEPS.md has the rule.

/** A shorter replay is too cheap to keep a slot for. */
export const stayRecordsMin = 100;
const replaysPerStay = 10;
const stayMsMax = 5_000;
const pauseMsMax = 100;

export class Stay {
  private readonly endMs: number;
  private movedMs = performance.now();

  /** Begins when the replay has ended. */
  constructor(private readonly replayMs: number) {
    this.endMs = this.movedMs + Math.min(replaysPerStay * replayMs, stayMsMax);
  }

  /** Call it when branches have had turns. */
  moved(): void {
    this.movedMs = performance.now();
  }

  /** How long to wait before asking the server again, or 0 if the job should be suspended. */
  get pauseMs(): number {
    const nowMs = performance.now();
    const waitedMs = nowMs - this.movedMs;
    const leftMs = Math.min(this.replayMs - waitedMs, this.endMs - nowMs);
    return Math.max(0, Math.min(leftMs, Math.max(1, waitedMs / 2), pauseMsMax));
  }
}
