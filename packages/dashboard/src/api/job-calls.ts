// The API calls that change one job.
import { JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type Call, call } from "./call.js";
import { corvo, flag, quoted } from "./shell.js";

const { method } = JobService;

/** How a retry differs from one that continues the job. See `RetryJobRequest`. */
export interface RetryChoice {
  asNew?: boolean;
  fromStep?: string;
  skipUndo?: boolean;
}

/** Returns the call that retries a job, unless it has left the state in which the user saw it. */
export function retry(jobId: string, seen: JobState, choice: RetryChoice = {}) {
  const state = JobState[seen].toLowerCase();
  const flags = [
    ...flag("if-state", state),
    ...flag("as-new", choice.asNew),
    ...flag("from-step", choice.fromStep),
    ...flag("skip-undo", choice.skipUndo),
  ];
  return call(method.retryJob, { jobId, ifState: [state], ...choice }, corvo("retry", jobId, ...flags));
}
export const cancel = (jobId: string, note = "") =>
  call(method.cancelJob, { jobId, note }, corvo("cancel", jobId, ...flag("note", note)));
/** Returns the call that cancels a workflow at once, and leaves its work in place. */
export const forceCancel = (jobId: string) =>
  call(method.cancelJob, { jobId, force: true }, corvo("cancel", jobId, ...flag("force", true)));
/** Returns the call that rolls a workflow back although it has passed a point of no return. */
export const undoAnyway = (jobId: string) =>
  call(method.cancelJob, { jobId, undoAnyway: true }, corvo("cancel", jobId, ...flag("undo-anyway", true)));
export const hold = (jobId: string, note = "") =>
  call(method.holdJob, { jobId, note }, corvo("job", "hold", jobId, ...flag("note", note)));
/** Returns the call that approves or rejects a hold or a question. `holdId` must be the ID of what the user has seen. */
export function decide(verb: "approve" | "reject", jobId: string, holdId: string, note = ""): Call<{ status: string }> {
  const input = { jobId, holdId, note };
  const command = corvo(verb, jobId, ...flag("hold-id", holdId), ...flag("note", note));
  return verb === "approve" ? call(method.approveJob, input, command) : call(method.rejectJob, input, command);
}
/** Returns the call that sends a held job back to its worker with a note. */
export function revise(jobId: string, holdId: string, note: string) {
  const command = corvo("reject", jobId, ...flag("revise", true), ...flag("hold-id", holdId), ...flag("note", note));
  return call(method.rejectJob, { jobId, holdId, note, revise: true }, command);
}
export const move = (jobId: string, queue: string) =>
  call(method.moveJob, { jobId, queue }, corvo("job", "move", jobId, queue || "QUEUE"));
/** Returns the call that deletes a job, unless it has left the state in which the user saw it. */
export function remove(jobId: string, seen: JobState, force = false) {
  const state = JobState[seen].toLowerCase();
  const command = corvo("job", "delete", jobId, ...flag("if-state", state), ...flag("force", force));
  return call(method.deleteJob, { jobId, ifState: [state], force }, command);
}
export const prefer = (jobId: string) =>
  call(
    method.changeJobPriority,
    { jobId, priority: "critical" },
    `echo ${quoted(jobId)} | ${corvo("bulk", "change_priority", ...flag("priority", "critical"))}`,
  );
