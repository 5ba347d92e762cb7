// Keeps an `Interrupted` error from crashing the process. When an execution ends, every branch of its handler rejects,
// including branches that nobody awaits, such as `b` in `const [a, b] = [first(), second()]; await a; await b`. The promise
// of such a branch belongs to the application, so the SDK cannot attach a handler to it.
import { Interrupted } from "./step-api.js";

/** An event that only the filter handles. It shows whether the filter is in place, even below another library's wrapper. */
const probe = Symbol("corvo.probe");
const ignored = new WeakSet<object>();

/**
 * Hides the unhandled rejections that an interruption has caused, and leaves all others alone. A listener could not do
 * that: it would switch off Node's default for every rejection, and the application's own listeners would still run.
 */
export function ignoreUnhandledInterruptions(): void {
  const emit = process.emit as (this: unknown, event: string | symbol, ...args: unknown[]) => boolean;
  // Libraries such as signal-exit can remove the filter, because they restore the function that they saw at their import.
  if (emit.call(process, probe)) return;
  process.emit = function (this: unknown, event: string | symbol, ...args: unknown[]) {
    if (event === probe) return true;
    if (event === "rejectionHandled" && ignored.has(args[0] as object)) return true;
    if (event !== "unhandledRejection" || !isInterruption(args[0])) return emit.call(this, event, ...args);
    if (args[1]) ignored.add(args[1]);
    return true;
  } as typeof process.emit;
}

/** Also recognizes an interruption that `Promise.any` or the application has wrapped in another error. */
export function isInterruption(thrown: unknown, depth = 0): boolean {
  if (thrown instanceof Interrupted) return true;
  if (!(thrown instanceof Error) || depth > 5) return false;
  const causes: unknown[] = thrown instanceof AggregateError ? thrown.errors : [thrown.cause];
  return causes.some((cause) => isInterruption(cause, depth + 1));
}
