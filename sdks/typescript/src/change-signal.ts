/** Wakes those who wait for a change. A change before the wait is not reported: look first, then wait, without an await between. */
export class ChangeSignal {
  private waiting: (() => void)[] = [];

  notify(): void {
    const waiting = this.waiting;
    if (waiting.length === 0) return;
    this.waiting = [];
    for (const wake of waiting) wake();
  }

  /** Resolves at the next ring, or when the signal fires. */
  wait(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const wake = (): void => {
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      signal?.addEventListener("abort", wake);
      this.waiting.push(wake);
    });
  }
}
