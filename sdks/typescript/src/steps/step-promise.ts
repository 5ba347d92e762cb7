// The promise that a step call returns. It knows whether the handler awaits it, and can find out which functions do.

/** The result of a step call. Only if it is awaited is it delivered, and may its wait suspend the job. */
export class StepPromise<T> extends Promise<T> {
  static override readonly [Symbol.species] = Promise;
  isAwaited = false;
  onAwaited: (() => void) | undefined;
  /** The awaiting functions and joins at the latest `trace`, innermost first. A `Promise.all` is its branch's index. */
  awaiters: (string | number)[] = [];
  /** The length of the longest trace so far. */
  private depthMax = 0;
  private listeners = 0;
  private wake: ((wantsTrace: boolean) => void) | undefined;

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.markAwaited();
    return this.listeners++ === 0 ? this.relay().then(onValue, onError) : super.then(onValue, onError);
  }

  get wasTraced(): boolean {
    return this.depthMax > 0;
  }

  /** True if a function that awaited the promise has gone on without it, as happens to the loser of `Promise.race`. */
  get hasLostAwaiter(): boolean {
    return this.listeners === 1 && this.awaiters.length < this.depthMax;
  }

  markAwaited(): void {
    if (this.isAwaited) return;
    this.isAwaited = true;
    this.onAwaited?.();
  }

  /** Updates `awaiters` in the next microtask. */
  async trace(): Promise<void> {
    this.wake?.(true);
  }

  /** Passes the outcome on. Whoever awaits the step therefore awaits this function, and appears in its stack trace. */
  private async relay(): Promise<T> {
    let outcome: (() => T) | undefined;
    const settle = (get: () => T) => {
      outcome = get;
      this.wake!(false);
    };
    super.then(
      (value) => settle(() => value),
      (error) =>
        settle(() => {
          throw error;
        }),
    );
    while (!outcome)
      if (await new Promise<boolean>((wake) => (this.wake = wake))) {
        this.awaiters = this.listeners === 1 ? asyncFrames() : [];
        this.depthMax = Math.max(this.depthMax, this.awaiters.length);
      }
    return outcome();
  }
}

/** Uses V8's stack trace API (https://v8.dev/docs/stack-trace-api). With another engine, the list has no joins. */
function asyncFrames(): (string | number)[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  try {
    Error.stackTraceLimit = Number.POSITIVE_INFINITY;
    Error.prepareStackTrace = (_, frames) => frames;
    return (new Error().stack as unknown as NodeJS.CallSite[])
      .filter((frame) => frame.isAsync())
      .map((frame) =>
        frame.isPromiseAll() ? frame.getPromiseIndex()! : `${frame.getPosition()}/${frame.getPromiseIndex()}`,
      );
  } catch {
    return [];
  } finally {
    // Unlike an assignment, this does not throw if the application has frozen `Error`.
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}
