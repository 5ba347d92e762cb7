// Counts the jobs that a bulk action would change or skip, without changing anything. The count considers only each
// job's state, its holds, and whether it is a workflow whose work the action would leave in place.

import { JobState, type Reads } from "@corvo/engine";
import { bulkFits } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import type { Chosen } from "./by-ids.js";
import { eachJob } from "./each-job.js";

/**
 * The bulk actions for which a dry run must look at why a job is on hold. The job's state alone does not tell whether
 * one of these actions would affect it.
 */
const actionsOnHolds: readonly string[] = ["cancel", "hold", "approve", "reject"];

export interface Action {
  action: string;
  force: boolean;
}

/** Returns a test of whether a bulk action would change the job with a sequence number and a state. */
export function eligibility(reads: Reads, action: Action): (seq: number, state: number) => boolean {
  const kept = action.action === "delete" && !action.force ? reads.keptChildren() : undefined;
  // Retention also keeps some completed children, but a deletion needs no force for them.
  return (seq, state) => (state === JobState.completed || !kept?.has(seq)) && allows(reads, action, seq, state);
}

function allows(reads: Reads, { action, force }: Action, seq: number, state: number): boolean {
  const dependsOnHolds = state === JobState.held && actionsOnHolds.includes(action);
  if (!(dependsOnHolds ? reads.holdsAllow(seq, action) : bulkFits[action].includes(state))) return false;
  return force || (action !== "cancel" && action !== "delete") || !reads.needsForce(seq, action);
}

export async function countDryRun(call: Call, reads: Reads, archive: FinishedJobs, action: Action, chosen: Chosen) {
  const { seqs, states, unknown } = chosen;
  const isEligible = eligibility(reads, action);
  let found = 0;
  let affected = 0;
  await eachJob(call, reads, archive, chosen, ({ state }, i) => {
    found++;
    if (isEligible(seqs[i], state) && (states === undefined || states[i] === state)) affected++;
  });
  const skipped = Object.entries({ not_found: unknown + seqs.length - found, wrong_state: found - affected });
  return {
    affected: BigInt(affected),
    skipped: Object.fromEntries(skipped.filter(([, jobs]) => jobs > 0).map(([reason, jobs]) => [reason, BigInt(jobs)])),
  };
}
