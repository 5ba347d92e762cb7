// A piece of the backup's background work. It never runs twice at once, and backs off after a failure.
import type { Clock } from "@corvo/protocol";

/** Runs one function whenever it is polled and its pause has passed, and remembers its last error. */
export class Task {
  /** The current run. It never rejects. */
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

  /** Waits for the current run, and then runs again, even during a pause. */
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
