// Counts the jobs that a bulk action would change or skip, without changing anything. The count considers only each
// job's state, its holds, whether it can run again, and whether it is a workflow whose work the action would leave in
// place.

import { anyState, isMarkedSince, JobState, type Reads } from "@corvo/engine";
import { bulkBlockJobs, bulkFits, formatJobId, isRefusal, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { type Call, Turn } from "@corvo/transport";
import type { Selection } from "@corvo/view";
import { principalOf } from "../../auth/principal.js";
import type { Chosen } from "./by-ids.js";
import { eachJob } from "./each-job.js";
import { type HoldCount, HoldCounts } from "./hold-counts.js";

/**
 * The bulk actions for which a dry run must look at why a job is on hold. The job's state alone does not tell whether
 * one of these actions would affect it.
 */
const actionsOnHolds: readonly string[] = ["cancel", "hold", "approve", "reject"];

/** The bulk actions that run a job again, which its history can rule out. */
const actionsThatRerun: readonly string[] = ["retry", "requeue"];
/** A preview reads the histories of this many jobs, so that it stays fast. It judges the others by their states. */
const historiesMax = 10_000;
/** The number of job IDs that a preview returns as examples. */
const sampleMax = 20;

export interface Action {
  action: string;
  force: boolean;
}

/** Returns a test of whether a bulk action would change the job with a sequence number and a state. */
function eligibility(reads: Reads, action: Action): (seq: number, state: number) => boolean {
  const kept = action.action === "delete" && !action.force ? reads.keptChildren() : undefined;
  // Retention also keeps some completed children, but a deletion needs no force for them.
  return (seq, state) => (state === JobState.completed || !kept?.has(seq)) && allows(reads, action, seq, state);
}

function allows(reads: Reads, { action, force }: Action, seq: number, state: number): boolean {
  const dependsOnHolds = state === JobState.held && actionsOnHolds.includes(action);
  if (!(dependsOnHolds ? reads.holdsAllow(seq, action) : bulkFits[action].includes(state))) return false;
  return force || (action !== "cancel" && action !== "delete") || !reads.needsForce(seq, action);
}

/** Reports whether a job cannot continue, for example because it has rolled back or another job has its unique key. */
function cannotRunAgain(reads: Reads, id: string, archived?: Uint8Array): boolean {
  if (archived && reads.hasLostKey(archived)) return true;
  const options = { asNew: false, fromStep: "" };
  const preview = archived ? reads.previewRetry(archived, options) : reads.previewLiveRetry(parseJobId(id)!, options);
  return preview !== undefined && isRefusal(preview);
}

/** Counts the jobs of a preview that the action would change. The sample has the IDs of those before any others. */
export async function countEligible(
  call: Call,
  reads: Reads,
  archive: FinishedJobs,
  action: Action,
  { seqs, created, states }: Selection,
): Promise<{ eligible: bigint; sample: string[]; holds: HoldCount[] }> {
  const spent = new Set<number>();
  if (actionsThatRerun.includes(action.action)) {
    const first = { seqs: seqs.subarray(0, historiesMax), times: created };
    await eachJob(call, reads, archive, first, ({ id }, i, archived) => {
      if (cannotRunAgain(reads, id, archived)) spent.add(i);
    });
  }
  const isEligible = eligibility(reads, action);
  const turn = new Turn(principalOf(call));
  const changedIds: string[] = [];
  const skippedIds: string[] = [];
  const isDecision = action.action === "approve" || action.action === "reject";
  const holds = new HoldCounts();
  let eligible = 0;
  for (let i = 0; i < seqs.length; i++) {
    const isChanged = !spent.has(i) && isEligible(seqs[i], states[i]);
    if (isChanged) eligible++;
    const hold = isChanged && isDecision ? reads.firstHold(seqs[i]) : undefined;
    if (hold !== undefined) holds.add(hold);
    const ids = isChanged ? changedIds : skippedIds;
    if (ids.length < sampleMax) ids.push(formatJobId(created[i], seqs[i]));
    if (i % bulkBlockJobs === 0) await turn.end();
  }
  const sample = [...changedIds, ...skippedIds].slice(0, sampleMax);
  return { eligible: BigInt(eligible), sample, holds: holds.list() };
}

export async function countDryRun(call: Call, reads: Reads, archive: FinishedJobs, action: Action, chosen: Chosen) {
  const { seqs, states, since, unknown } = chosen;
  const isEligible = eligibility(reads, action);
  let found = 0;
  let affected = 0;
  await eachJob(call, reads, archive, chosen, ({ id, state, document }, i, archived) => {
    found++;
    if (actionsThatRerun.includes(action.action) && cannotRunAgain(reads, id, archived)) return;
    if (since !== undefined && isMarkedSince(reads, document.movedIndex, since.index)) return;
    const expected = states?.[i] ?? anyState;
    const isEdited = since !== undefined && isMarkedSince(reads, document.changedIndex, since.index);
    if (isEligible(seqs[i], state) && (expected === anyState || (expected === state && !isEdited))) affected++;
  });
  const skipped = Object.entries({ not_found: unknown + seqs.length - found, wrong_state: found - affected });
  return {
    affected: BigInt(affected),
    skipped: Object.fromEntries(skipped.filter(([, jobs]) => jobs > 0).map(([reason, jobs]) => [reason, BigInt(jobs)])),
  };
}
