// The real clock, and the timer functions that are built on any `Clock`. Code that takes its time from an injected
// clock can be tested with a `ManualClock`, without waiting and without depending on the speed of the machine.
import type { Clock, TimerOptions } from "./platform.js";

/** The clock of the operating system. */
export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, run, options) {
    // setTimeout drops the fraction of a delay, but a timer must never fire early.
    const timer = setTimeout(run, Math.ceil(delayMs));
    if (options?.unref) timer.unref();
    return () => clearTimeout(timer);
  },
  soon: (run) => void setImmediate(run),
};

/** Resolves after `delayMs`, or as soon as `signal` is aborted. It never rejects. */
export function sleep(clock: Pick<Clock, "after">, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const wake = (): void => {
      cancel();
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const cancel = clock.after(delayMs, wake);
    signal?.addEventListener("abort", wake);
  });
}

/** Resolves after `delayMs`, or rejects with the signal's reason as soon as `signal` is aborted. */
export async function sleepOrAbort(clock: Pick<Clock, "after">, delayMs: number, signal: AbortSignal): Promise<void> {
  await sleep(clock, delayMs, signal);
  signal.throwIfAborted();
}

/** Calls `run` every `intervalMs`, like `setInterval`, until the returned function is called. */
export function repeat(
  clock: Pick<Clock, "after">,
  intervalMs: number,
  run: () => void,
  options?: TimerOptions,
): () => void {
  const fire = (): void => {
    // The next timer is set first, so that `run` can cancel it and an exception does not end the repetition.
    cancel = clock.after(Math.max(intervalMs, 1), fire, options);
    run();
  };
  let cancel = clock.after(Math.max(intervalMs, 1), fire, options);
  return () => cancel();
}

/** Returns a signal that is aborted after `delayMs`, like `AbortSignal.timeout`. It does not keep the process alive. */
export function timeoutSignal(clock: Pick<Clock, "after">, delayMs: number): AbortSignal {
  const controller = new AbortController();
  const abort = (): void =>
    controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  clock.after(delayMs, abort, { unref: true });
  return controller.signal;
}
