// Releases the jobs that wait for a completed one, oldest first. One job can have 100,000 dependents, so a command
// releases only a few thousand, and the target's timer continues in the next log entries. The completed job may be
// retried or deleted meanwhile, which changes nothing for the edges that it had by then.

import { isWorkSpent } from "../../core/command.js";
import { jobFlag } from "../../core/feature.js";
import { timesParked, unpark } from "../../core/lists.js";
import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { edgesTo, isMet, removeEdge, type Target, targets, unmetDependencies } from "./graph.js";

export const isWaiting = jobFlag(4);

/** What one dependent counts towards `writtenBytesMax`, which lets a command release 4,096. */
const workOfDependent = 4096;

export function releaseDependents(s: State, completedId: string): void {
  const target = targets.find(s, s.tenant.namespace, completedId);
  if (target === undefined) return;
  if (s.level < 2) return releaseAtLevel1(s, target);
  target.lastMet = target.last;
  continueRelease(s, target);
}

export function continueRelease(s: State, target: Target): void {
  for (const edge of edgesTo(s, target)) {
    if (!isMet(edge, target)) return;
    if (isWorkSpent(s)) {
      target.dueMs = Math.max(1, s.logTimeMs);
      return;
    }
    const { seq } = edge;
    removeEdge(s, edge);
    release(s, seq);
    s.work.archivedBytes += workOfDependent;
  }
}

/** Level 1 releases all dependents in one command. */
function releaseAtLevel1(s: State, target: Target): void {
  for (const edge of edgesTo(s, target)) {
    const { seq } = edge;
    edge.remove();
    release(s, seq);
  }
  target.remove();
}

function release(s: State, seq: number): void {
  const row = liveJobRow(s, seq);
  if (row === -1) return;
  unpark(s, row, unmetDependencies);
  if (timesParked(s, row, unmetDependencies) === 0) s.jobs.clearFlag(row, isWaiting);
}
