import { budgetJobsMax, writtenBytesMax } from "../limits.js";
import { isTagWorkSpent } from "./job-tags.js";
import type { State } from "./state.js";

/** True if the command has reached `writtenBytesMax`. Jobs that it will add at its end count already. */
export function hasWrittenEnough({ arena, memo, follow }: State): boolean {
  return arena.addedBytes - memo.addedBytesBefore + memo.archivedBytes + follow.w.pos >= writtenBytesMax;
}

/** True if the command must leave further jobs to another one. */
export function isWorkSpent(s: State): boolean {
  return hasWrittenEnough(s) || isTagWorkSpent(s) || s.memo.holdsWalked >= budgetJobsMax;
}
