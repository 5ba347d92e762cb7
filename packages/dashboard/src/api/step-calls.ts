// The API calls that act on a job's steps.
import { JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { call } from "./call.js";
import { corvo, flag } from "./shell.js";

const { retryJob } = JobService.method;

export const signal = (jobId: string, name: string, valueJson: string) =>
  call(
    StepService.method.signalJob,
    { jobId, name, valueJson },
    corvo("job", "signal", jobId, name || "NAME", valueJson),
  );

export const deleteSignals = (jobId: string, name: string) =>
  call(StepService.method.deleteSignals, { jobId, name }, corvo("job", "delete-signals", jobId, name));

/** Which steps a retry runs again. See `RetryJobRequest`. */
export interface RetryChoice {
  fromStep?: string;
  asNew?: boolean;
}

/** The server rejects the retry if the job is no longer in the state that the user has `seen`. */
export function retrySteps(jobId: string, seen: JobState, choice: RetryChoice) {
  const state = JobState[seen].toLowerCase();
  const flags = [...flag("if-state", state), ...flag("as-new", choice.asNew), ...flag("from-step", choice.fromStep)];
  return call(retryJob, { jobId, ifState: [state], ...choice }, corvo("retry", jobId, ...flags));
}
