import { RateMeter } from "./rate-meter.js";

const spanMs = 10_000;

/** What happens in a queue per second, over about the last 10 s. Each node measures for itself. */
export class Activity {
  readonly enqueued = new RateMeter(spanMs);
  readonly started = new RateMeter(spanMs);
  readonly completed = new RateMeter(spanMs);
  readonly failed = new RateMeter(spanMs);

  /** Moves the measured times by this much. */
  move(ms: number): void {
    for (const meter of [this.enqueued, this.started, this.completed, this.failed]) meter.move(ms);
  }
}
