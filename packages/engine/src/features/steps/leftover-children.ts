// The children that are unfinished when their parent completes or continues. They run on, detached. The exceptions are left
// for the parent's end to cancel: the losers of a race, attached children, and those that were started at engine level 1.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { updateFacts } from "../../core/document.js";
import { liveJobRow } from "../../core/resolve.js";
import { ancestorsOf, totalsOf } from "../../lifecycle/ancestors.js";
import { noteChild, pinOfStep } from "./pins.js";
import { changeStep, nameOf, readStep, readStepFacts } from "./records.js";
import { type Run, type Step, stepsOf, workOfRow } from "./tables.js";

function stepsWithChildrenThatRunOn(run: Run): Step[] {
  if (run.journal.children === 0 || run.s.level < 2) return [];
  const steps = stepsOf(run);
  const losers = new Set(steps.flatMap(contendersOf));
  return steps.filter(
    (step) => step.hasChild && readStepFacts(step).childRunsOn && !readStep(step).detached && !losers.has(nameOf(step)),
  );
}

/** Returns the children that a finished wait has listened for. Those that are still unfinished have lost. */
function contendersOf(step: Step): string[] {
  if (step.kind !== StepKind.WAIT || step.isOpen) return [];
  return readStep(step).children;
}

/** Reports whether a child that is to run on has been cancelled with the job, and has not resumed since the job's retry. */
export function hasChildToResume(run: Run): boolean {
  return stepsWithChildrenThatRunOn(run).some((step) => step.isDormant || step.hasStoppedChild);
}

/** Lets go of the children that run on. `hasChildToResume` must be false. */
export function detachChildren(run: Run): void {
  const { s, row, journal } = run;
  const steps = stepsWithChildrenThatRunOn(run);
  if (steps.length === 0) return;
  for (const step of steps) {
    changeStep(run, step, { detached: true });
    journal.children--;
    noteChild(run, step, pinOfStep(step), false);
    updateFacts(s, liveJobRow(s, step.childSeq), { detached: 1 });
    s.work.archivedBytes += workOfRow;
  }
  // The limits of the job and its ancestors go on applying to these children.
  for (const totals of [totalsOf(s, row) ?? [], ancestorsOf(s, row)].flat()) totals.hasIndependent = true;
}
