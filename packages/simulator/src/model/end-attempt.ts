// The two ways in which a worker ends an attempt in the model: an ack, or a failure with its back-off.

import { agentLimits, agentWord, endIteration } from "./agent.js";
import { countFailure, countSuccess } from "./breakers.js";
import { charge, isReport, nanos, perJobVerdict } from "./budgets.js";
import type { AckItem, AckStatus, Outcome } from "./command.js";
import { hold } from "./holds.js";
import { claimStatus } from "./lease.js";
import { applyReports, strayReport } from "./limits.js";
import type { Job, State } from "./state.js";
import { endReportedLease } from "./stopping.js";

const delayMsMax = 366 * 86_400_000;

export function accepted(status: AckStatus): boolean {
  return status === "acked" || status === "continued" || status === "held";
}

/** Fails a job's attempt, and returns how many attempts are left. If none is left, the job is dead or held. */
export function failAttempt(
  state: State,
  job: Job,
  kind: string,
  error: string,
  backtrace: string,
  { retryAfterMs, final }: { retryAfterMs?: number; final?: boolean } = {},
): number {
  const excuse = final || kind === "lease_expired" ? undefined : countFailure(state, job, error);
  const isExcused = excuse !== undefined && job.maxRetries > 1;
  if (isExcused) job.attemptsBefore++;
  const waitsForKey = isExcused && (excuse === "outage" || job.attempt === job.attemptsBefore);
  const remaining = final ? 0 : Math.max(isExcused ? 1 : 0, job.maxRetries - (job.attempt - job.attemptsBefore));
  state.noteFailure(job, kind, error, backtrace);
  job.suspicion = undefined;
  state.queue(job.queue).failed++;
  if (remaining === 0 && job.flow?.sequence?.holdOnFailure) {
    hold(state, job, { kind: "failed_sequence", reason: "the job failed, and its sequence has hold_on_failure" });
    job.failedMs = state.nowMs;
  } else if (remaining === 0) state.die(job, error);
  else {
    state.endLease(job);
    job.state = "retrying";
    job.failedMs = state.nowMs;
    job.dueMs = state.nowMs + (retryAfterMs ?? (waitsForKey ? 0 : backoffMs(state, job)));
  }
  return remaining;
}

/** Cancels a job whose own worker has ended it. */
export function endAsCancelled(state: State, job: Job): void {
  job.state = "cancelled";
  job.leaseEndsServingMs = undefined;
  job.cancelledMs = state.nowMs;
  state.ended(job, "cancelled");
}

interface Settled {
  status: AckStatus;
  /** The error, if the ack is rejected although its lease is valid. */
  refusal?: Outcome;
  agent?: { state: string; holdReason: string; iteration: number };
}

/**
 * Checks an ack's lease, status and budget, in this order. Then it completes the job, or lets an agent job continue.
 */
export function acknowledge(state: State, item: AckItem, keepAbsentResult: boolean, frameOf?: string): Settled {
  const job = state.jobs.get(item.jobId);
  endReportedLease(state, item.jobId, item.fence, frameOf);
  const lease = claimStatus(state, job, item.fence, frameOf);
  if (!job || lease !== "acked") return { status: lease };
  const word = agentWord(item.agentStatus);
  const stepWord = job.chainSpec ? (item.stepStatus ?? "").trim().toLowerCase() : "";
  const wrong = (message: string, reason = "INVALID_VALUE"): Settled => ({
    status: "refused",
    refusal: { kind: "refused", code: "invalid_argument", reason, message },
  });
  if (!["", "continue", "exit"].includes(stepWord))
    return wrong(`invalid step_status "${stepWord}"`, "INVALID_STEP_STATUS");
  if (word === undefined)
    return wrong(
      `Invalid value "${item.agentStatus?.trim().toLowerCase()}" for "agent_status": use "continue", "hold" or "done".`,
    );
  if (isReport(item.usage)) {
    if (perJobVerdict(state, job, nanos(item.usage.costUsd)) === "reject") {
      const message = `per-job budget exceeded for job "${item.jobId}"`;
      return {
        status: "budget_exceeded",
        refusal: { kind: "refused", code: "invalid_argument", reason: "BUDGET_EXCEEDED", message },
      };
    }
  }
  const refusal = strayReport(job, item.limits);
  if (refusal) return { status: "refused", refusal };
  if (isReport(item.usage)) charge(state, job, item.usage, true);
  applyReports(state, job, item.limits);
  countSuccess(state, job);
  const continues = word === "continue" || word === "hold";
  const held = continues || agentLimits(job) ? endIteration(state, job, item, word) : undefined;
  const result = item.result || (keepAbsentResult || continues ? "" : "{}");
  if (result) job.result = result;
  if (item.checkpoint) job.checkpoint = item.checkpoint;
  const status = !continues ? "acked" : held === undefined ? "continued" : "held";
  job.suspicion = undefined;
  if (status === "continued") state.makePending(job);
  else if (held) hold(state, job, held);
  else {
    state.endLease(job);
    job.state = "completed";
    job.completedMs = state.nowMs;
    state.ended(job, "succeeded", { result, exit: stepWord === "exit" });
  }
  return {
    status,
    agent: agentLimits(job) && {
      state: job.state,
      holdReason: held?.reason ?? "",
      iteration: job.iteration,
    },
  };
}

function backoffMs(state: State, job: Job): number {
  const { retryBaseDelayMs: base, retryMaxDelayMs: max } = job;
  const attempt = job.attempt - job.attemptsBefore;
  const delay =
    { none: 0, fixed: base, linear: base * attempt }[job.retryBackoff] ?? (base === 0 ? 0 : base * 2 ** (attempt - 1));
  const most = Math.min(delay, max > 0 ? max : Infinity, delayMsMax);
  if (job.retryBackoff === "full_jitter") return state.jitterMs(job.seq, attempt, most);
  if (job.retryBackoff !== "equal_jitter") return most;
  const least = Math.floor(most / 2);
  return least + state.jitterMs(job.seq, attempt, most - least);
}
