// Finds the signals that a handler has missed. Their senders were told that they were delivered, but the last wait for their
// name had timed out by then. Any other unread signal is one that the handler did not want.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeUnreadSignal } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { readStep } from "./records.js";
import { type Run, type Signal, signalsOf, stepsOf } from "./tables.js";

/** A job can continue for ever, and use new names each time, so it remembers only the latest. */
const rememberedNamesMax = 100;

/** Returns the late signals that have not parked the job yet. */
export function lateSignals(run: Run): Signal[] {
  if (run.journal.lastSignal === 0) return [];
  const names = timedOutNames(run);
  return signalsOf(run).filter((signal) => {
    const { name, late } = signal.load();
    return names.has(name) && !late;
  });
}

export function markLate(signal: Signal): void {
  const w = new Writer(8);
  encodeUnreadSignal(w, { late: true });
  signal.bytes = Buffer.concat([signal.bytes, w.view()]);
}

/** Returns what the next iteration has to know about the waits so far. */
export function timedOutNamesToRemember(run: Run): string[] {
  return run.s.level >= 2 ? [...timedOutNames(run)].slice(-rememberedNamesMax) : [];
}

/** Returns the names of the signals whose last wait has timed out, oldest first. */
function timedOutNames(run: Run): Set<string> {
  const names = new Set(run.journal.load().timedOutSignals);
  const waits = stepsOf(run).filter(({ kind, isOpen }) => kind === StepKind.WAIT && !isOpen);
  for (const wait of waits.sort((a, b) => readStep(a).finishedVersion - readStep(b).finishedVersion)) {
    const { signals, reason, hasChild } = readStep(wait);
    // A child can pass on this reason too.
    const hasTimedOut = reason === FailureReason.TIMED_OUT && !hasChild;
    for (const name of signals) {
      names.delete(name);
      if (hasTimedOut) names.add(name);
    }
  }
  return names;
}
