// The check when a handler completes its workflow or continues it. A job must not end well while part of its work is
// missing, so this settles what is still open: children run on, and failed steps and late signals need a decision.
//
// If the job cannot end yet, its ack has no effect. The job waits or is parked, and its handler ends again in a replay.

import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { asciiWord, quoted } from "@corvo/protocol";
import type { Acknowledgement } from "../../core/hooks.js";
import type { State } from "../../core/state.js";
import { markUndecided, undecidedUndos } from "./early-undos.js";
import { parkWithError } from "./ending.js";
import { interruptFunctions } from "./functions.js";
import { lateSignals, markLate } from "./late-signals.js";
import { hasChildToResume } from "./leftover-children.js";
import { isSuspended, suspendRun, wake } from "./outcomes.js";
import { endingOf, findRun, type Run, type Signal, type Undo, updateWorkflow } from "./tables.js";
import { requestedUndo } from "./undos.js";

/** Returns what becomes of a workflow instead, if it may not complete or continue yet. Level 1 has no such check. */
export function postponeAck(s: State, row: number, ack: Acknowledgement): (() => void) | undefined {
  const run = s.level >= 2 ? findRun(s, row) : undefined;
  if (run === undefined || endingOf(run) !== 0) return undefined;
  const status = asciiWord(ack.agentStatus);
  if (status === "hold") return undefined;
  if (mustWaitToEnd(run)) return () => waitToEnd(run);
  const undos = undecidedUndos(run);
  const signals = status === "continue" ? [] : lateSignals(run);
  return undos.length + signals.length === 0 ? undefined : () => parkForDecision(run, undos, signals);
}

/** Reports whether an undo job or a child is on its way, which needs the job's steps until it has arrived. */
export function mustWaitToEnd(run: Run): boolean {
  return requestedUndo(run) !== undefined || hasChildToResume(run);
}

function waitToEnd(run: Run): void {
  // The end of the lease would do this too, but an outcome must not wake the job while it is being suspended.
  interruptFunctions(run);
  updateWorkflow(run, { waitsToEnd: true });
  suspendRun(run, 1);
}

export function waitsToEnd(run: Run): boolean {
  return isSuspended(run) && run.journal.byteLength > 0 && run.journal.load().waitsToEnd;
}

/** Call this when `mustWaitToEnd` may have become false. */
export function wakeToEnd(run: Run): void {
  if (!waitsToEnd(run)) return;
  updateWorkflow(run, { waitsToEnd: false });
  wake(run);
}

function parkForDecision(run: Run, undos: Undo[], signals: Signal[]): void {
  const problems: string[] = [];
  if (undos.length > 0) {
    const steps = listNames(undos.map((undo) => undo.load().holder));
    problems.push(
      `UNDO_UNDECIDED: The handler has ended well, but ${steps} ran out of attempts and may have acted.`,
      "Retry the job to run the undo, or add --skip-undo to keep the step. To decide in the handler, call undo() or keep().",
    );
  }
  if (signals.length > 0) {
    const names = listNames(signals.map((signal) => signal.load().name));
    problems.push(
      `SIGNAL_UNREAD: The handler has ended without reading the signal ${names}, which came after its wait had timed out.`,
      "Deal with the signal, and retry the job to let it complete.",
    );
  }
  for (const undo of undos) markUndecided(run, undo);
  for (const signal of signals) markLate(signal);
  parkWithError(run, problems.join(" "), FailureKind.STEP_MISTAKE);
}

function listNames(names: string[]): string {
  const [first, ...others] = new Set(names);
  return others.length === 0 ? quoted(first) : `${quoted(first)} and ${others.length} more`;
}
