// The reasons for which a job comes back held. Each is a case in which running the job could repeat work or pass a control.

import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { perCommand } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { addHold, continueAfterHold, holdsOf, removeHold } from "../../lifecycle/holds.js";

export const undeleteHoldReasons = {
  outdated:
    "The backup does not show what happened to the job afterwards, so it may have run since. Approve it if it has not, and otherwise delete it.",
  running:
    "The job was running when it was deleted, so its worker may have finished the work. Approve it to let it run again.",
  queueDeleted:
    "The job's queue was paused or limited, and has lost those settings because it was deleted. Set them again, and then approve the job.",
  orphaned:
    "The job's parent no longer waits for it. Undelete the parent if it was deleted too. Otherwise retry the parent if it needs this work, and then approve this job.",
  missingChildren:
    "The job waits for children that are still deleted. Undelete them too, or approve the job to let their steps fail.",
};
type Cause = keyof typeof undeleteHoldReasons;

/** The sequence numbers of the jobs whose holds the current command has ended, so that its response can report them. */
export const releasedJobs = perCommand(() => new Set<number>());

/** Emits no event, because a webhook for `held` would otherwise ask for thousands of reviews at once. */
export function holdFor(s: State, row: number, cause: Cause): void {
  if (!findHold(s, row, cause)) addHold(s, row, { kind: HoldKind.UNDELETED, reason: undeleteHoldReasons[cause] });
}

export function findHold(s: State, row: number, cause: Cause) {
  return holdsOf(s, row).find(
    ({ kind, reason }) => kind === HoldKind.UNDELETED && reason === undeleteHoldReasons[cause],
  );
}

/** Ends a hold whose cause has gone. Returns false if the job does not have it. */
export function release(s: State, row: number, cause: Cause): boolean {
  const hold = findHold(s, row, cause);
  if (hold === undefined) return false;
  removeHold(s, row, hold);
  if (holdsOf(s, row).length === 0) continueAfterHold(s, row);
  releasedJobs(s).add(s.jobs.seq(row));
  return true;
}
