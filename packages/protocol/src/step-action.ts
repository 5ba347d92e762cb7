// Decides what a worker has to do when its update of a job's steps is rejected, so that no SDK needs a list of reasons.
import type { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeStepUpdateResult, StepUpdateResultTag } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepAction } from "@corvo/gen/corvo/v1/step_pb.js";
import { putFrameError } from "./frame-error.js";
import type { Refusal } from "./refusal.js";

function actionFor({ code, reason, field = "", retryAfterMs }: Refusal): StepAction {
  const isAboutJob = field === "" || field === "job_id" || field === "fence";
  if (isAboutJob && ["STALE_FENCE", "WRONG_STATE", "NOT_FOUND"].includes(reason)) return StepAction.LEASE_LOST;
  return retryAfterMs || code === "unavailable" ? StepAction.RESEND : StepAction.PARK;
}

/** Writes the fields of the `StepUpdateResult` for an update that was rejected. */
export function putRejectedUpdate(w: Writer, refusal: Refusal): void {
  const action = actionFor(refusal);
  putFrameError(w, StepUpdateResultTag.error, refusal);
  encodeStepUpdateResult(w, { action, retryAfterMs: action === StepAction.RESEND ? refusal.retryAfterMs || 1000 : 0 });
}
