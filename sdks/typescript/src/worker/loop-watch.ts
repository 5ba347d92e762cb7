// Detects from the heartbeat thread that a handler is blocking the worker's event loop.
import type { WorkerCounters } from "./health.js";

const checkMs = 250;
/** An event loop that is blocked for this long is reported. */
const reportMs = 1_000;

/** Watches the event loop of another thread, which counts its turns in `counters`. */
export class LoopWatch {
  private turns = -1;
  private turnedMs = performance.now();
  private checkedMs = performance.now();
  private reported = false;
  private readonly timer = setInterval(() => this.check(), checkMs);

  /** `onSilent` is called once for each silence, with the time of the last turn by `Date.now()`. */
  constructor(
    private readonly counters: WorkerCounters,
    private readonly onSilent: (sinceMs: number) => void,
  ) {}

  get silentMs(): number {
    return this.turns === this.counters.get("turns") ? performance.now() - this.turnedMs : 0;
  }

  private check(): void {
    const nowMs = performance.now();
    const turns = this.counters.get("turns");
    // When this thread is late too, the machine is busy, and the loop is not to blame.
    const late = nowMs - this.checkedMs > 2 * checkMs;
    this.checkedMs = nowMs;
    if (turns !== this.turns || (late && !this.reported)) {
      this.turns = turns;
      this.turnedMs = nowMs;
      this.reported = false;
    } else if (!this.reported && nowMs - this.turnedMs >= reportMs) {
      this.reported = true;
      this.onSilent(Date.now() - (nowMs - this.turnedMs));
    }
  }

  end(): void {
    clearInterval(this.timer);
  }
}
