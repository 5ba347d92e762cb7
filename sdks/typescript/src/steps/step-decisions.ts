// Implements `undo` and `keep`, with which a handler that has caught a failure says what becomes of the failed steps.
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { type Call, fingerprintOf, resultOf } from "./step-call.js";
import { failedStepsOf } from "./step-errors.js";

export const undo = (call: Call, error: unknown): Promise<void> => decide(call, "undo", error);
export const keep = (call: Call, error: unknown): Promise<void> => decide(call, "keep", error);

async function decide(call: Call, choice: "undo" | "keep", error: unknown): Promise<void> {
  const steps = failedStepsOf(error).toSorted();
  if (steps.length === 0) throw new TypeError("Pass the StepFailed that you have caught, and rethrow other errors.");
  const wait = choice === "undo" ? { undoSteps: steps } : { keepSteps: steps };
  resultOf(await call.finished(call.startOf(StepKind.WAIT, { wait, fingerprint: fingerprintOf([choice, steps]) })));
}
