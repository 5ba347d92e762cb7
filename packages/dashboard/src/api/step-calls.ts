// The API calls that act on a job's steps.
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { call } from "./call.js";
import { corvo } from "./shell.js";

export const signal = (jobId: string, name: string, valueJson: string) =>
  call(
    StepService.method.signalJob,
    { jobId, name, valueJson },
    corvo("job", "signal", jobId, name || "NAME", valueJson),
  );

/** Returns the call that deletes the unread signals of a name, unless there are more than the user saw. */
export const deleteSignals = (jobId: string, name: string, maxSignals: number) =>
  call(StepService.method.deleteSignals, { jobId, name, maxSignals }, corvo("job", "delete-signals", jobId, name));
