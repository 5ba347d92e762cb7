// The calls in the relation of who waits for whom (`core/wait-links.ts`). A call that closes a cycle fails with `DEADLOCK`,
// which the handler can catch. Deadlines do not excuse a cycle, because they can be a year away.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { defer } from "../../core/command.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { describeCycle, type WaitLink, WaitSearch, workOfSkippedRow } from "../../core/wait-links.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { failed } from "./calls.js";
import { childIdOf } from "./continuation.js";
import { finishStep } from "./finish.js";
import { oldestWait } from "./listeners.js";
import { nameOf, readStep } from "./records.js";
import { findRun, type Run, type Step, stepsOf, stepTable } from "./tables.js";

/** Reports whether a job needs the outcome of a call. It needs that of a detached child only while it waits for it. */
export function needsChild(run: Run, call: Step): boolean {
  return !readStep(call).detached || isSuspendedOn(run, call) || isInRace(run, call);
}

function isSuspendedOn({ s, row, journal }: Run, call: Step): boolean {
  return call.suspension === journal.suspension && s.jobs.hasFlag(row, suspendedFlag);
}

function isInRace(run: Run, call: Step): boolean {
  return oldestWait(run, `step:${nameOf(readStep(call))}`) !== undefined;
}

/** Returns the link from a job to the child of one of its steps, if there is such a link. */
function linkOf(run: Run, step: Step): WaitLink | undefined {
  if (step.kind !== StepKind.CALL || !step.isOpen || !needsChild(run, step)) return undefined;
  const { s } = run;
  const child = step.isDormant ? -1 : liveJobRow(s, step.childSeq);
  const isBlocking = isSuspendedOn(run, step) || (s.jobs.hasFlag(run.row, suspendedFlag) && isInRace(run, step));
  return { kind: "call", id: childIdOf(step), row: child !== -1 && isVisible(s, child) ? child : -1, isBlocking };
}

export function listCalls(s: State, row: number, links: WaitLink[]): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  s.work.archivedBytes += run.journal.steps * workOfSkippedRow;
  for (const step of stepsOf(s, run.journal)) {
    const link = linkOf(run, step);
    if (link !== undefined) links.push(link);
  }
}

/** The calls of one update have the same `Run`. They share a search, and therefore its results and its limit. */
const searches = new WeakMap<Run, WaitSearch>();

/** Fails a step if it is a call whose child waits for the job, and reports whether it did. */
export function failIfDeadlocked(run: Run, step: Step): boolean {
  const link = linkOf(run, step);
  if (link === undefined) return false;
  const { s, row } = run;
  if (!searches.has(run)) searches.set(run, new WaitSearch(s, (one) => one.row === row));
  const cycle = searches.get(run)!.find([link]);
  if (cycle === undefined) return false;
  const error = `The jobs would wait for each other for ever: ${describeCycle(s, s.jobId(row), cycle)}. Give the child another queue or sequence key, or detach it and do not wait for it.`;
  finishStep(run, step, failed("DEADLOCK", error));
  return true;
}

/** Checks the steps that a job has begun to wait for. Only for a detached call does that add a link. */
export function checkAwaitedCalls(run: Run, steps: Step[]): void {
  for (const step of steps) if (step.kind === StepKind.CALL && readStep(step).detached) failIfDeadlocked(run, step);
}

/** Checks a call at the end of the command, because a retry reopens calls before the job is back in its queue. */
export function failLaterIfDeadlocked(run: Run, { serial, namespace }: Step): void {
  const check = (): void => {
    const call = stepTable.bySerial(run.s, serial);
    if (call !== undefined) failIfDeadlocked(run, call);
  };
  defer(run.s, { namespace, run: check });
}
