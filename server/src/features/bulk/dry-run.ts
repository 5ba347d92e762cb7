// Counts the jobs that a bulk action would change or skip, without changing anything. The count considers only each
// job's state, its holds, and whether it is a workflow whose work the action would leave in place.

import { JobState, type Reads } from "@corvo/engine";
import { bulkBlockJobs, bulkFits, formatJobId, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { type Call, Turn } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import type { Chosen } from "./by-ids.js";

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
  return (seq, state) => !kept?.has(seq) && allows(reads, action, seq, state);
}

function allows(reads: Reads, { action, force }: Action, seq: number, state: number): boolean {
  const dependsOnHolds = state === JobState.held && actionsOnHolds.includes(action);
  if (!(dependsOnHolds ? reads.holdsAllow(seq, action) : bulkFits[action].includes(state))) return false;
  return force || (action !== "cancel" && action !== "delete") || !reads.needsForce(seq, action);
}

export async function countDryRun(
  call: Call,
  reads: Reads,
  archive: FinishedJobs,
  action: Action,
  { seqs, times, states, unknown }: Chosen,
) {
  const isEligible = eligibility(reads, action);
  let found = 0;
  let affected = 0;
  const count = (i: number, state: number): void => {
    found++;
    if (isEligible(seqs[i], state) && (states === undefined || states[i] === state)) affected++;
  };
  const turn = new Turn(principalOf(call));
  for (let from = 0; from < seqs.length && !call.aborted; from += bulkBlockJobs) {
    const indexBySeq = new Map<number, number>();
    for (let i = from; i < Math.min(from + bulkBlockJobs, seqs.length); i++) {
      const id = parseJobId(formatJobId(times[i], seqs[i]))!;
      const live = reads.findLive(id);
      if (live !== undefined) count(i, live.state);
      else if (reads.finishedSeq(id) !== undefined) indexBySeq.set(seqs[i], i);
      await turn.end();
    }
    await archive.findEach(
      [...indexBySeq.keys()],
      ({ seq, bytes, place }) => {
        const i = indexBySeq.get(seq)!;
        const job = reads.readArchived(bytes, place);
        if (job?.id === formatJobId(times[i], seq)) count(i, job.state);
      },
      () => {}, // A damaged job counts as not found.
    );
  }
  const skipped = Object.entries({ not_found: unknown + seqs.length - found, wrong_state: found - affected });
  return {
    affected: BigInt(affected),
    skipped: Object.fromEntries(skipped.filter(([, jobs]) => jobs > 0).map(([reason, jobs]) => [reason, BigInt(jobs)])),
  };
}
