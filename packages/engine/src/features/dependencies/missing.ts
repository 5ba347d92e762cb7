// A job whose dependency was deleted or purged before it completed can never run, so it fails. Retention deletes jobs
// without naming them, and the engine cannot read the archive. So the engine lists the dependencies that are not live,
// and the leader logs a `FailDependentsCommand` for each one that the archive does not have either.

import type { FailDependentsCommand } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { isWorkSpent } from "../../core/command.js";
import { tickJobsMax } from "../../core/limits.js";
import { pageOfNewest } from "../../core/paging.js";
import { findJobById, isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { type Tenant, tenantOf } from "../../core/tenant.js";
import { failWaitingJob } from "../../lifecycle/time.js";
import { edgesTo, type Target, targets } from "./graph.js";

/** Returns one page of the dependencies that have ended, but that still block a job. */
export function endedDependencies(s: State, tenant: Tenant, after: string) {
  return pageOfNewest(s, tenant, targets, { after, max: 500, lookMax: 5000 }, (target) =>
    blockedJobs(s, target, 1).length === 0 ? undefined : { serial: target.serial, jobId: target.key },
  );
}

/** Fails as many of the dependents as fit into one command. The dependency stays listed while there are more. */
export function failDependents(s: State, { serial }: FailDependentsCommand): void {
  const target = targets.bySerial(s, Number(serial));
  if (target === undefined) return;
  const error = encodeUtf8(
    `The job depends on job ${target.key}, which was deleted or purged. Enqueue the job again without that dependency.`,
  );
  for (const seq of blockedJobs(s, target, tickJobsMax)) {
    const row = liveJobRow(s, seq);
    if (row !== -1) failWaitingJob(s, row, FailureKind.DEPENDENCY_MISSING, error);
    if (isWorkSpent(s)) return;
  }
}

/**
 * Returns the sequence numbers of the jobs that wait for a dependency, unless it is live. Held jobs are left to their
 * reviewer, who may be about to undelete the dependency.
 */
function blockedJobs(s: State, target: Target, max: number): number[] {
  const id = encodeUtf8(target.key);
  if (findJobById(s, id, tenantOf(target.namespace)) >= 0) return [];
  const isReleasing = target.first <= target.lastMet;
  if (isReleasing) return [];
  const seqs: number[] = [];
  for (const { seq } of edgesTo(s, target)) {
    const row = liveJobRow(s, seq);
    if (row !== -1 && isVisible(s, row) && s.jobs.state(row) !== JobState.held) seqs.push(seq);
    if (seqs.length === max) break;
  }
  return seqs;
}
