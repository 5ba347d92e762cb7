// What happens when the hold of an undeleted job ends. An outdated copy may be of a job that has long completed, so it gets its
// unique key and its expiry time only once a person has approved it.

import { HoldKind, UndeleteCause } from "@corvo/gen/corvo/v1/hold_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, refuse } from "@corvo/protocol";
import type { HoldRules } from "../../core/hold-rules.js";
import { enter, leave } from "../../core/lists.js";
import { findJob, findQueue, notFound, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import { dropEndedDependencies, unmetDependencyIds } from "../dependencies/index.js";
import { setMayHaveRun } from "../unique-keys/idempotency.js";
import { holderOfKey, releaseUniqueKey, takeUniqueKey, uniqueKey } from "../unique-keys/index.js";
import { holdFor } from "./holds.js";
import { adoptChildrenLater } from "./workflows.js";

export const undeleteHoldRules: HoldRules = {
  kind: HoldKind.UNDELETED,
  needsDecision: true,
  added(s, row, { undeleteCause: cause }) {
    if (cause !== UndeleteCause.OUTDATED) return;
    releaseUniqueKey(s, row);
    setMayHaveRun(s, row, s.readRequest(row, new EnqueueRequestReader()), true);
  },
  admitRelease(s, row, { undeleteCause: cause }) {
    const { holder } = keyOf(s, row);
    if (cause !== UndeleteCause.OUTDATED || holder === undefined || holder.seq === s.jobs.seq(row)) return undefined;
    const message = `Job "${s.jobId(row)}" cannot run, because job "${formatJobId(holder.createdMs, holder.seq)}" now holds its unique key. Delete one of the two jobs.`;
    return refuse("ALREADY_EXISTS", message);
  },
  ended(s, row, { undeleteCause: cause }, decision) {
    if (decision === "rejected") return;
    if (cause === UndeleteCause.OUTDATED) acceptOutdated(s, row);
    if (cause === UndeleteCause.OUTDATED || cause === UndeleteCause.ORPHANED) adoptChildrenLater(s, row);
    if (cause === UndeleteCause.MISSING_DEPENDENCY) dropEndedDependencies(s, row);
  },
};

/** Returns the queue to which a job's unique key belongs, and the job that holds the key. */
function keyOf(s: State, row: number) {
  const request = s.readRequest(row, new EnqueueRequestReader());
  const queue = findQueue(s, request.buf, request.queueStart, request.queueEnd, tenantOfJob(s, row));
  return { request, queue, holder: queue && holderOfKey(s, queue, uniqueKey(request)) };
}

function acceptOutdated(s: State, row: number): void {
  const { jobs } = s;
  const { request, queue, holder } = keyOf(s, row);
  setMayHaveRun(s, row, request, false);
  if (queue !== undefined && holder === undefined) takeUniqueKey(s, row, queue, request);
  if (jobs.expireMs(row) < 0 && jobs.startedMs(row) === 0) {
    const current = leave(s, row);
    jobs.setExpireMs(row, -jobs.expireMs(row));
    enter(s, row, current, JobState.held);
  }
  // The reviewer may have deleted a dependency because it had already run.
  if (unmetDependencyIds(s, row).some((id) => findJob(s, id, 0, id.length, tenantOfJob(s, row)) === notFound))
    holdFor(s, row, UndeleteCause.MISSING_DEPENDENCY);
}
