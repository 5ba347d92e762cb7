// Lets any number of callers wait for a value to change, with one timer for all of them.
import { type Clock, sleep } from "@corvo/protocol";

const pauseMs = 5;
const looksMax = 20;

/** Polls a value every few milliseconds for as long as any caller is waiting for it to change. */
export class SharedPoll {
  private running: Promise<void> | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly value: () => unknown,
  ) {}

  /** Resolves when the polled value has changed, or after 100 ms if it has not. */
  changed(): Promise<void> {
    return (this.running ??= this.poll());
  }

  private async poll(): Promise<void> {
    const before = this.value();
    for (let looks = 0; looks < looksMax; looks++) {
      await sleep(this.clock, pauseMs);
      if (this.value() !== before) break;
    }
    this.running = undefined;
  }
}
