// SIGTERM and SIGINT for all workers of the process. A listener replaces Node's default reaction, which is to exit. So
// after the workers have drained, this module removes its listener and restores that reaction.
import { constants } from "node:os";
import { clearTimeout, setTimeout } from "../core/real-timers.js";

const names = ["SIGTERM", "SIGINT"] as const;
type Name = NodeJS.Signals;

/** A signal to a process group arrives twice where a parent like `npm exec` or `timeout` passes it on. */
const duplicateMs = 1_000;
/** The code after `await worker.run()` has this long to finish, so that the program can exit by itself with code 0. */
const cleanUpMs = 1_000;

/** The functions that stop the running workers. */
const workers = new Set<() => void>();
let first: { name: Name; isHandledByProgram: boolean; timer: NodeJS.Timeout; isRecent: boolean } | undefined;

/** Calls `stop` at SIGTERM or SIGINT. Returns the function to call when the worker has drained. */
export function stopOnSignal(stop: () => void): () => void {
  // It comes first, so that it also sees the listeners that were added with `once`.
  if (workers.size === 0) for (const name of names) process.prependListener(name, onSignal);
  workers.add(stop);
  if (first) stop();
  return () => {
    workers.delete(stop);
    if (workers.size > 0) return;
    for (const name of names) process.removeListener(name, onSignal);
    if (!first) return;
    const { name, isHandledByProgram, timer } = first;
    first = undefined;
    clearTimeout(timer);
    // The timer fires only if something else, such as an HTTP server, keeps the process alive.
    if (!isHandledByProgram) setTimeout(raise, cleanUpMs, name).unref();
  };
}

function onSignal(name: Name): void {
  if (first?.isRecent === false) {
    process.removeAllListeners(name);
    raise(name);
  }
  if (first) return;
  const timer = setTimeout(expectSecond, duplicateMs);
  first = { name, isHandledByProgram: programListeners(name) > 0, timer, isRecent: true };
  for (const stop of workers) stop();
}

/** Without any listener, the kernel ends the process even if a handler blocks the event loop. It never does so for PID 1. */
function expectSecond(): void {
  if (first) first.isRecent = false;
  for (const name of names)
    if (process.pid !== 1 && programListeners(name) === 0) process.removeListener(name, onSignal);
}

function raise(name: Name): void {
  if (process.pid === 1) process.exit(128 + constants.signals[name]);
  process.kill(process.pid, name);
}

/**
 * Counts the listeners with which the program has taken charge of a signal. Those of the widespread package signal-exit
 * do not count: they end the process only if they find no other listener, so they need the signal again.
 */
function programListeners(name: Name): number {
  const emitters: ({ count?: number } | undefined)[] = [
    Reflect.get(globalThis, Symbol.for("signal-exit: emitter")),
    Reflect.get(process, "__signal_exit_emitter__"),
  ];
  const passive = emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0);
  return process.listeners(name).filter((listener) => listener !== onSignal).length - passive;
}
