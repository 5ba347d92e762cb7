/** Shorter responses are left to the timer of the listener. */
const shortBytesMax = 64 * 1024;
/** After so many bytes of long responses, what callers leave unread is checked. */
const uncheckedBytesMax = 32 * 1024 * 1024;

/** Of the process, like its memory. */
const checks = new Set<() => void>();
let uncheckedBytes = 0;

/** Has `check` called at the end of each turn in which the responses since the last time became many. Returns a function that ends this. */
export function afterLongResponses(check: () => void): () => void {
  checks.add(check);
  return () => void checks.delete(check);
}

/** Call it for a response or message that is being written. Small requests can ask for long ones faster than a timer notices. */
export function noteResponse(bytes: number): void {
  if (bytes <= shortBytesMax || uncheckedBytes >= uncheckedBytesMax) return;
  uncheckedBytes += bytes;
  if (uncheckedBytes < uncheckedBytesMax) return;
  setImmediate(() => {
    uncheckedBytes = 0;
    for (const check of checks) check();
  });
}
