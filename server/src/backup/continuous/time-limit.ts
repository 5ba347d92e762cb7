// Limits the wait for work that cannot be cancelled. A base whose upload hangs would keep its shard from freeing disk space.
import type { Clock } from "@corvo/protocol";

/** Settles like `work`, or rejects with `message` after `limitMs`. */
export function withTimeLimit<T>(work: Promise<T>, clock: Clock, limitMs: number, message: string): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(limitMs, () => reject(new Error(message)));
    work.finally(cancel).then(resolve, reject);
  });
}
