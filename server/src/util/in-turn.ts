// Runs the changes of one object one at a time, so that what a change has checked still holds when it is applied.

/** Returns a function that runs a change once all earlier changes with the same key have ended. */
export function turnsByKey() {
  /** For each key that is in use, a promise that resolves when its last waiting change has ended. */
  const lastChanges = new Map<string, Promise<void>>();

  return async function inTurn<T>(key: string, change: () => Promise<T>): Promise<T> {
    const earlier = lastChanges.get(key);
    const { promise, resolve } = Promise.withResolvers<void>();
    lastChanges.set(key, promise);
    try {
      if (earlier !== undefined) await earlier;
      return await change();
    } finally {
      if (lastChanges.get(key) === promise) lastChanges.delete(key);
      resolve();
    }
  };
}
