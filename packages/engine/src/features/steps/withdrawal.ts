// What a handler can take back: a step that it no longer wants, such as the loser of a race, and a signal that does not
// fit the type that it expects.

import { OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { OutputWriter } from "../output/entries.js";
import { alignChildLater } from "./calls.js";
import { type CostWrite, chargeExecution, type Spending } from "./costs.js";
import { finishStep } from "./finish.js";
import { addStep, changeStep, findStep, nameOf, readStep, timestampMs, workOfRow } from "./records.js";
import { returnSignals } from "./retry.js";
import { hasLostWinner } from "./selection.js";
import { type Run, type Step, stepsOf, stepTable } from "./tables.js";
import { awaitOutcome, offerUnreadSignal } from "./waits.js";

const cancelled = {
  state: StepState.CANCELLED,
  errorReason: "STEP_CANCELLED",
  error: "The handler cancelled the step.",
};
const noSignal = { trigger: WaitTrigger.UNSPECIFIED, triggerName: "", resultJson: "" };

/** Records that the handler has cancelled a step, so that no replay starts it again. */
export function cancelStep(run: Run, write: CostWrite, step: Step | undefined, spending: Spending): void {
  const { name, afterVersion } = write;
  if (step === undefined) addStep(run, name, { ...cancelled, kind: StepKind.RUN, afterVersion });
  else if (step.isOpen) {
    finishStep(run, step, { ...cancelled, ...chargeExecution(run, step, undefined, spending) });
    alignChildLater(run, step);
  } else if (readStep(step).state === StepState.FAILED && readStep(step).handledVersion === 0) {
    // The handler has not received this failure, and a retry must not run the loser of a race again.
    changeStep(run, step, cancelled);
  } else if (readStep(step).trigger === WaitTrigger.SIGNAL && !isFollowed(run, step)) {
    // The signal arrived after the wait had lost its race, but before the handler could say so.
    const { triggerName } = step.load();
    returnSignals(run, [step]);
    changeStep(run, step, { ...cancelled, ...noSignal });
    offerUnreadSignal(run, triggerName);
  }
}

/** Reports whether a step has won a race, or another has started since the handler could have received its result. */
function isFollowed({ s, journal }: Run, step: Step): boolean {
  const { finishedVersion } = readStep(step);
  const name = new Set([nameOf(readStep(step))]);
  const later = stepsOf(s, journal, finishedVersion);
  s.work.archivedBytes += later.length * workOfRow;
  return later.some((one) => readStep(one).afterVersion >= finishedVersion || hasLostWinner(readStep(one), name));
}

/** Returns the wait whose signal a write is about. A resent write finds none, because the wait has changed since. */
function waitWithSignal(run: Run | undefined, { name, afterVersion }: CostWrite): Step | undefined {
  const step = findStep(run, name);
  const r = step && readStep(step);
  return r?.trigger === WaitTrigger.SIGNAL && r.finishedVersion === afterVersion ? step : undefined;
}

export function skipRefusal(run: Run | undefined, write: CostWrite, why: string): Refusal | undefined {
  if (findStep(run, write.name)?.kind !== StepKind.WAIT)
    return refuse("STEP_CHANGED", "its signal cannot be skipped, because it is not a recorded wait.");
  const wait = waitWithSignal(run, write);
  if (wait === undefined || !isFollowed(run!, wait)) return undefined;
  const message = `the job has already gone on with its signal, which no longer fits (${why}). Restore the earlier code, or retry the job from this step.`;
  return refuse("STEP_CHANGED", message);
}

/** Drops the signal that has completed a wait, says so in the job's log, and lets the wait continue. */
export function skipSignal(run: Run, write: CostWrite, why: string): void {
  const { s, row } = run;
  const wait = waitWithSignal(run, write);
  if (wait === undefined) return;
  const { signals, steps, triggerName, resultJson, skippedSignals } = wait.load();
  const { buf, deadlineStart, deadlineEnd } = readStep(wait);
  const deadlineMs = timestampMs(buf, deadlineStart, deadlineEnd);
  const values = referencesOfOwnedRecord(stepTable, wait);
  const value = values.length > 0 ? "a large value" : `the value ${quoted(resultJson)}`;
  const error = `The step skipped the signal ${quoted(triggerName)} with ${value}: ${why}`;
  const open = { state: StepState.OPEN, finishedVersion: 0, finishedAt: undefined };
  changeStep(run, wait, { ...open, ...noSignal, error, skippedSignals: skippedSignals + 1 });
  releaseValues(s, row, values);
  new OutputWriter(s, row).add({ kind: OutputKind.LOG, level: "warn", step: write.name, text: error }).save();
  awaitOutcome(run, wait, { signals, steps, question: "", deadlineMs });
}
