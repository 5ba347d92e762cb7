import { clientNameOf } from "./shared-turns.js";
import { inTurns, Turn } from "./turn.js";

/** Responses of one client become JSON at the same time while they have at most this size together, in binary form. */
const togetherBytesMax = 4 * 1024 * 1024;

/** The conversions of one client. */
class Line {
  #runningBytes = 0;
  readonly #waiting: { bytes: number; start: () => void }[] = [];

  get isEmpty(): boolean {
    return this.#runningBytes === 0;
  }

  /** Undefined: it may start now. */
  enter(bytes: number): Promise<void> | undefined {
    if (this.#waiting.length === 0 && this.#admit(bytes)) return undefined;
    return new Promise((start) => this.#waiting.push({ bytes, start }));
  }

  leave(bytes: number): void {
    this.#runningBytes -= bytes;
    while (this.#waiting.length > 0 && this.#admit(this.#waiting[0].bytes)) this.#waiting.shift()!.start();
  }

  #admit(bytes: number): boolean {
    if (!this.isEmpty && this.#runningBytes + bytes > togetherBytesMax) return false;
    this.#runningBytes += bytes;
    return true;
  }
}

/** Of the process, like its memory. */
const lines = new Map<string, Line>();

/**
 * Like `inTurns`, for the conversion of a response of `bytes` (more than 0) to JSON. That can be six times as long, and
 * counts as unread only when it is written. So the responses of a client wait for each other in binary form. None is
 * refused: it may have leased jobs.
 */
export async function convertInTurns<T>(
  steps: Iterator<void, T>,
  bytes: number,
  principal: unknown,
  wanted: () => boolean,
): Promise<T | undefined> {
  const client = clientNameOf(principal);
  const line = lines.get(client) ?? new Line();
  lines.set(client, line);
  const waiting = line.enter(bytes);
  try {
    if (waiting !== undefined) {
      await waiting;
      if (!wanted()) return undefined;
      await new Turn(principal).next(); // the one before it has used this turn
    }
    return await inTurns(steps, principal, wanted);
  } finally {
    line.leave(bytes);
    if (line.isEmpty) lines.delete(client);
  }
}
