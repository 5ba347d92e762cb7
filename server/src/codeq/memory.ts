// Limits the memory used by codeQ stream messages that are being processed, and by claim requests that wait for tasks.

import { Budget, type BudgetPart, type Call, type ClientNames, rejected } from "@corvo/transport";

const eventsBytesMax = 192 * 1024 * 1024;
/**
 * The memory limit, in bytes, for all claim requests that are waiting for tasks. One API key may use a third of it.
 * That is enough for the key's maximum number of waiting requests, as long as each lists only a few task types.
 */
const claimsBytesMax = 384 * 1024 * 1024;

/** The estimated memory of the promises and call objects for one stream event. */
const eventBytes = 4096;
/**
 * The estimated bytes of memory for one batch item and its result, or for one entry in a queue's list of waiting
 * fetches.
 */
const itemBytes = 256;

/**
 * Estimates the bytes of memory needed to process a stream message that is `bytes` long and has `items` list items. The
 * size counts three times: once for the encoded message, and twice for the strings decoded from it.
 */
export function memoryOfEvent(bytes: number, items: number): number {
  return eventBytes + 3 * bytes + itemBytes * items;
}

/**
 * Estimates the bytes of memory that a waiting fetch uses. The encoded command counts five times, because each queue
 * name is also kept as two strings, with and without the namespace prefix.
 */
export function memoryOfFetch(commandBytes: number, queues: number): number {
  return 5 * commandBytes + itemBytes * queues;
}

/**
 * Limits the memory that codeQ requests use while they are processed or wait for tasks. The transport has its own
 * memory limit for messages, but it closes streams when that limit is reached. codeQ clients do not reconnect, so this
 * memory is counted separately.
 */
export class CodeqMemory {
  private readonly events: Budget;
  private readonly claims: Budget;

  constructor(namesOf: ClientNames) {
    this.events = new Budget(eventsBytesMax, namesOf);
    this.claims = new Budget(claimsBytesMax, namesOf);
  }

  /**
   * Reserves memory for a stream event, or returns undefined if the caller has no room. Set the reservation to 0 to
   * release it.
   */
  forEvent({ principal, peer }: Pick<Call, "principal" | "peer">, bytes: number): BudgetPart | undefined {
    const part = this.events.part(principal, peer);
    return part.set(bytes) ? part : undefined;
  }

  /** Reserves memory for a waiting claim. Throws if the caller has no room. */
  forClaim({ principal, peer }: Pick<Call, "principal" | "peer">, bytes: number): BudgetPart {
    const part = this.claims.part(principal, peer);
    if (part.set(bytes)) return part;
    throw rejected("TOO_MANY_STREAMS", "too many claim requests are waiting for tasks; try again shortly", {
      retryAfterMs: 1000,
    });
  }
}
