// Completes jobs that workers acknowledge, alone or in batches. A feature can reject an ack, or keep the job running.

import { putBytes, putInt32, putPackedInt32, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  AckBatchItemReader,
  AckBatchRequestReader,
  AckBatchResponseTag,
  AckRequestReader,
  AckRequestTag,
  AckResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, isRefusal, limits, type Refusal, refuse, rejectAsInvalid } from "@corvo/protocol";
import { type Command, isWorkSpent, listTooLong } from "../core/command.js";
import { type AckFields, changeDocument, DocumentEdit, updateFacts } from "../core/document.js";
import { type Acknowledged, always } from "../core/hooks.js";
import { noteBytesMax } from "../core/limits.js";
import { findClaimedJob, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { noBytes, truncateText } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { cancellingFlag } from "./cancellation.js";
import { endJob, settledState } from "./finish.js";
import { applyReports, isStaleLease, staleFence } from "./leases.js";
import { endReportedLease } from "./stopping.js";

/** The values of `corvo.v1.AckOutcome`. */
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

/** Reports whether an outcome means that the ack was accepted. */
export function accepted(outcome: number): boolean {
  return outcome === AckOutcome.acked || outcome === AckOutcome.continued || outcome === AckOutcome.held;
}

/** Returns the outcome for an item whose ack was rejected. */
export function outcomeOf(refusal: Refusal): number {
  return refusal.reason === "BUDGET_EXCEEDED" ? AckOutcome.budgetExceeded : AckOutcome.refused;
}

const reader = new AckRequestReader();

/** Completes a job, or finishes one iteration of an agent job. The job must be active and the lease must be current. */
export function ack(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.jobIdEnd === r.jobIdStart) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const row = findClaimedJob(s, c.buf, r.jobIdStart, r.jobIdEnd);
  if (row < 0 || s.jobs.state(row) !== JobState.active) endReportedLease(s, r);
  if (row === notFound || (row < 0 && c.isLookedUp && !c.hasRecord))
    return rejectAsInvalid("NOT_FOUND", `job ${r.jobId} not found`);
  if (row < 0 || s.jobs.state(row) !== JobState.active)
    return rejectAsInvalid("WRONG_STATE", `job ${r.jobId} is not active`);
  if (isStaleLease(s, row, r)) return staleFence(s, r.jobId, r);
  if (r.agentStatusEnd === r.agentStatusStart) {
    r.agentStatusStart = r.ackStatusStart;
    r.agentStatusEnd = r.ackStatusEnd;
  }
  const acknowledged = acknowledge(s, row, r, c.flags);
  if (isRefusal(acknowledged)) return acknowledged;
  const { holdReason, iteration } = acknowledged;
  if (!s.needsResponse || iteration === 0) return undefined;
  putText(s.out, AckResponseTag.state, settledState(s, row, JobState.completed));
  if (holdReason.length > 0) putBytes(s.out, AckResponseTag.holdReason, holdReason);
  putInt32(s.out, AckResponseTag.iteration, iteration);
  return undefined;
}

const batch = new AckBatchRequestReader();
const item = new AckBatchItemReader();
const outcomes = new Int32Array(limits.itemsMax);

/** Acknowledges many jobs, each with its own outcome. If that is too much work, it stops early (see `remainderOf`). */
export function ackBatch(s: State, c: Command): Refusal | undefined {
  const r = batch.read(c.buf, c.start, c.end);
  if (r.itemsCount === 0) return refuse("REQUIRED", "items is required", { field: "items" });
  if (r.itemsCount > limits.itemsMax) return listTooLong("items", r.itemsCount);
  for (let i = 0; i < r.itemsCount; i++) {
    item.read(r.buf, r.itemsStart[i], r.itemsEnd[i]);
    if (item.jobIdEnd === item.jobIdStart)
      return refuse("REQUIRED", "job_id is required", { field: `items[${i}].job_id` });
  }
  let acked = 0;
  let i = 0;
  for (; i < r.itemsCount && (i === 0 || !isWorkSpent(s)); i++) {
    const outcome = ackItem(s, item.read(r.buf, r.itemsStart[i], r.itemsEnd[i]), c.flags, 0, 0);
    outcomes[i] = typeof outcome === "number" ? outcome : outcomeOf(outcome);
    if (accepted(outcomes[i])) acked++;
  }
  if (i < r.itemsCount) s.work.stoppedAfter = i;
  if (!s.needsResponse) return undefined;
  if (acked > 0) putInt32(s.out, AckBatchResponseTag.acked, acked);
  putPackedInt32(s.out, AckBatchResponseTag.outcomes, outcomes, i);
  return undefined;
}

