// Decides in which state each job of a bulk action must still be when its turn comes. The engine skips a job that is in
// another state, or that has been moved, has run or has got a new hold since it was selected.

import { JobState, jobStateNames, type QueriedJob, type Reads, seenRefusal } from "@corvo/engine";
import type { BulkRequest } from "@corvo/gen/corvo/v1/bulk_pb.js";
import type { FinishedJobs } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import type { Chosen } from "./by-ids.js";
import { eachJob } from "./each-job.js";

const finishedStates: readonly string[] = ["completed", "dead", "cancelled"];

const isDecision = (action: string): boolean => action === "approve" || action === "reject";

/**
 * Reports whether an action skips the jobs that change after a filter with these states has found them. A filter with
 * several unfinished states means to catch jobs that are moving between them, such as all jobs that could still run.
 */
export function skipsChangedJobs(action: string, states: readonly string[]): boolean {
  if (isDecision(action) || action === "retry" || action === "requeue") return true;
  return states.length > 0 && states.filter((state) => !finishedStates.includes(state)).length <= 1;
}

/**
 * Returns the state of each job that was selected by its ID, or 0 for a job that the request rules out. Returns undefined
 * if the action applies to the jobs in whatever state they are.
 */
export async function expectedStates(
  call: Call,
  reads: Reads,
  archive: FinishedJobs,
  { action, ifState, seen }: BulkRequest,
  chosen: Chosen,
): Promise<Uint8Array | undefined> {
  if (ifState.length === 0 && seen.length === 0 && action !== "retry")
    return isDecision(action) ? new Uint8Array(chosen.seqs.length).fill(JobState.held) : undefined;
  const seenById = new Map(seen.map((job) => [job.id, job]));
  const isMeant = (job: QueriedJob): boolean => {
    const before = seenById.get(job.id);
    if (before !== undefined && seenRefusal(before, job) !== undefined) return false;
    if (ifState.length > 0) return ifState.includes(jobStateNames[job.state]);
    return action !== "retry" || job.state !== JobState.completed;
  };
  const states = new Uint8Array(chosen.seqs.length);
  await eachJob(call, reads, archive, chosen, (job, i) => {
    if (isMeant(job)) states[i] = job.state;
  });
  return states;
}
