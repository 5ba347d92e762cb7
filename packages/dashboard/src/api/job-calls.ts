// The API calls that change one job.
import { JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type Call, call } from "./call.js";
import { corvo, flag, quoted } from "./shell.js";

const { method } = JobService;

/** Returns the call that retries a job, unless it has left the state in which the user saw it. */
export function retry(jobId: string, seen: JobState) {
  const state = JobState[seen].toLowerCase();
  return call(method.retryJob, { jobId, ifState: [state] }, corvo("retry", jobId, ...flag("if-state", state)));
}
export const cancel = (jobId: string, note = "") =>
  call(method.cancelJob, { jobId, note }, corvo("cancel", jobId, ...flag("note", note)));
/** Returns the call that cancels a job with steps at once, so that its handler cannot undo them. */
export const forceCancel = (jobId: string) =>
  call(method.cancelJob, { jobId, force: true }, corvo("cancel", jobId, ...flag("force", true)));
export const hold = (jobId: string, note = "") =>
  call(method.holdJob, { jobId, note }, corvo("job", "hold", jobId, ...flag("note", note)));
/** Returns the call that approves or rejects a hold or a question. `holdId` must be the ID of what the user has seen. */
export function decide(verb: "approve" | "reject", jobId: string, holdId: string, note = ""): Call<{ status: string }> {
  const input = { jobId, holdId, note };
  const command = corvo(verb, jobId, ...flag("hold-id", holdId), ...flag("note", note));
  return verb === "approve" ? call(method.approveJob, input, command) : call(method.rejectJob, input, command);
}
/** Returns the call that sends a held job back to its worker with a note. */
export function revise(
  jobId: string,
  holdId: string,
  note: string,
  from: { fromStep?: string; fromStart?: boolean } = {},
) {
  const flags = [
    ...flag("hold-id", holdId),
    ...flag("from-step", from.fromStep),
    ...flag("from-start", from.fromStart),
  ];
  const command = corvo("reject", jobId, ...flag("revise", true), ...flags, ...flag("note", note));
  return call(method.rejectJob, { jobId, holdId, note, revise: true, ...from }, command);
}
export const move = (jobId: string, queue: string) =>
  call(method.moveJob, { jobId, queue }, corvo("job", "move", jobId, queue || "QUEUE"));
export const remove = (jobId: string) => call(method.deleteJob, { jobId }, corvo("job", "delete", jobId));
export const prefer = (jobId: string) =>
  call(
    method.changeJobPriority,
    { jobId, priority: "critical" },
    `echo ${quoted(jobId)} | ${corvo("bulk", "change_priority", ...flag("priority", "critical"))}`,
  );
