// Limits how many long responses are being converted to JSON at once, for REST and RPC alike, so that their JSON cannot
// exhaust the memory.

import { rejected } from "../calls/handler.js";
import { noRoomForResponse } from "../limits/memory-budget.js";
import { SharedLimit } from "../limits/shared-limit.js";
import { clientNameOf } from "../limits/shared-turns.js";

/** A namespace's responses are converted concurrently as long as their binary sizes add up to at most this. */
const concurrentBytesMax = 4 * 1024 * 1024;

/** A client gets no more jobs while more bytes than this wait for conversion. */
const waitingBytesMax = 32 * 1024 * 1024;
/**
 * Limits all waiting responses, by namespace and client. `checkRoomForResponse` alone is not enough, because requests
 * that start together all pass it.
 */
const waitingLimit = new SharedLimit(512 * 1024 * 1024);

/**
 * The conversions of one namespace. There is no queue per client, because a namespace can have thousands of clients.
 */
class ConversionQueue {
  #runningBytes = 0;
  readonly #waiting: { bytes: number; client: string; start: () => void }[] = [];

  constructor(private readonly name: string) {}

  get isEmpty(): boolean {
    return this.#runningBytes === 0;
  }

  /**
   * Returns undefined if the conversion may start now, or a promise for its turn. Throws if there is no room to wait.
   */
  enter(client: string, bytes: number): Promise<void> | undefined {
    if (this.#waiting.length === 0 && this.#admit(bytes)) return undefined;
    if (!waitingLimit.add([this.name, client], bytes))
      throw rejected(
        "OUTCOME_UNKNOWN",
        "The response was dropped because too many large responses are waiting to be sent. Send fewer requests at a time.",
      );
    return new Promise((start) => this.#waiting.push({ bytes, client, start }));
  }

  leave(bytes: number): void {
    this.#runningBytes -= bytes;
    while (this.#waiting.length > 0 && this.#admit(this.#waiting[0].bytes)) {
      const next = this.#waiting.shift()!;
      waitingLimit.add([this.name, next.client], -next.bytes);
      next.start();
    }
  }

  #admit(bytes: number): boolean {
    if (!this.isEmpty && this.#runningBytes + bytes > concurrentBytesMax) return false;
    this.#runningBytes += bytes;
    return true;
  }
}

/** The queues by namespace. They are global because they protect the memory of the whole process. */
const queues = new Map<string, ConversionQueue>();

/** The slash keeps a queue's name distinct from every client's name. */
const queueName = (principal: unknown): string =>
  `/${(principal as { namespace?: string } | undefined)?.namespace ?? ""}`;

/**
 * Returns false if many of the caller's responses still wait for conversion. Ask before starting work that has side
 * effects and may have a long response.
 */
export function hasRoomForResponse(principal: unknown): boolean {
  return queues.size === 0 || waitingLimit.heldBy(clientNameOf(principal)) <= waitingBytesMax;
}

/** Throws OVERLOADED if many of the caller's responses still wait for conversion. */
export function checkRoomForResponse(principal: unknown): void {
  if (!hasRoomForResponse(principal)) throw noRoomForResponse();
}

/**
 * Calls `convert` for a response of `bytes` bytes (more than 0) when it is its turn. The JSON can be six times as long,
 * and only counts as unread once it is written, so a namespace's responses wait for each other in binary form. A
 * response that has no room to wait fails with OUTCOME_UNKNOWN, because its call may already have leased jobs.
 */
export async function queueConversion<T>(bytes: number, principal: unknown, convert: () => Promise<T>): Promise<T> {
  const name = queueName(principal);
  const queue = queues.get(name) ?? new ConversionQueue(name);
  queues.set(name, queue);
  const waiting = queue.enter(clientNameOf(principal), bytes);
  try {
    if (waiting !== undefined) await waiting;
    return await convert();
  } finally {
    queue.leave(bytes);
    if (queue.isEmpty) queues.delete(name);
  }
}
