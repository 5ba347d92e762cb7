import { putInt32, putPackedInt32 } from "@corvo/gen/corvo/fast/runtime.js";
import { AckBatchItemReader, AckBatchRequestReader, AckBatchResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import type { Command } from "../state/command.js";
import { isWorkSpent } from "../state/command-work.js";
import { findClaimedJob, notFound } from "../state/resolve.js";
import { isOtherLease } from "../state/stale-fence.js";
import type { State } from "../state/state.js";
import { JobState } from "../tables/job-table.js";
import { AckOutcome, accepted, acknowledge, outcomeOf } from "./acknowledge.js";

const reader = new AckBatchRequestReader();
const item = new AckBatchItemReader();
const outcomes = new Int32Array(limits.itemsMax);

/** Acknowledges many jobs. Each item has its own outcome. It may stop early: see `restOf`. */
export function ackBatch(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.itemsCount === 0) return refuse("REQUIRED", "items is required", { field: "items" });
  if (r.itemsCount > limits.itemsMax)
    return refuse("TOO_LARGE", `more than ${limits.itemsMax} items`, { field: "items" });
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
  if (i < r.itemsCount) s.memo.stoppedAfter = i;
  if (!s.answering) return undefined;
  if (acked > 0) putInt32(s.out, AckBatchResponseTag.acked, acked);
  putPackedInt32(s.out, AckBatchResponseTag.outcomes, outcomes, i);
  return undefined;
}

/**
 * Handles one item of a batch or frame, which may name the worker. Checks, in this order: 1. The ID is valid. 2. The
 * job exists. 3. It is active. 4. The lease matches. 5. Those of `acknowledge`.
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
  if (row === notFound) return AckOutcome.notFound;
  if (row < 0 || s.jobs.state(row) !== JobState.active) return AckOutcome.notActive;
  if (isOtherLease(s, row, r, workerStart, workerEnd)) {
    s.measured.staleFences++;
    return AckOutcome.staleFence;
  }
  const acknowledged = acknowledge(s, row, r, flags);
  return "refused" in acknowledged ? acknowledged : acknowledged.outcome;
}
