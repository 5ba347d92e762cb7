// Limits the memory used by codeQ stream messages that are being processed, and by claim requests that wait for tasks.

import { Budget, type BudgetPart, type Call, type ClientNames, rejected } from "@corvo/transport";

const eventsBytesMax = 192 * 1024 * 1024;
/**
 * The memory limit, in bytes, for all claim requests that are waiting for tasks. One API key may use a third of this
 * memory. That is enough for as many waiting requests as a key may have, provided that each request lists only a few
 * task types.
 */
const claimsBytesMax = 384 * 1024 * 1024;

/** The estimated bytes of memory for the promises and call objects that are needed to process one stream message. */
const eventBytes = 4096;
/**
 * The estimated bytes of memory for one batch item and its result, or for one entry in a queue's list of waiting
 * fetches.
 */
const itemBytes = 256;

/**
 * Estimates the bytes of memory needed to process a stream message that is `bytes` long and has `items` list items.
 * `bytes` is multiplied by three: the encoded message takes that much memory, and the strings decoded from it take
 * twice as much.
 */
export function memoryOfEvent(bytes: number, items: number): number {
  return eventBytes + 3 * bytes + itemBytes * items;
}

/**
 * Estimates the bytes of memory that a waiting fetch uses. `commandBytes` is the size of the encoded fetch. It is
 * multiplied by five, because each queue name in the fetch is also kept as two strings, with and without the namespace
 * prefix.
 */
export function memoryOfFetch(commandBytes: number, queues: number): number {
  return 5 * commandBytes + itemBytes * queues;
}

/**
 * Limits the memory that codeQ requests use while they are processed or wait for tasks. The transport layer's own
 * memory limit is not used for this, because the transport closes streams when its limit is reached, and codeQ clients
 * do not reconnect.
 */
export class CodeqMemory {
  private readonly events: Budget;
  private readonly claims: Budget;

  constructor(namesOf: ClientNames) {
    this.events = new Budget(eventsBytesMax, namesOf);
    this.claims = new Budget(claimsBytesMax, namesOf);
  }

  /**
   * Reserves memory for a stream event, or returns undefined if the caller's share of the memory is used up. Call
   * `set(0)` on the result to release the memory.
   */
  forEvent({ principal, peer }: Pick<Call, "principal" | "peer">, bytes: number): BudgetPart | undefined {
    const part = this.events.part(principal, peer);
    return part.set(bytes) ? part : undefined;
  }

  /**
   * Reserves memory for a claim request that waits for tasks. Throws if the caller's share of the memory is used up.
   */
  forClaim({ principal, peer }: Pick<Call, "principal" | "peer">, bytes: number): BudgetPart {
    const part = this.claims.part(principal, peer);
    if (part.set(bytes)) return part;
    throw rejected("TOO_MANY_STREAMS", "too many claim requests are waiting for tasks; try again shortly", {
      retryAfterMs: 1000,
    });
  }
}
