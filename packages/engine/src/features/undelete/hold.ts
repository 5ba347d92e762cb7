// The hold with which every unfinished job comes back. Its work may have been done since, so it gets its unique key and its
// expiry time only once a person has approved it.

import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { formatJobId, refuse } from "@corvo/protocol";
import type { HoldRules } from "../../core/hold-rules.js";
import { enter, leave } from "../../core/lists.js";
import { findQueueNamed, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import { setMayHaveRun } from "../unique-keys/idempotency.js";
import { holderOfKey, releaseUniqueKey, takeUniqueKey } from "../unique-keys/index.js";

export const undeleteHold = {
  kind: HoldKind.UNDELETED,
  reason:
    "The job was deleted and has been brought back, so its work may have been done in the meantime. Approve it if it still has to run, and otherwise delete it.",
};

export const undeleteHoldRules: HoldRules = {
  kind: HoldKind.UNDELETED,
  needsDecision: true,
  added(s, row) {
    releaseUniqueKey(s, row);
    setMayHaveRun(s, row, s.job(row).request, true);
  },
  admitRelease(s, row) {
    const { holder } = keyOf(s, row);
    if (holder === undefined || holder.seq === s.jobs.seq(row)) return undefined;
    const message = `Job "${s.jobId(row)}" cannot run, because job "${formatJobId(holder.createdMs, holder.seq)}" now holds its unique key. Delete one of the two jobs.`;
    return refuse("ALREADY_EXISTS", message);
  },
  ended(s, row, _hold, decision) {
    if (decision === "rejected") return;
    const { jobs } = s;
    const { request, queue, holder } = keyOf(s, row);
    setMayHaveRun(s, row, request, false);
    if (queue !== undefined && holder === undefined) takeUniqueKey(s, row, queue, request);
    if (jobs.expireMs(row) < 0 && jobs.startedMs(row) === 0) {
      const current = leave(s, row);
      jobs.setExpireMs(row, -jobs.expireMs(row));
      enter(s, row, current, JobState.held);
    }
  },
};

/** Returns the queue to which a job's unique key belongs, and the job that holds the key. */
function keyOf(s: State, row: number) {
  const { request } = s.job(row);
  const queue = findQueueNamed(s, tenantOfJob(s, row), request.queueBytes);
  return { request, queue, holder: queue && holderOfKey(s, queue, request.uniqueKeyBytes) };
}
