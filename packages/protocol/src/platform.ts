/**
 * Two of the four platform interfaces through which the packages below the server access the outside world. The others
 * are `Disk` in storage and `Network` in raft. Each has one real and one simulated implementation.
 */
export interface Clock {
  /** Wall-clock time in Unix milliseconds, an integer. It can jump in both directions. */
  nowMs(): number;
  /** Monotonic milliseconds with fractions. Only differences are meaningful. */
  monotonicMs(): number;
  /** Calls `run` once, after at least `delayMs`. The returned function cancels. */
  after(delayMs: number, run: () => void, options?: TimerOptions): () => void;
  /** Calls `run` at the end of the current turn of the event loop, after all pending I/O. */
  soon(run: () => void): void;
}

export interface TimerOptions {
  /** If true, the timer does not keep the process alive. */
  unref?: boolean;
}

export interface Random {
  /** Fills a buffer with random bytes. Never used when entries are applied, only for election timeouts and names. */
  fill(bytes: Uint8Array): void;
}
