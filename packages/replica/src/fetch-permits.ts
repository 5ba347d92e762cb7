// Implements `--raft-max-fetch-inflight`, which limits the number of concurrent fetches for each queue.

import { type Refusal, refuse } from "@corvo/protocol";
import type { Reply } from "./commands.js";

/**
 * Limits how many fetches of one queue can be proposed but not yet applied. A long poll does not count while it waits,
 * and a fetch of several queues counts for the first. The server does not need this limit, because fetches share log
 * entries, but operators can use it to slow down a queue's workers.
 */
export class FetchPermits {
  private readonly inFlight = new Map<string, number>();

  constructor(private readonly max: number) {}

  /** Takes a permit for a queue, and returns a reply that releases it. Returns an error if no permit is left. */
  take(queue: string, reply: Reply): Reply | Refusal {
    const count = this.inFlight.get(queue) ?? 0;
    if (count >= this.max) return overloadedQueue(queue);
    this.inFlight.set(queue, count + 1);
    return {
      respond: (bytes, granted) => {
        this.release(queue);
        reply.respond(bytes, granted);
      },
      reject: (refusal) => {
        this.release(queue);
        reply.reject(refusal);
      },
    };
  }

  private release(queue: string): void {
    const count = this.inFlight.get(queue)! - 1;
    if (count === 0) this.inFlight.delete(queue);
    else this.inFlight.set(queue, count);
  }
}

/**
 * This counter varies the retry delay from 2 to 7 ms, so that fetches that are rejected together do not retry together.
 */
let turn = 0;
function overloadedQueue(queue: string): Refusal {
  const retryAfterMs = 2 + (turn++ % 6);
  return refuse("OVERLOADED", `raft apply overloaded for fetch queue "${queue}"`, {
    retryAfterMs,
    field: "queues",
  });
}
