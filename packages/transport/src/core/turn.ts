import { setImmediate as nextTurn } from "node:timers/promises";

/** How long work may hold the event loop at a time. */
const turnMs = 2;

/** Shares the event loop: long work calls `end` again and again. */
export class Turn {
  private sinceMs = performance.now();

  /** `resumed` is called after each pause. If it throws, so does `end`. */
  constructor(private readonly resumed?: () => void) {}

  /** Undefined: the turn is not over. */
  end(): Promise<void> | undefined {
    if (performance.now() - this.sinceMs < turnMs) return undefined;
    return nextTurn().then(() => {
      this.sinceMs = performance.now();
      this.resumed?.();
    });
  }
}

/**
 * Does long work step by step, and lets other work run in between. Returns its result. Undefined: it was given up,
 * because `wanted` returned false.
 */
export async function inTurns<T>(work: Iterator<void, T>, wanted: () => boolean): Promise<T | undefined> {
  const turn = new Turn();
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
    const over = turn.end();
    if (over === undefined) continue;
    await over;
    if (!wanted()) return undefined;
  }
}
