// Retries failed requests, with random delays that grow after each failure.
import { afterUnknown, type CorvoError, cancelled, toCorvoError } from "./errors.js";

/**
 * The delay between two tries of a request. It is random, between zero and a limit that doubles after every failure.
 */
export interface Backoff {
  /** The limit for the first delay, in ms. Default: 50. */
  baseMs: number;
  /** The highest limit, in ms. Default: 5,000. */
  capMs: number;
}

export const defaultBackoff: Backoff = { baseMs: 50, capMs: 5_000 };

/** Returns the delay before try number `attempt`, counted from 0. */
export function jitteredMs(
  attempt: number,
  backoff: Backoff = defaultBackoff,
  random: () => number = Math.random,
): number {
  return random() * Math.min(backoff.capMs, backoff.baseMs * 2 ** Math.min(attempt, 30));
}

/** Spaces out the checks for something that has not worked, such as HTTP/2 through a proxy: at once, then ever more rarely. */
export class ProbeSchedule {
  private failures = 0;
  private dueMs = 0;

  get isDue(): boolean {
    return performance.now() >= this.dueMs;
  }

  failed(): void {
    this.dueMs = performance.now() + Math.min(probeIntervalMsMax, (4 ** this.failures++ - 1) * 1000);
  }

  reset(): void {
    this.failures = this.dueMs = 0;
  }
}
const probeIntervalMsMax = 300_000;

/** How a client retries its calls. */
export interface RetryPolicy {
  tries: number;
  backoff: Backoff;
  /** Fires when the client is closed. */
  closed: AbortSignal;
  /** Called with the error of each try that is followed by another. */
  onRetry?: (error: CorvoError) => void;
}

export interface RepeatPolicy extends RetryPolicy {
  /** The time limit for all tries and delays together, in ms. */
  timeoutMs: number;
  /** The caller's abort signal. */
  signal: AbortSignal | undefined;
}

/** Retries a call. The call must be safe to retry: it only reads, or it has a request ID or a fencing token. */
export async function repeat<T>(
  call: (options: { timeoutMs: number; signal?: AbortSignal }) => Promise<T>,
  policy: RepeatPolicy,
): Promise<T> {
  const { signal, closed } = policy;
  const untilMs = performance.now() + policy.timeoutMs;
  let wasUnknown = false;
  for (let attempt = 0; ; attempt++) {
    for (const ended of [signal, closed]) if (ended?.aborted) throw cancelled(ended.reason);
    try {
      return await call({ timeoutMs: Math.max(1, Math.ceil(untilMs - performance.now())), signal });
    } catch (thrown) {
      const error = toCorvoError(thrown, signal?.aborted ? signal : closed);
      const again = error.reason !== "CANCELLED" && (error.retryable || error.outcomeUnknown);
      const waitMs = Math.max(error.retryAfterMs ?? 0, jitteredMs(attempt, policy.backoff));
      if (!again || attempt + 1 >= policy.tries || performance.now() + waitMs >= untilMs)
        throw wasUnknown ? afterUnknown(error) : error;
      wasUnknown ||= error.outcomeUnknown;
      policy.onRetry?.(error);
      await pause(waitMs, signal, closed);
    }
  }
}

/** Waits, or ends early when one of the signals fires. Leaves neither timer nor listener behind. */
export function pause(ms: number, ...signals: (AbortSignal | undefined)[]): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      for (const signal of signals) signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    for (const signal of signals) {
      if (signal?.aborted) return done();
      signal?.addEventListener("abort", done);
    }
  });
}

/** Validates a duration option. The error names the option. */
export function checkedMs(name: string, ms: number, min = 1): number {
  if (ms >= min && ms <= timerMsMax) return ms;
  throw new RangeError(`Invalid ${name} ${ms}: use ${min} to ${timerMsMax} ms.`);
}

/** The longest delay of a timer. A longer timer would fire at once. */
export const timerMsMax = 2_147_483_647;
