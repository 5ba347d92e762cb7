// The API calls that act on a job's steps.
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { type Call, call } from "./call.js";
import { corvo, flag } from "./shell.js";

const { retryJob } = JobService.method;

export const signal = (jobId: string, name: string, valueJson: string) =>
  call(StepService.method.signalJob, { jobId, name, valueJson }, corvo("signal", jobId, name || "NAME", valueJson));

/** Returns the call that retries a job from a step, or from the start if no step is given. */
export function retryFrom(jobId: string, fromStep?: string): Call {
  const fromStart = fromStep === undefined;
  const command = corvo("retry", jobId, ...flag("from-step", fromStep), ...flag("from-start", fromStart));
  return call(retryJob, { jobId, fromStep, fromStart }, command);
}
