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

export const deleteSignals = (jobId: string, name: string) =>
  call(StepService.method.deleteSignals, { jobId, name }, corvo("job", "delete-signals", jobId, name));
