// What happens when a step finishes: the waits for it complete, the job's attempts start again, and a suspended job
// resumes once enough of the steps that it waits for have finished.

import type { StepRecordInit } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { readDocument, updateFacts } from "../../core/document.js";
import { JobState } from "../../core/tables/job-table.js";
import { resume, suspend, suspendedFlag } from "../../lifecycle/suspension.js";
import { endsWithChild, jobCancelled, noteFinished } from "./cancellation.js";
import { isInTime, listening, stopListening } from "./listeners.js";
import { asHold, awaitedQuestion } from "./questions.js";
import { changeStep, nameOf, readStep } from "./records.js";
import { skipNeedlessUndo } from "./rollback.js";
import type { Run, Step } from "./tables.js";
import { cancellingCalls } from "./undoing-children.js";
import { indexAwaitedSteps } from "./waiting.js";

export function timedOut(): StepRecordInit {
  return { state: StepState.COMPLETED, trigger: WaitTrigger.TIMEOUT };
}

export function triggeredByStep(triggerName: string): StepRecordInit {
  return { state: StepState.COMPLETED, trigger: WaitTrigger.STEP, triggerName };
}

/** Finishes an open step. `outcome` has its new state and the other fields that change. */
export function finishStep(run: Run, step: Step, outcome: StepRecordInit): void {
  const { s, row, journal } = run;
  const isQuestion = step.kind === StepKind.QUESTION;
  const { inserted } = readStep(step);
  const finished = [close(run, step, outcome)];
  const isCancelled = outcome.errorReason === "JOB_CANCELLED";
  // Waits can wait for other waits, so the list grows during the loop.
  for (const one of finished) {
    const name = nameOf(readStep(one));
    for (const wait of listening(run, `step:${name}`)) {
      if (isCancelled && endsWithChild(one)) wait.openChildren--;
      // A step that is cancelled with its job wins no race. The race is cancelled too when no child can win it any more.
      if (!wait.isOpen || (isCancelled && wait.openChildren > 0)) continue;
      const result = isCancelled ? jobCancelled() : isInTime(run, wait) ? triggeredByStep(name) : timedOut();
      finished.push(close(run, wait, result));
    }
  }
  skipNeedlessUndo(run, step);
  // A handler that invents a new step name in every run would otherwise never use up its attempts.
  if (!inserted) resetAttempts(run);
  if (s.jobs.hasFlag(row, suspendedFlag) && (isQuestion || journal.needed <= 0)) resumeOrWait(run);
}

/** Gives a suspended job the state that its steps call for. */
export function resumeOrWait(run: Run): void {
  const { s, row, journal } = run;
  if (journal.needed <= 0) {
    const calls = cancellingCalls(run);
    if (calls.length === 0) return resume(s, row);
    awaitSteps(run, calls, calls.length);
  }
  const question = awaitedQuestion(run);
  suspend(s, row, question && asHold(question));
}

/** Makes a suspended job wait until `count` of these steps have finished, including those that already have. */
export function awaitSteps(run: Run, steps: Step[], count: number): void {
  const { journal } = run;
  journal.suspension++;
  journal.needed = count - steps.filter(({ isOpen }) => !isOpen).length;
  for (const step of steps) step.suspension = journal.suspension;
  indexAwaitedSteps(run, steps);
}

/** Writes a step's outcome, and returns the step. */
function close(run: Run, step: Step, outcome: StepRecordInit): Step {
  if (isAwaited(run, step)) {
    run.journal.needed--;
    run.s.waitingSteps.finish(run.row, nameOf(readStep(step)));
    run.s.feed?.changed(run.row);
  }
  stopListening(run, step);
  changeStep(run, step, outcome);
  noteFinished(run, step);
  return step;
}

/** Reports whether the job is suspended and waiting for this step, possibly among others. */
export function isAwaited({ s, row, journal }: Run, step: Step): boolean {
  return step.isOpen && step.suspension === journal.suspension && s.jobs.hasFlag(row, suspendedFlag);
}

/** Makes the running attempt, or else the next one, count as the job's first. */
export function resetAttempts({ s, row }: Run): void {
  const attemptsBefore = s.jobs.attempt(row) - (s.jobs.state(row) === JobState.active ? 1 : 0);
  if (attemptsBefore !== readDocument(s, row).attemptsBefore) updateFacts(s, row, { attemptsBefore });
}
