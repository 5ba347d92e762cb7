import { AgentConfigReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { asciiWord, commandFlags, limits, type Refusal, refuse, refuseAsInvalid, trimAscii } from "@corvo/protocol";
import { addIteration, IterationStatus } from "../agent/iterations.js";
import { policyAgainst } from "../agent/policies.js";
import { alert, BudgetInt, BudgetNum, OnExceed, perJobBudget } from "../budget/budgets.js";
import { enterUsage } from "../budget/ledger.js";
import { nanosOf, usdText } from "../budget/money.js";
import { spend } from "../budget/spend.js";
import { UsageReport } from "../budget/usage-report.js";
import { noteBytesMax } from "../limits.js";
import { textOf } from "../state/command.js";
import {
  type ArtifactRanges,
  changeDocument,
  cutText,
  type DocumentEdit,
  documentCheckpoint,
  edit,
  reportedBytes,
} from "../state/document.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import { assign, enter, leave } from "../state/lists.js";
import { textRefusal } from "../state/memory-share.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState, Suspicion } from "../tables/job-table.js";
import { finish } from "../transitions/finish.js";
import { keepKey } from "../unique-key.js";

/** Numbers of corvo.v1.AckOutcome. */
export const AckOutcome = {
  acked: 1,
  notFound: 2,
  notActive: 3,
  staleFence: 4,
  refused: 5,
  continued: 6,
  held: 7,
  budgetExceeded: 8,
} as const;

/** True if the ack was accepted. */
export function accepted(outcome: number): boolean {
  return outcome === AckOutcome.acked || outcome === AckOutcome.continued || outcome === AckOutcome.held;
}

/** Fields of an ack: AckRequest, AckBatchItem and other messages with these fields. */
export interface Acknowledgement extends Partial<ArtifactRanges> {
  buf: Uint8Array;
  jobIdStart: number;
  jobIdEnd: number;
  resultJsonStart: number;
  resultJsonEnd: number;
  checkpointJsonStart: number;
  checkpointJsonEnd: number;
  agentStatusStart: number;
  agentStatusEnd: number;
  holdReasonStart: number;
  holdReasonEnd: number;
  hasUsage: boolean;
  usageStart: number;
  usageEnd: number;
  /** Empty or absent: no step status. */
  stepStatusStart?: number;
  stepStatusEnd?: number;
}

/** Result of a successful ack. */
export interface Acknowledged {
  /** `acked`, `continued` or `held`. */
  readonly outcome: number;
  /** Agent jobs: the reason for the hold. */
  readonly holdReason: Uint8Array;
  /** Agent jobs: the current iteration. 0: not an agent job. */
  readonly iteration: number;
}

const completed: Acknowledged = { outcome: AckOutcome.acked, holdReason: nothing(), iteration: 0 };

const request = new EnqueueRequestReader();
const agent = new AgentConfigReader();
const report = new UsageReport();
const facts = new JobFacts();
const encoder = new TextEncoder();

function nothing(): Uint8Array {
  return new Uint8Array(0);
}

/**
 * Acknowledges an active job with a valid lease: it is completed, or an agent job continues or is held. Checks, in this
 * order: 1. `step_status` is valid. 2. `agent_status` is only given for an agent job. 3. It is valid. 4. No budget
 * rejects the ack. A refused ack changes nothing.
 */
export function acknowledge(s: State, row: number, r: Acknowledgement, flags: number): Acknowledged | Refusal {
  const chained = (s.jobs.flags(row) & JobFlag.chained) !== 0;
  if (chained && stepStatus(r) === undefined) {
    const text = `invalid step_status "${textOf(r.buf, r.stepStatusStart!, r.stepStatusEnd!)}"`;
    return refuse("INVALID_STEP_STATUS", text, { field: "step_status" });
  }
  const words = r.agentStatusEnd > r.agentStatusStart;
  if (!words && !r.hasUsage && (s.jobs.flags(row) & JobFlag.agent) === 0) {
    complete(s, row, documentEdit(r, flags, false));
    return completed;
  }
  const status = words ? asciiWord(textOf(r.buf, r.agentStatusStart, r.agentStatusEnd)) : "";
  const isAgent = (s.jobs.flags(row) & JobFlag.agent) !== 0 || configOf(s, row) !== undefined;
  const refusal = statusRefusal(r, status, isAgent) ?? (continues(status) ? noMemoryToContinue(s, row, r) : undefined);
  if (refusal !== undefined) return refusal;
  const queue = s.queues.of(s.jobs.queue(row));
  const hasReport = r.hasUsage && report.read(r.buf, r.usageStart, r.usageEnd);
  const cost = hasReport ? report.costNanos : 0;
  factsOf(s, row, facts);
  if (hasReport) {
    const budget = perJobBudget(s, row, queue);
    const limit = budget === -1 ? Infinity : s.entities.num(budget, BudgetNum.perJob);
    if (facts.costNanos + cost > limit) {
      if (s.entities.int4(budget, BudgetInt.onExceed) === OnExceed.reject) {
        const id = textOf(r.buf, r.jobIdStart, r.jobIdEnd);
        return refuse("BUDGET_EXCEEDED", `per-job budget exceeded for job "${id}"`);
      }
      if (facts.costNanos <= limit) alert(s, row, queue, budget, "per_job", facts.costNanos + cost, limit);
    }
    enterUsage(s, queue, report, true);
    spend(s, row, queue, cost);
    facts.costNanos += cost;
  }
  s.jobs.touch(row);
  if (isAgent) return settleIteration(s, row, r, status, cost, flags);
  const change = documentEdit(r, flags, false);
  change.facts = facts;
  complete(s, row, change);
  return completed;
}

/** The outcome of an item whose ack was refused. */
export function outcomeOf(refusal: Refusal): number {
  return refusal.reason === "BUDGET_EXCEEDED" ? AckOutcome.budgetExceeded : AckOutcome.refused;
}

/** The state of the job for responses. */
export function stateOf({ outcome }: Acknowledged): string {
  return outcome === AckOutcome.acked ? "completed" : outcome === AckOutcome.continued ? "pending" : "held";
}

/**
 * True if the ack ends the chain of the job. Undefined: the step status is invalid. Ignored for a job without a chain.
 */
function stepStatus({ buf, stepStatusStart: start = 0, stepStatusEnd: end = 0 }: Acknowledgement): boolean | undefined {
  if (end === start) return false;
  const status = asciiWord(textOf(buf, start, end));
  return status === "exit" ? true : status === "" || status === "continue" ? false : undefined;
}

/**
 * Result and checkpoint of an ack. An absent result becomes `{}` in RPC; it stays absent in REST, and if the job
 * continues.
 */
function documentEdit(r: Acknowledgement, flags: number, continues: boolean): DocumentEdit {
  const change = edit.clear(r.buf);
  change.exitChain = stepStatus(r) ?? false;
  if (r.resultJsonEnd > r.resultJsonStart) {
    change.resultStart = r.resultJsonStart;
    change.resultEnd = r.resultJsonEnd;
  } else change.resultObject = !continues && (flags & commandFlags.absentResult) === 0;
  if (r.checkpointJsonEnd > r.checkpointJsonStart) {
    change.checkpointStart = r.checkpointJsonStart;
    change.checkpointEnd = r.checkpointJsonEnd;
  }
  if (r.artifactsCount && !continues) change.artifacts = r as ArtifactRanges;
  return change;
}

/** Completes an active job. */
export function complete(s: State, row: number, change: DocumentEdit): void {
  const seq = s.jobs.seq(row);
  const createdMs = s.jobs.createdMs(row);
  keepKey(s, row);
  const attempt = s.jobs.attempt(row);
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  const queue = finish(s, row, JobState.completed, change);
  s.events.add(EventType.completed, seq, createdMs, queue, s.logTimeMs);
  s.events.attempt(attempt, worker);
}

/** True if the job is not completed by an ack with this status. */
function continues(status: string): boolean {
  return status === "continue" || status === "hold";
}

/** Why there is no memory for what the job takes along. A completed job takes none. */
function noMemoryToContinue(s: State, row: number, r: Acknowledgement): Refusal | undefined {
  if (s.freeBytes === Infinity) return undefined;
  const { checkpoint, result } = reportedBytes(s, row);
  return (
    textRefusal(s, row, "checkpoint_json", r.checkpointJsonEnd - r.checkpointJsonStart, checkpoint) ??
    textRefusal(s, row, "result_json", r.resultJsonEnd - r.resultJsonStart, result) ??
    textRefusal(s, row, "hold_reason", r.holdReasonEnd - r.holdReasonStart, 0)
  );
}

function statusRefusal(r: Acknowledgement, status: string, isAgent: boolean): Refusal | undefined {
  if (status === "") return undefined;
  const field = { field: "agent_status" };
  if (!isAgent) {
    const id = textOf(r.buf, r.jobIdStart, r.jobIdEnd);
    return refuseAsInvalid("WRONG_STATE", `job ${id} is not an agent job`, field);
  }
  if (status === "done" || status === "continue" || status === "hold") return undefined;
  return refuse("INVALID_VALUE", `invalid agent_status "${status}"`, field);
}

/** Limits of an agent job. Undefined: it is not one. Valid until the next call. */
export function configOf(s: State, row: number): AgentConfigReader | undefined {
  const address = s.jobs.request(row);
  const start = s.arena.start(address);
  const q = request.read(s.arena.memory(address), start, start + s.arena.length(address));
  return q.hasAgent ? agent.read(q.buf, q.agentStart, q.agentEnd) : undefined;
}

/** Ends one iteration of an agent job. `facts` are those of the job. */
function settleIteration(
  s: State,
  row: number,
  r: Acknowledgement,
  status: string,
  cost: number,
  flags: number,
): Acknowledged {
  const { iteration } = facts;
  const goesOn = continues(status);
  facts.agentCostNanos += cost;
  facts.note = nothing();
  facts.iterationEndsMs = 0;
  facts.attemptsBefore = s.jobs.attempt(row);
  const reason = goesOn ? holdReason(s, row, r, status) : undefined;
  addIteration(s, row, facts, {
    iteration,
    status: !goesOn ? IterationStatus.done : reason === undefined ? IterationStatus.continue : IterationStatus.hold,
    checkpoint:
      r.checkpointJsonEnd > r.checkpointJsonStart
        ? r.buf.slice(r.checkpointJsonStart, r.checkpointJsonEnd)
        : checkpointOf(s, row),
    holdReason: reason ?? nothing(),
    result: r.buf.slice(r.resultJsonStart, r.resultJsonEnd),
    usage: r.buf.slice(r.usageStart, r.usageEnd),
  });
  const result = { holdReason: reason ?? nothing(), iteration: facts.iteration };
  const change = documentEdit(r, flags, goesOn);
  change.facts = facts;
  if (!goesOn) {
    complete(s, row, change);
    return { outcome: AckOutcome.acked, ...result };
  }
  change.hold = reason;
  facts.heldAtMs = reason === undefined ? 0 : s.logTimeMs;
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  const queue = leave(s, row);
  changeDocument(s, row, change);
  s.jobs.setDueMs(row, 0);
  assign(s, row, 0);
  s.jobs.setSuspicion(row, Suspicion.none);
  enter(s, row, queue, reason === undefined ? JobState.pending : JobState.held);
  s.events.add(
    reason === undefined ? EventType.continued : EventType.held,
    s.jobs.seq(row),
    s.jobs.createdMs(row),
    queue,
    s.logTimeMs,
  );
  s.events.attempt(s.jobs.attempt(row), worker);
  if (reason !== undefined) s.events.because(reason);
  s.events.attach(encoder.encode(`{"iteration":${reason === undefined ? facts.iteration : iteration}}`));
  return { outcome: reason === undefined ? AckOutcome.continued : AckOutcome.held, ...result };
}

/**
 * Why an iteration that did not complete the job holds it. Undefined: the next one can start. In this order: 1. The
 * worker requested it. 2. A policy applies. 3. The maximum number of iterations is reached. 4. The maximum cost is
 * reached. After `continue` without a policy, the next iteration counts in any case.
 */
function holdReason(s: State, row: number, r: Acknowledgement, status: string): Uint8Array | undefined {
  const own = r.buf.slice(r.holdReasonStart, cutText(r.buf, r.holdReasonStart, r.holdReasonEnd, noteBytesMax));
  const given = trimAscii(textOf(own, 0, own.length)) === "" ? undefined : own;
  if (status === "hold") return given ?? nothing();
  const policy = policyAgainst(s, row, facts.iteration, facts.agentCostNanos);
  if (policy !== undefined) return given ?? encoder.encode(`approval policy matched: ${policy}`);
  facts.iteration = Math.min(facts.iteration + 1, limits.attemptsMax);
  const config = configOf(s, row)!;
  const maxNanos = nanosOf(config.maxCostUsd);
  if (config.maxIterations > 0 && facts.iteration > config.maxIterations)
    return given ?? encoder.encode(`max_iterations exceeded (${config.maxIterations})`);
  if (maxNanos > 0 && facts.agentCostNanos > maxNanos) {
    return given ?? encoder.encode(`max_cost_usd exceeded (${usdText(facts.agentCostNanos)} > ${usdText(maxNanos)})`);
  }
  return undefined;
}

/** A copy of the current checkpoint of the job. Empty: none. */
export function checkpointOf(s: State, row: number): Uint8Array {
  const stored = documentCheckpoint(s, row);
  if (stored !== undefined) return stored;
  const address = s.jobs.request(row);
  const start = s.arena.start(address);
  const q = request.read(s.arena.memory(address), start, start + s.arena.length(address));
  return q.buf.slice(q.checkpointJsonStart, q.checkpointJsonEnd);
}
