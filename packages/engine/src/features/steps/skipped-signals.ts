// Signals that a handler has received but could not read. It then waits again, in a step that names the skipped one.
//
// Such a wait must not simply time out, because its event may have happened. It parks the job instead, and stays open. After
// a retry, each skipped signal is offered once more, and a wait that has none left to offer times out as usual.

import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import { interruptAndPark } from "./ending.js";
import { changeStep, findStep, nameOf, readStep, readStepFacts, type StepFields } from "./records.js";
import { countAsListed, type Run, type Step } from "./tables.js";

/** The values of `StepFacts.second_offer`. A signal is `due` once it has parked the job, and `over` once it was offered. */
const SecondOffer = { none: 0, due: 1, over: 2 } as const;

export function noteSkip(run: Run, name: string, reason: string): void {
  changeStep(run, findStep(run, name)!, { skipReason: reason || "The handler could not read it." });
}

/** Returns the waits whose signals were skipped on the way to this one, oldest first. */
export function skippedBefore(run: Run, wait: Step): Step[] {
  const skipped: Step[] = [];
  for (let step = continuedBy(run, wait); step !== undefined; step = continuedBy(run, step)) skipped.push(step);
  return countAsListed(run.s, skipped.reverse());
}

function continuedBy(run: Run, wait: Step): Step | undefined {
  const { skippedStep } = readStepFacts(wait);
  return skippedStep === "" ? undefined : findStep(run, skippedStep);
}

function withOffer(run: Run, wait: Step, offer: number): Step[] {
  return skippedBefore(run, wait).filter((step) => readStepFacts(step).secondOffer === offer);
}

/** Reports whether a wait parks its job at its deadline. */
export function parksAtDeadline(run: Run, wait: Step): boolean {
  return withOffer(run, wait, SecondOffer.none).length > 0;
}

export function parkForSkippedSignals(run: Run, wait: Step): void {
  const skipped = withOffer(run, wait, SecondOffer.none);
  for (const step of skipped) changeStep(run, step, { secondOffer: SecondOffer.due });
  const { signal, skipReason } = skipped[0].load();
  const error = `SIGNAL_SKIPPED: Step ${quoted(nameOf(skipped[0]))} would time out, but it has skipped a signal ${quoted(signal)} (${skipReason}). Fix the handler or send a correct signal, and retry the job. The retry offers the skipped signal again.`;
  interruptAndPark(run, error, FailureKind.STEP_MISTAKE);
}

/** Returns the outcome for a wait that gets the oldest signal whose second offer is due. A large value is shared. */
export function offerAgain(run: Run, wait: Step): StepFields | undefined {
  const [step] = withOffer(run, wait, SecondOffer.due);
  if (step === undefined) return undefined;
  changeStep(run, step, { secondOffer: SecondOffer.over });
  const { signal, resultJsonBytes } = readStep(step);
  return { state: StepState.COMPLETED, signal, resultJson: resultJsonBytes.slice(), secondOffer: SecondOffer.over };
}
