// Merges concurrent calls of an asynchronous function into one.

/**
 * Wraps `read` so that concurrent callers share a single call. Use it for file operations that unauthenticated clients
 * can trigger, because each operation takes a file descriptor and a thread from the pool that also writes the Raft log.
 */
export function sharedRun<T>(read: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | undefined;
  return () =>
    (running ??= read().finally(() => {
      running = undefined;
    }));
}