/**
 * Acknowledges one item of a batch or frame, and returns its `AckOutcome` or an error. `workerStart` and `workerEnd`
 * locate the frame's worker ID, which identifies the lease if the item has no fencing token.
 */
export function ackItem(
  s: State,
  r: AckBatchItemReader,
  flags: number,
  workerStart: number,
  workerEnd: number,
): number | Refusal {
  if (r.jobIdEnd === r.jobIdStart) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const row = findClaimedJob(s, r.buf, r.jobIdStart, r.jobIdEnd);
  if (row < 0 || s.jobs.state(row) !== JobState.active) {
    endReportedLease(s, r, workerStart, workerEnd);
    return row === notFound ? AckOutcome.notFound : AckOutcome.notActive;
  }
  if (isStaleLease(s, row, r, workerStart, workerEnd)) {
    s.measured.staleFences++;
    return AckOutcome.staleFence;
  }
  const acknowledged = acknowledge(s, row, r, flags);
  return "refused" in acknowledged ? acknowledged : acknowledged.outcome;
}

const completed: Acknowledged = { outcome: AckOutcome.acked, holdReason: noBytes, iteration: 0 };

const postponed: Acknowledged = { outcome: AckOutcome.held, holdReason: noBytes, iteration: 0 };

/** Applies the ack of an active job whose lease was checked. A rejected ack changes nothing. */
export function acknowledge(s: State, row: number, r: AckFields, flags: number): Acknowledged | Refusal {
  const { hooks } = s;
  const mask = r.hasUsage || r.hasAgentStatus ? always : s.jobs.flags(row);
  const refusal = (mask === 0 ? undefined : hooks.admitAck.first(mask, s, row, r)) ?? applyReports(s, row, r);
  if (refusal !== undefined) return refusal;
  const postpone = mask === 0 ? undefined : hooks.postponeAck.first(mask, s, row, r);
  if (postpone !== undefined) {
    // The handler will end again, so only what it has spent counts.
    const spent = new DocumentEdit();
    hooks.recordAck.each(mask, s, row, r, spent);
    s.jobs.touch(row);
    changeDocument(s, row, spent);
    postpone();
    return postponed;
  }
  if (r.hasResultError && !s.jobs.hasFlag(row, cancellingFlag))
    updateFacts(s, row, { resultError: truncateText(r.resultErrorBytes, noteBytesMax) });
  s.queueOfJob(row).scheduler?.succeeded(row, s.jobs.failedMs(row) !== 0);
  const change = documentEdit(r, flags);
  if (mask !== 0) {
    hooks.recordAck.each(mask, s, row, r, change);
    // A handler cannot catch a cancellation, so its job neither continues nor is held.
    const isCancelled = s.jobs.hasFlag(row, cancellingFlag);
    const handled = isCancelled ? undefined : hooks.handleAck.first(mask, s, row, r, change);
    if (handled !== undefined) return handled;
  }
  endJob(s, row, { state: JobState.completed, change });
  return completed;
}

/** Collects the result, checkpoint and artifacts of an ack. A missing result becomes `{}` in RPC, but not in REST. */
export function documentEdit(r: AckFields, flags: number): DocumentEdit {
  const change = new DocumentEdit();
  change.ack = r;
  if (r.hasResultJson) change.result = r.resultJsonBytes;
  else change.resultObject = (flags & commandFlags.absentResult) === 0 && !r.hasResultError;
  if (r.hasCheckpointJson) change.checkpoint = r.checkpointJsonBytes;
  if (r.artifactsCount || r.codeqErrorEnd) change.report = r;
  return change;
}

/** Encodes what a job still needs from its ack if it completes later, as an `AckRequest`. */
export function encodeOutcome(ack: AckFields): Uint8Array {
  const w = new Writer(256);
  putBytes(w, AckRequestTag.resultJson, ack.resultJsonBytes);
  putBytes(w, AckRequestTag.stepStatus, ack.stepStatusBytes ?? noBytes);
  if (ack.codeqErrorEnd) putBytes(w, AckRequestTag.codeqError, ack.codeqErrorBytes!);
  for (const artifact of ack.artifactsBytes ?? []) putBytes(w, AckRequestTag.artifacts, artifact);
  return w.view();
}
