// `corvo dev --seed` shows an hour of history without faking any number: the server starts with its log time in the
// past, the sample jobs really run while that time is moved forward, and then the clock catches up with the real one.
import type { Clock } from "@corvo/protocol";
import { LogClock } from "@corvo/replica";

interface Alarm {
  atMs: number;
  run(): void;
  /** Cancels the alarm once it has been handed over to the real clock. */
  cancel?(): void;
}

/** A log clock that starts in the past and only moves on request. After `catchUp` it is an ordinary log clock. */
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

  /** Moves log time forward and runs the timers that are due. It never moves backward, or beyond the real time. */
  moveTo(ms: number): void {
    if (this.pastMs === undefined) return;
    const nowMs = Math.max(this.pastMs, Math.min(Math.ceil(ms), super.nowMs()));
    this.pastMs = nowMs;
    for (const alarm of [...this.alarms]) if (alarm.atMs <= nowMs && this.alarms.delete(alarm)) alarm.run();
  }

  /** Jumps to the real time and follows it from now on. */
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
    // A data directory that was used before has its own history.
    if (lastMs > 0) this.catchUp();
    return withoutLeaderMs;
  }

  override stepMs(): number {
    return this.isInPast ? 0 : super.stepMs();
  }
}
