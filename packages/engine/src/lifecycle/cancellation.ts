// Every cause of a cancellation comes through here. A plain job finishes at once. A workflow stays unfinished until it has
// rolled back.

import type { Refusal } from "@corvo/protocol";
import { jobFlag } from "../core/feature.js";
import type { CancelRequest } from "../core/hooks.js";
import type { State } from "../core/state.js";
import { cancelJob } from "./finish.js";
import { mayCancel } from "./holds.js";
import { isWorkflow } from "./suspension.js";

/** Marks a workflow that is going to be dead or cancelled, whatever its state. */
export const cancellingFlag = jobFlag(26);

/** Cancels a job now or later, unless it has passed a point of no return. */
export function requestCancellation(s: State, row: number, request: CancelRequest): Refusal | undefined {
  const deferred = s.hooks.deferCancellation.first(s.jobs.flags(row), s, row, request);
  if (deferred === undefined) cancelJob(s, row, request.cause, request.reason);
  return deferred === true ? undefined : deferred;
}

/** Reports whether a job's holds allow an operator to cancel it. */
export function mayAskToCancel(s: State, row: number): boolean {
  return mayCancel(s, row) || isWorkflow(s, row);
}
