// The index from a signal, a step or an answer to the open waits that it would complete.

import { StepKind, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { readStep, workOfRow } from "./records.js";
import { keyOf, listenerTable, listRows, type Run, type Step, stepTable, type Topic } from "./tables.js";

export function listen(run: Run, wait: Step, topic: Topic): void {
  const listener = listenerTable.add(run.s, wait.namespace, keyOf(run, topic));
  listener.step = wait.serial;
  listener.prev = wait.lastListener;
  wait.lastListener = listener.serial;
  run.s.work.archivedBytes += workOfRow;
}

/** Adds the listeners of an open step that has been copied from another job or server. */
export function listenAgain(run: Run, step: Step, { kind, signals, steps, question }: StepRecord): void {
  if (kind === StepKind.RUN) listen(run, step, "attempt");
  for (const signal of signals) listen(run, step, `signal:${signal}`);
  for (const other of steps) listen(run, step, `step:${other}`);
  if (question !== "") listen(run, step, "answer");
}

/** Removes a step's listeners and its timer, if it has any. */
export function stopListening({ s }: Run, step: Step): void {
  for (const listener of listRows(s, listenerTable, step.lastListener)) {
    listener.remove();
    s.work.archivedBytes += workOfRow;
  }
  step.lastListener = step.dueMs = 0;
}

/** Returns the oldest open wait for a topic among those that match. That is nearly always the oldest of all. */
export function oldestWait(run: Run, topic: Topic, matches: (wait: Step) => boolean = () => true): Step | undefined {
  const { s, journal } = run;
  const oldest = listenerTable.find(s, journal.namespace, keyOf(run, topic));
  const wait = oldest && stepTable.bySerial(s, oldest.step);
  if (wait === undefined || matches(wait)) return wait;
  return listening(run, topic).find(matches);
}

/** Returns all open steps that listen for a topic, oldest first. */
export function listening(run: Run, topic: Topic): Step[] {
  const { s, journal } = run;
  const all = listenerTable.findAll(s, journal.namespace, keyOf(run, topic));
  s.work.archivedBytes += all.length * workOfSkippedWait;
  return all.map(({ step }) => stepTable.bySerial(s, step)!);
}

/**
 * Returns the open wait that gets a signal: the oldest of those that the handler has reached last. An earlier wait may be
 * the loser of a race, which some languages cannot cancel, and whose result nobody would look at.
 */
export function waitForSignal(run: Run, name: string): Step | undefined {
  let chosen: Step | undefined;
  let latest = -1;
  for (const wait of listening(run, `signal:${name}`)) {
    const { afterVersion } = readStep(wait);
    if (afterVersion > latest && isInTime(run, wait)) [chosen, latest] = [wait, afterVersion];
  }
  return chosen;
}

const workOfSkippedWait = 16;

/** Reports whether a wait's deadline is still ahead. Anything that arrives later is too late, even before the next tick. */
export function isInTime({ s }: Run, wait: Step): boolean {
  return wait.dueMs > s.logTimeMs;
}
