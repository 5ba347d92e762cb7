import type { Refusal } from "@corvo/protocol";
import { ensure } from "./invariant.js";
import type { State } from "./state/state.js";

/** Thrown at the first change of a dry run. `dryRun` always catches it. */
const accepted = Symbol("accepted");

function stop(): never {
  throw accepted;
}

const nothingTouched = {
  serial: Number.NaN, // no queue and no worker has this serial, so each of them is reported before it changes
  keepQueue: stop,
  keepWorker: stop,
};

/**
 * Runs a command up to its first change. Returns why it would be refused now, or undefined. It relies on two rules for
 * verbs: they check everything before they change anything, and they call `touch` before each change. An event is a
 * change too. The state stays unchanged.
 */
export function dryRun(s: State, nowMs: number, run: () => Refusal | undefined): Refusal | undefined {
  const { cut, guard, answering, granted, logTimeMs, lastSeq, lastFence, command } = s;
  const { low, high } = s.hash;
  const open = s.pages().map((table) => table.guard(stop));
  s.guard = s.events.guard = stop;
  s.cut = nothingTouched;
  s.answering = false;
  s.granted = 0;
  s.logTimeMs = Math.max(logTimeMs, nowMs);
  try {
    return run();
  } catch (thrown) {
    if (thrown !== accepted) throw thrown;
    return undefined;
  } finally {
    for (const end of open) end();
    s.guard = s.events.guard = guard;
    s.command = command;
    s.cut = cut;
    s.answering = answering;
    s.granted = granted;
    s.logTimeMs = logTimeMs;
    s.lastSeq = lastSeq;
    s.lastFence = lastFence;
    s.out.reset();
    ensure(s.hash.low === low && s.hash.high === high, "a dry run changed the state");
  }
}
