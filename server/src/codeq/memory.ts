// Limits the memory that codeQ callers hold with stream events in progress and with waiting claims.

import { Budget, type BudgetPart, type Call, type ClientNames, rejected } from "@corvo/transport";

const eventsBytesMax = 192 * 1024 * 1024;
/**
 * The memory for all waiting claims. One key gets a third, which is enough for all the fetches that it may have waiting
 * if each names a few commands.
 */
const claimsBytesMax = 384 * 1024 * 1024;

/** The estimated memory of the promises and call objects for one stream event. */
const eventBytes = 4096;
/** The estimated memory of a batch item with its outcome, or of a claim's place in one queue's line. */
const itemBytes = 256;

/**
 * Estimates the memory of a stream event with this size and this many list items. Its bytes are kept, and decoded
 * strings can take twice as much again.
 */
export function memoryOfEvent(bytes: number, items: number): number {
  return eventBytes + 3 * bytes + itemBytes * items;
}

/**
 * Estimates the memory of a waiting fetch. Each queue name is held in the command, and as strings with and without the
 * namespace.
 */
export function memoryOfFetch(commandBytes: number, queues: number): number {
  return 5 * commandBytes + itemBytes * queues;
}

/**
 * Budgets the memory that codeQ callers hold beyond the messages that the transport counts. It is separate from the
 * transport's budget, which ends streams when it is full, because codeQ's clients do not reconnect.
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
