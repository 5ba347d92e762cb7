// A setback is an outcome after which a handler may undo its earlier work: a failure or a cancellation that it has handled,
// or a wait in vain. A cancellation protects the steps that follow one, and a retry is careful about removing them.

import type { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";

/** A handler often undoes its work after a rejection or a timeout, although it gets no error. A sleep always times out. */
export function hasWaitedInVain({ kind, trigger, approved, signalsCount, stepsCount }: StepRecordReader): boolean {
  if (kind === StepKind.QUESTION) return trigger !== WaitTrigger.UNSPECIFIED && !approved;
  return trigger === WaitTrigger.TIMEOUT && signalsCount + stepsCount > 0;
}

/** Returns the version from which new steps follow this step's setback, or 0 if it is not one. */
export function setbackVersion(r: StepRecordReader): number {
  return hasWaitedInVain(r) ? r.finishedVersion : r.handledVersion;
}
