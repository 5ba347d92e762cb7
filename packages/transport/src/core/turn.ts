import { setImmediate as nextTurn } from "node:timers/promises";
import { systemClock } from "@corvo/protocol";
import { clientNameOf, SharedTurns } from "./shared-turns.js";

/** How long work may hold the event loop at a time. */
const turnMs = 2;
/** Ordinary steps and garbage collections stay below it. */
const restAfterMs = 50;

/** Of the process, like its event loop. Without it, each piece of long work would add its time to every turn. */
const longWork = new SharedTurns(restAfterMs);

/** Shares the event loop: long work calls `end` again and again. Like `SharedTurns`, it uses real time. */
export class Turn {
  private sinceMs = systemClock.monotonicMs();

  /**
   * `principal`: for whom the work is done. Their clients take turns. `resumed` is called after each pause. If it throws, so
   * does `end`.
   */
  constructor(
    private readonly principal?: unknown,
    private readonly resumed?: () => void,
  ) {}

  /** Undefined: the turn is not over. */
  end(): Promise<void> | undefined {
    return systemClock.monotonicMs() - this.sinceMs < turnMs ? undefined : this.next();
  }

  /** Ends the turn now, and resolves at the next one. */
  async next(): Promise<void> {
    await nextTurn();
    await longWork.wait(clientNameOf(this.principal));
    this.sinceMs = systemClock.monotonicMs();
    this.resumed?.();
  }
}

/**
 * Does long work step by step, and lets other work run in between. Returns its result. Undefined: it was given up,
 * because `wanted` returned false.
 */
export async function inTurns<T>(
  work: Iterator<void, T>,
  principal: unknown,
  wanted: () => boolean,
): Promise<T | undefined> {
  const turn = new Turn(principal);
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
    const over = turn.end();
    if (over === undefined) continue;
    await over;
    if (!wanted()) return undefined;
  }
}
