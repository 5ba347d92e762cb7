/** How long the waiting work of all clients together may hold the event loop at a time. */
const turnMs = 10;

/** Callers without a credential are one client, from however many addresses they come. */
export const anonymousClient = "anonymous";

/**
 * One time budget in each turn of the event loop for work of which a single read can bring thousands of pieces: messages
 * of streams, pipelined requests, and new streams. A budget for each stream would grow with their number.
 * When it is used up, the clients take turns, one piece each.
 */
export class SharedTurns {
  /** By client, the next one first. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** Undefined: there was no work in this turn. */
  #untilMs: number | undefined;

  /** Call it before each piece. Undefined: it may run now. */
  wait(client: string): Promise<void> | undefined {
    if (this.#untilMs === undefined) this.#begin();
    else if (this.#waiting.size > 0 || performance.now() >= this.#untilMs)
      return new Promise((resolve) => {
        const line = this.#waiting.get(client);
        if (line === undefined) this.#waiting.set(client, [resolve]);
        else line.push(resolve);
      });
    return undefined;
  }

  #begin(): void {
    this.#untilMs = performance.now() + turnMs;
    setImmediate(this.#nextTurn);
  }

  readonly #nextTurn = (): void => {
    this.#untilMs = undefined;
    if (this.#waiting.size === 0) return;
    this.#begin();
    this.#runNext();
  };

  #runNext(): void {
    const [[client, line]] = this.#waiting;
    this.#waiting.delete(client);
    line.shift()!();
    if (line.length > 0) this.#waiting.set(client, line);
    // A tick from a microtask runs after all microtasks, so the piece has then taken its time.
    queueMicrotask(() => process.nextTick(this.#goOn));
  }

  readonly #goOn = (): void => {
    if (this.#waiting.size > 0 && performance.now() < this.#untilMs!) this.#runNext();
  };
}
