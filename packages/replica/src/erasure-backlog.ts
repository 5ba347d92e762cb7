// Remembers how long ago the jobs were deleted that a node has yet to erase, so that it can report a late erasure.
// The engine knows that only until the leader requests the erasure, and each node then needs its own time to finish it.

import type { Engine } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";

export class ErasureBacklog {
  /** The monotonic time of the oldest deletion that each unfinished erasure covers, by its `erasureIndex`. */
  private readonly requested = new Map<number, number>();
  /** The monotonic time of the oldest deletion for which no erasure has been requested. */
  private unrequestedMs: number | undefined;
  private seenIndex = 0;

  constructor(
    private readonly clock: Clock,
    /** Returns the current log time. */
    private readonly nowMs: () => number,
  ) {}

  /** Call this every second, and when an erasure was requested. */
  update(
    { erasureIndex, deletedSinceMs }: Pick<Engine, "erasureIndex" | "deletedSinceMs">,
    eraseWithinMs: number,
  ): void {
    const monotonicMs = this.clock.monotonicMs();
    // A node that has just started has not seen the deletion. The leader makes its request after half of the time.
    if (erasureIndex > this.seenIndex)
      this.requested.set(erasureIndex, this.unrequestedMs ?? monotonicMs - eraseWithinMs / 2);
    this.seenIndex = erasureIndex;
    this.unrequestedMs = deletedSinceMs === 0 ? undefined : monotonicMs - (this.nowMs() - deletedSinceMs);
  }

  /** An erasure also does the work of all earlier ones. */
  finish(erasureIndex: number): void {
    for (const index of this.requested.keys()) if (index <= erasureIndex) this.requested.delete(index);
  }

  /** The time since the oldest deletion that has not been erased, or 0 if there is none. */
  get ageMs(): number {
    const deletedMs = this.requested.values().next().value ?? this.unrequestedMs;
    return deletedMs === undefined ? 0 : this.clock.monotonicMs() - deletedMs;
  }
}
