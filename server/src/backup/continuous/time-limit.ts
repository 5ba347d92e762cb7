// Puts a timeout on work that cannot be cancelled. Without it, the upload of a full backup could hang forever, and a
// shard cannot free disk space during that upload.
import type { Clock } from "@corvo/protocol";

/** Settles like `work`, or rejects with `message` after `limitMs`. */
export function withTimeLimit<T>(work: Promise<T>, clock: Clock, limitMs: number, message: string): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(limitMs, () => reject(new Error(message)));
    work.finally(cancel).then(resolve, reject);
  });
}
