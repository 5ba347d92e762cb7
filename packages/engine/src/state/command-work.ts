import { budgetJobsMax, entryWorkOfEvent, tagWorkOfStep, writtenBytesMax } from "../limits.js";
import { isTagWorkSpent } from "./job-tags.js";
import type { State } from "./state.js";

/** True if the command has reached `writtenBytesMax`. Jobs that it will add at its end count already. */
export function hasWrittenEnough({ arena, memo, follow }: State): boolean {
  return arena.addedBytes - memo.addedBytesBefore + memo.archivedBytes + follow.w.pos >= writtenBytesMax;
}

/** What the command that has just run counts towards `entryWorkMax`. The same on all replicas. */
export function workOfCommand({ arena, memo }: State, events: number): number {
  const bytes = arena.addedBytes - memo.addedBytesBefore + memo.archivedBytes + memo.leasedBytes;
  return bytes + events * entryWorkOfEvent + memo.tagWork + (memo.joinedChains?.steps ?? 0) * tagWorkOfStep;
}

/** True if the command must leave further jobs to another one. */
export function isWorkSpent(s: State): boolean {
  return hasWrittenEnough(s) || isTagWorkSpent(s) || s.memo.holdsWalked >= budgetJobsMax;
}
