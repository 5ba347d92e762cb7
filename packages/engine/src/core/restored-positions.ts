// After a restore, clients may still hold positions that the backup does not know: fencing tokens, log indexes, and the
// numbers of events and of output entries. All of them continue above one floor, so that none is ever used twice.
//
// IDs need no floor, because they contain their creation time. The cursors of steps contain a fencing token.

import type { State } from "./state.js";

/** On average, no position advances by a million per second, so none overtakes a floor that is derived from the clock. */
const positionsPerMs = 1024;
/**
 * The clock reaches this value in the year 2109. The cap leaves half of the safe integers unused, even if a clock is
 * wrong.
 */
const floorMax = 2 ** 52;
/** To use this many positions, a cluster would have to lease a million jobs per second for an hour. */
const positionsSkipped = 2 ** 32;

/**
 * Returns the number above which positions continue after a restore at this time. It is derived from the clock, because
 * a backup does not know how often it has been restored. `used` is the last position of the server that is being
 * replaced, if there is one.
 */
export function positionFloorAt(nowMs: number, used = 0): number {
  return floorAbove(used, Math.min(Math.floor(nowMs) * positionsPerMs, floorMax));
}

/** Returns `floor` if it is above `used`. Otherwise a clock is wrong, and a number far above `used` is returned. */
function floorAbove(used: number, floor: number): number {
  return used < floor ? floor : used + positionsSkipped;
}

/** Returns the highest position in use. A job's output advances more slowly than `positionsSkipped` allows for. */
export function lastPosition(s: State): number {
  return Math.max(s.lastFence, s.appliedIndex, s.events.lastSeq);
}

/** Moves all positions to the floor. A job's output follows when the job next writes to it. */
export function jumpPositions(s: State, floor: number): void {
  const position = floorAbove(lastPosition(s), floor);
  s.lastFence = s.appliedIndex = s.events.restoredPosition = position;
  s.events.skipTo(position);
  s.restoredSeq = s.lastSeq;
}
