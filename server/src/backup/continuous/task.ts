// Runs a recurring background task of the continuous backup. A task never runs concurrently with itself, and backs off
// after a failure.
import type { Clock } from "@corvo/protocol";

/**
 * Runs the function `work` when `poll` is called, unless it is still running or the pause after its last run has not
 * yet passed. It also remembers the last run's error.
 */
export class Task {
  /** The promise of the run in progress, if there is one. The promise never rejects. */
  running: Promise<void> | undefined;
  /** Why the last run failed, if it did. */
  error: Error | undefined;
  private failures = 0;
  /** The monotonic time before which `poll` does nothing. */
  private dueMs = 0;

  constructor(
    private readonly clock: Clock,
    private readonly pauses: { afterSuccessMs?: number; afterFailureMsMax: number },
    private readonly work: () => Promise<void>,
  ) {}

  /** Starts a run if one is due. */
  poll(): void {
    if (this.clock.monotonicMs() >= this.dueMs) this.running ??= this.runOnce();
  }

  /** Waits for the current run to finish, and then runs the task again, even if the next run is not due yet. */
  async run(): Promise<void> {
    await this.running;
    await (this.running ??= this.runOnce());
  }

  private async runOnce(): Promise<void> {
    const { afterSuccessMs = 0, afterFailureMsMax } = this.pauses;
    this.error = await this.work().then(
      () => undefined,
      (cause: Error) => cause,
    );
    this.failures = this.error ? this.failures + 1 : 0;
    const pauseMs = this.error ? Math.min(125 * 2 ** this.failures, afterFailureMsMax) : afterSuccessMs;
    this.dueMs = this.clock.monotonicMs() + pauseMs;
    this.running = undefined;
  }
}
