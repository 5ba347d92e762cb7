// Tells whether a job has changed since a person saw it, so that their action does no more than they meant. A request
// for one job says what was seen. An action on many jobs says when they were seen, as a log index.

import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { SeenJob } from "@corvo/gen/corvo/v1/job_pb.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import { jobStateNames } from "../core/tables/job-table.js";
import type { QueriedJob } from "./queried-job.js";

/**
 * Reports whether a job's mark, such as its `movedIndex`, was set after the log index `since`. A restored job can have a
 * mark from another log, which is ahead of this one.
 */
export function isMarkedSince(log: { appliedIndex: number }, mark: number, since: number): boolean {
  return mark > since && mark <= log.appliedIndex;
}

/** Returns the error for an action on a job that differs from what was seen. */
export function seenRefusal(seen: SeenJob, job: QueriedJob): Refusal | undefined {
  const change = changeSince(seen, job);
  if (change === undefined) return undefined;
  return refuse("WRONG_STATE", `Job "${job.id}" was left alone, because ${change}. Look at it again.`, {
    field: "seen",
  });
}

function changeSince(seen: SeenJob, job: QueriedJob): string | undefined {
  const state = jobStateNames[job.state];
  if (seen.state !== "" && seen.state !== state) return `it is ${state} instead of ${seen.state}`;
  if (seen.queue !== "" && seen.queue !== job.queue) return `it has moved to the queue ${quoted(job.queue)}`;
  const hasOtherStart = seen.startedAt !== undefined && timestampMs(seen.startedAt) !== job.startedMs;
  if (hasOtherStart || (seen.attempt ?? job.attempt) !== job.attempt) return "it has run again in the meantime";
  if (seen.holdId !== "" && seen.holdId !== job.holds[0]?.id) return "it has another hold";
  const { undoneCount, changedIndex } = job.document;
  if (Number(seen.changedIndex ?? changedIndex) !== changedIndex) return "someone has changed it in the meantime";
  if ((seen.undoneCount ?? undoneCount) !== undoneCount) return "its rollback has gone on";
  return undefined;
}
