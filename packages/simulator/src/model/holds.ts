// Holds in the model, and the decisions that people make about them.

import { exceedsSharedBudget, stillOverBudget } from "./budgets.js";
import type { CommandOf, Outcome } from "./command.js";
import { joinLimits, unknownLimit } from "./limits.js";
import type { Handlers, Job, State } from "./state.js";
import { ended } from "./workflows.js";

export interface Hold {
  id: string;
  /** A `HoldKind` in lower case. */
  kind: string;
  reason: string;
}

export const decisionCommands: Handlers = { approve: decide, reject: decide, revise: decide };

export const isBudgetHold = ({ kind }: Hold): boolean => ["budget", "job_budget"].includes(kind);
export const needsDecision = ({ kind }: Hold): boolean =>
  ["operator", "handler", "policy", "max_iterations", "max_cost", "rejected"].includes(kind);

export function newHoldId(state: State, job: Job): string {
  const id = `hold_${state.nowMs.toString(36)}_${job.seq.toString(36)}_${(job.holdIds.length + 1).toString(36)}`;
  job.holdIds.push(id);
  return id;
}

export function hold(state: State, job: Job, content: Omit<Hold, "id">): void {
  state.leaveLine(job);
  state.endLease(job);
  job.state = "held";
  job.holds.unshift({ ...content, id: newHoldId(state, job) });
  job.takesMerges = false;
  if (isBudgetHold(job.holds[0])) state.budgetHeld.push(job);
}

function removeHold(job: Job, over: Hold): void {
  job.holds = job.holds.filter((one) => one !== over);
}

/** Ends one hold. A job without other holds goes on waiting for its time, or becomes pending. */
export function endHold(state: State, job: Job, over: Hold): void {
  removeHold(job, over);
  if (isBudgetHold(over)) state.stopReviewing(job);
  if (job.holds.length > 0) return;
  if ((job.dueMs ?? 0) <= state.nowMs) state.makePending(job);
  else job.state = job.failedMs === undefined ? "scheduled" : "retrying";
}

/** Holds a retried job again for what was not settled when it finished. */
export function restoreHolds(state: State, job: Job): void {
  for (const earlier of job.holds.splice(0).reverse())
    if (needsDecision(earlier) || (isBudgetHold(earlier) && stillOverBudget(state, job, earlier)))
      hold(state, job, earlier);
}

const refused = (reason: string, message?: string): Outcome => ({
  kind: "refused",
  code: reason === "NOT_FOUND" ? "not_found" : "failed_precondition",
  reason,
  message,
});

function decide(state: State, command: CommandOf<"approve" | "reject" | "revise">): Outcome {
  const { verb, jobId, holdId, note = "" } = command;
  const job = state.jobs.get(jobId);
  const cannotBe = `job "${jobId}" not found or cannot be ${verb === "approve" ? "approved" : "rejected"} from current state`;
  if (!job) return refused("NOT_FOUND", verb === "revise" ? `job "${jobId}" not found` : cannotBe);
  if (!holdId && job.state !== "held") return refused("WRONG_STATE", verb === "revise" ? undefined : cannotBe);
  const open = ended(job) ? [] : job.holds;
  const decided = holdId ? open.find(({ id }) => id === holdId) : open[0];
  if (!decided) return refused("STALE_HOLD");
  if (verb === "reject") reject(state, job, decided, note);
  else {
    const refusal = command.verb === "revise" ? revise(state, job, decided, command) : approve(state, job, decided);
    if (refusal) return refusal;
  }
  return { kind: "done", status: job.state };
}

function approve(state: State, job: Job, decided: Hold): Outcome | undefined {
  const refusal = releaseRefusal(state, job, decided);
  if (refusal) return refusal;
  if (isBudgetHold(decided)) job.overruled = true;
  if (decided.kind === "failed_sequence") job.attempt = job.attemptsBefore = 0;
  prepareRelease(state, job, decided);
  endHold(state, job, decided);
  return undefined;
}

function releaseRefusal(state: State, job: Job, decided: Hold): Outcome | undefined {
  if (decided.kind === "unknown_limit") return unknownLimit(state, job);
  if (!isBudgetHold(decided) || state.allNamespaces) return undefined;
  const isForbidden = exceedsSharedBudget(state, job);
  return isForbidden ? { kind: "refused", code: "permission_denied", reason: "FORBIDDEN" } : undefined;
}

function prepareRelease(state: State, job: Job, decided: Hold): void {
  if (decided.kind === "unknown_limit" && job.uses.length === 0) joinLimits(state, job);
}

function reject(state: State, job: Job, decided: Hold, note: string): void {
  if (decided.kind !== "rejected") {
    removeHold(job, decided);
    const reason = `a reviewer has rejected the job${decided.reason && ` (${decided.reason})`}`;
    hold(state, job, { kind: "rejected", reason });
  }
  if (note) job.note = note;
  state.die(job, "job rejected");
}

/** Sends a held job back with another payload, another checkpoint or a note. */
function revise(state: State, job: Job, decided: Hold, command: CommandOf<"revise">): Outcome | undefined {
  const { payload, checkpoint, note } = command;
  if (!payload && !checkpoint && !note) return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  const refusal = releaseRefusal(state, job, decided);
  if (refusal) return refusal;
  if (payload) job.payload = payload;
  if (checkpoint) job.checkpoint = checkpoint;
  job.note = note;
  job.revisions++;
  job.attemptsBefore = job.attempt;
  prepareRelease(state, job, decided);
  for (const other of job.holds) if (other !== decided) other.id = newHoldId(state, job);
  endHold(state, job, decided);
  return undefined;
}
