import type { Call, ClientNames } from "@corvo/transport";
import { FairQueue } from "@corvo/view";
import { tenantOf } from "./open-limits.js";

/** After this time of reads, other work has its turn. One read may take longer. */
const turnMs = 5;
/** After this time, a long read waits for its next turn. */
const stepMs = 2;

/**
 * Lets reads run one after another, with pauses for other work. Clients take turns. Otherwise, many large reads of one
 * client would follow each other in one turn of the event loop, and everybody else would wait for all of them.
 */
export class ReadTurns {
  readonly #waiting = new FairQueue<() => void>();
  #running = false;

  constructor(
    private readonly namesOf: ClientNames,
    private readonly budgetMs = turnMs,
  ) {}

  /** Resolves when it is the caller's turn. The read must follow at once. */
  next({ principal, peer }: Pick<Call, "principal" | "peer">): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.add(tenantOf(this.namesOf(principal, peer)), resolve);
      if (!this.#running) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#running = true;
    let sinceMs = performance.now();
    for (let begin = this.#waiting.take(); begin !== undefined; begin = this.#waiting.take()) {
      begin();
      // Runs when the read is complete, or waits for something else.
      await new Promise<void>((resolve) => process.nextTick(resolve));
      if (performance.now() - sinceMs < this.budgetMs) continue;
      await new Promise<void>((resolve) => setImmediate(resolve));
      sinceMs = performance.now();
    }
    this.#running = false;
  }
}

/** A read that takes several turns: call `end` after each small part of it. */
export class LongRead {
  private beforeMs = 0;
  private sinceMs = performance.now();

  constructor(
    private readonly turns: ReadTurns,
    private readonly call: Pick<Call, "principal" | "peer">,
  ) {}

  /** How long it has run, without its pauses, in milliseconds. */
  get ranMs(): number {
    return this.beforeMs + performance.now() - this.sinceMs;
  }

  /** Undefined: the turn is not over. */
  end(): Promise<void> | undefined {
    if (performance.now() - this.sinceMs < stepMs) return undefined;
    this.beforeMs = this.ranMs;
    return this.turns.next(this.call).then(() => {
      this.sinceMs = performance.now();
    });
  }
}
