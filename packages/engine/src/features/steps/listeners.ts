// The index from a signal, a child or an answer to the open waits that it would end.

import {
  countAsListed,
  keyOf,
  listenerTable,
  listRows,
  type Run,
  type Step,
  stepTable,
  type Topic,
  workOfRow,
} from "./tables.js";

export function listen(run: Run, wait: Step, topic: Topic): void {
  const listener = listenerTable.add(run.s, wait.namespace, keyOf(run, topic));
  listener.step = wait.serial;
  listener.prev = wait.lastListener;
  wait.lastListener = listener.serial;
  run.s.work.archivedBytes += workOfRow;
}

/** Removes a step's listeners and its timer, if it has any. */
export function stopListening({ s }: Run, step: Step): void {
  if (step.dueMs !== 0) step.dueMs = 0;
  if (step.lastListener === 0) return;
  for (const listener of listRows(s, listenerTable, step.lastListener)) {
    listener.remove();
    s.work.archivedBytes += workOfRow;
  }
  step.lastListener = 0;
}

/** Returns the oldest open wait for a topic among those that match. That is nearly always the oldest of all. */
export function oldestWait(run: Run, topic: Topic, matches: (wait: Step) => boolean = () => true): Step | undefined {
  const { s, journal } = run;
  const oldest = listenerTable.find(s, journal.namespace, keyOf(run, topic));
  const wait = oldest && stepTable.bySerial(s, oldest.step);
  if (wait === undefined || matches(wait)) return wait;
  return listening(run, topic).find(matches);
}

/** Returns all open waits for a topic, oldest first. */
export function listening(run: Run, topic: Topic): Step[] {
  const { s, journal } = run;
  const all = listenerTable.findAll(s, journal.namespace, keyOf(run, topic));
  return countAsListed(s, all).map(({ step }) => stepTable.bySerial(s, step)!);
}

/** Reports whether a wait's deadline is still ahead. Anything that arrives later is too late, even before the next tick. */
export function isInTime({ s }: Run, wait: Step): boolean {
  return wait.dueMs > s.logTimeMs;
}
