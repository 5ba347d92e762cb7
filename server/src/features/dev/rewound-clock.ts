// Provides the clock with which `corvo dev --seed` creates an hour of real job history. The server starts with its
// clock set in the past, and runs the sample jobs while that clock is moved forward. The clock then jumps to the real
// time.
import type { Clock } from "@corvo/protocol";
import { LogClock } from "@corvo/replica";

interface Alarm {
  atMs: number;
  run(): void;
  /**
   * When the clock jumps from the past to the real time (`catchUp`), each pending alarm becomes a real timer. This
   * function cancels that timer, and is undefined before the jump.
   */
  cancel?(): void;
}

/**
 * A clock for Raft log timestamps that starts in the past and moves only when `moveTo` is called. After `catchUp`, it
 * behaves like an ordinary `LogClock`.
 */
export class RewoundClock extends LogClock {
  /** The time that the clock shows while it is in the past. It is undefined after `catchUp`. */
  private pastMs: number | undefined;
  private readonly alarms = new Set<Alarm>();

  constructor(clock: Clock, rewindMs: number) {
    super(clock);
    this.pastMs = clock.nowMs() - rewindMs;
  }

  get isInPast(): boolean {
    return this.pastMs !== undefined;
  }

  /**
   * Moves the clock forward to the Unix time `ms`, and runs the timers that are due. The clock never moves backward or
   * beyond the real time.
   */
  moveTo(ms: number): void {
    if (this.pastMs === undefined) return;
    const nowMs = Math.max(this.pastMs, Math.min(Math.ceil(ms), super.nowMs()));
    this.pastMs = nowMs;
    for (const alarm of [...this.alarms]) if (alarm.atMs <= nowMs && this.alarms.delete(alarm)) alarm.run();
  }

  /** Sets the clock to the real time. From then on, it runs like a normal clock. */
  catchUp(): void {
    this.pastMs = undefined;
    for (const alarm of this.alarms) alarm.cancel = super.at(alarm.atMs, alarm.run);
    this.alarms.clear();
  }

  override nowMs(): number {
    return this.pastMs ?? super.nowMs();
  }

  override at(atMs: number, run: () => void): () => void {
    if (this.pastMs === undefined || atMs <= this.pastMs) return super.at(atMs, run);
    const alarm: Alarm = { atMs, run };
    this.alarms.add(alarm);
    return () => {
      this.alarms.delete(alarm);
      alarm.cancel?.();
    };
  }

  override leadFrom(lastMs: number): number {
    const withoutLeaderMs = super.leadFrom(lastMs);
    // If the log already has entries, the data directory was used before, so switch to the real time at once.
    if (lastMs > 0) this.catchUp();
    return withoutLeaderMs;
  }

  override stepMs(): number {
    return this.isInPast ? 0 : super.stepMs();
  }
}
