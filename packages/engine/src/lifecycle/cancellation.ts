// Every cause of a cancellation comes through here. A plain job finishes at once. A workflow stays unfinished until it has
// rolled back.

import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Refusal } from "@corvo/protocol";
import { DocumentEdit } from "../core/document.js";
import { jobFlag } from "../core/feature.js";
import type { CancelRequest } from "../core/hooks.js";
import type { State } from "../core/state.js";
import { encodeUtf8 } from "../core/tables/bytes.js";
import { JobState } from "../core/tables/job-table.js";
import { finish } from "./finish.js";
import { mayCancel } from "./holds.js";
import { revokeLease } from "./stopping.js";
import { isWorkflow } from "./suspension.js";

/** Marks a workflow that is going to be dead or cancelled, whatever its state. */
export const cancellingFlag = jobFlag(26);

/** Cancels a job now or later, unless it has passed a point of no return. */
export function requestCancellation(s: State, row: number, request: CancelRequest): Refusal | undefined {
  const deferred = s.hooks.deferCancellation.first(s.jobs.flags(row), s, row, request);
  if (deferred !== undefined) return deferred === true ? undefined : deferred;
  revokeLease(s, row, StopCause.CANCELLED);
  const change = new DocumentEdit();
  const reason = request.reason === undefined ? undefined : encodeUtf8(request.reason);
  change.setFacts({ cancelCause: request.cause, ...(reason && { releaseReason: reason }) });
  finish(s, row, JobState.cancelled, change);
  if (reason !== undefined) s.events.setReason(reason);
  return undefined;
}

/** Reports whether a job's holds allow an operator to cancel it. */
export function mayAskToCancel(s: State, row: number): boolean {
  return mayCancel(s, row) || isWorkflow(s, row);
}
