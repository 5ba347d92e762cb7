import { FairQueue, systemClock } from "@corvo/protocol";
import type { Budget } from "./budget.js";
import type { ConnectionGuard } from "./connection-guard.js";

/** How long the waiting work of all clients together may hold the event loop at a time. */
const turnMs = 10;
/** About the longest piece, `JSON.parse` of 1 MiB. A turn that takes longer was held up by something else. */
const restMsMax = 200;

/** Callers without a credential are one client, from however many addresses they come. */
export const anonymousClient = "anonymous";

/** The `client` of what `Authenticate` has returned. Not that object itself: it can be a new one for each request. */
export function clientNameOf(principal: unknown): string {
  return (principal as { client?: string } | undefined)?.client ?? anonymousClient;
}

/** The client whose turns a connection takes. */
export function clientOf({ known, caller, peer }: ConnectionGuard, budget: Budget): string {
  return known ? (budget.namesOf(caller, peer)[0] ?? "") : anonymousClient;
}

/**
 * One time budget in each turn of the event loop for work of which a single read can bring thousands of pieces: messages
 * of streams, pipelined requests, new streams, frames and chunks. A budget for each stream would grow with their number.
 * When it is used up, the clients take turns, one piece each.
 *
 * The budget is measured in real time, not on an injected clock. It limits how long this process holds its event loop, and
 * decides only the order of work, never its result.
 */
export class SharedTurns {
  readonly #waiting = new FairQueue<() => void>();
  /** Undefined: there was no work in this turn. */
  #untilMs: number | undefined;

  /**
   * `restAfterMs`: after a turn that took so much too long, all pieces wait for as long again. A request needs several
   * turns of the event loop, and would otherwise meet a long piece in each.
   */
  constructor(private readonly restAfterMs = Number.POSITIVE_INFINITY) {}

  /** Call it before each piece. Undefined: it may run now. */
  wait(client: string): Promise<void> | undefined {
    if (this.#untilMs === undefined) this.#begin();
    else if (!this.#waiting.isEmpty || systemClock.monotonicMs() >= this.#untilMs)
      return new Promise((resolve) => this.#waiting.add(client, resolve));
    return undefined;
  }

  #begin(): void {
    this.#untilMs = systemClock.monotonicMs() + turnMs;
    setImmediate(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const lateMs = systemClock.monotonicMs() - this.#untilMs!;
    if (lateMs > this.restAfterMs && !this.#waiting.isEmpty)
      systemClock.after(Math.min(lateMs, restMsMax), this.#nextTurn);
    else this.#nextTurn();
  };

  readonly #nextTurn = (): void => {
    this.#untilMs = undefined;
    if (this.#waiting.isEmpty) return;
    this.#begin();
    this.#runNext();
  };

  #runNext(): void {
    this.#waiting.take()!();
    // A tick from a microtask runs after all microtasks, so the piece has then taken its time.
    queueMicrotask(() => process.nextTick(this.#goOn));
  }

  readonly #goOn = (): void => {
    if (!this.#waiting.isEmpty && systemClock.monotonicMs() < this.#untilMs!) this.#runNext();
  };
}
