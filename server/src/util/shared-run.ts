// Merges concurrent calls of an asynchronous function into one.

/**
 * Returns a function whose concurrent callers share one run of `read`. Use it for file operations that unauthenticated
 * callers can trigger, because each takes a file descriptor and one of the threads that also write the log.
 */
export function sharedRun<T>(read: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | undefined;
  return () =>
    (running ??= read().finally(() => {
      running = undefined;
    }));
}
