// The reasons for which a job comes back held. Each is a case in which running the job could repeat work or pass a control.

import {
  type ArchivedJobReader,
  ArchivedJobTag,
  JobDocumentReader,
  JobDocumentTag,
} from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { HoldListSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { HoldKind, UndeleteCause } from "@corvo/gen/corvo/v1/hold_pb.js";
import { perCommand } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { encode, replaceField } from "../../core/tables/bytes.js";
import { addHold, continueAfterHold, holdsIn, holdsOf, removeHold } from "../../lifecycle/holds.js";

export const undeleteHoldReasons = {
  [UndeleteCause.OUTDATED]:
    "The backup does not show what happened to the job afterwards, so it may have run since. Approve it if it has not, and otherwise delete it.",
  [UndeleteCause.RUNNING]:
    "The job was running when it was deleted, so its worker may have finished the work. Approve it to let it run again.",
  [UndeleteCause.QUEUE_DELETED]:
    "The job's queue was paused or limited, and has lost those settings because it was deleted. Set them again, and then approve the job.",
  [UndeleteCause.ORPHANED]:
    "The job's parent no longer waits for it. Undelete the parent if it was deleted too. If it is parked or dead, retry it and then approve this job. Otherwise delete this job, or cancel and approve it if its undos still have to run.",
  [UndeleteCause.STOPPED_CHILD]:
    "The job was interrupted, failed or was cancelled while its parent was deleted. Approve it to let it run again, or reject it to fail its parent's step.",
  [UndeleteCause.SUPERSEDED]:
    "A later job of the same sequence or schedule may have replaced this one. Approve it if it still has to run, and otherwise delete it.",
  [UndeleteCause.MISSING_DEPENDENCY]:
    "The job depends on a job that no longer exists. Approve it to go on without the dependencies that have failed or are gone. To wait for them, first undelete them, and retry those that are dead or cancelled.",
  [UndeleteCause.MISSING_CHILDREN]:
    "The job waits for children that are still deleted. Undelete them too, or approve the job to let their steps fail.",
};
type Cause = keyof typeof undeleteHoldReasons;

export function holdWith(cause: Cause) {
  return { kind: HoldKind.UNDELETED, reason: undeleteHoldReasons[cause], undeleteCause: cause };
}

/** The sequence numbers of the jobs whose holds the current command has ended, so that its response can report them. */
export const releasedJobs = perCommand(() => new Set<number>());

/** Emits no event, because a webhook for `held` would otherwise ask for thousands of reviews at once. */
export function holdFor(s: State, row: number, cause: Cause): void {
  if (!findHold(s, row, cause)) addHold(s, row, holdWith(cause));
}

export function findHold(s: State, row: number, cause: Cause) {
  return holdsOf(s, row).find(({ undeleteCause }) => undeleteCause === cause);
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

/** Adds the hold for an outdated copy to the record of a finished job, where it takes effect if the job is retried. */
export function withOutdatedHold({ buf, documentStart, documentEnd }: ArchivedJobReader): Uint8Array {
  const document = buf.subarray(documentStart, documentEnd);
  const hold = holdWith(UndeleteCause.OUTDATED);
  const holds = encode(HoldListSchema, { holds: [hold, ...holdsIn(new JobDocumentReader().read(document))] });
  return replaceField(buf, ArchivedJobTag.document, replaceField(document, JobDocumentTag.holds, holds));
}
