import { FairQueue } from "@corvo/protocol";
import { type Call, type ClientNames, refused } from "@corvo/transport";
import { tenantOf } from "./open-limits.js";

/** After this time of reads, other work has its turn. One read may take longer. */
const turnMs = 5;
/** After this time, a long read waits for its next turn. */
const stepMs = 2;

const ignore = (): void => {};

/**
 * Lets reads run one after another, with pauses for other work. Clients take turns. Otherwise, many large reads of one
 * client would follow each other in one turn of the event loop, and everybody else would wait for all of them.
 */
export class ReadTurns {
  readonly #waiting = new FairQueue<() => void>();
  #running = false;
  /** By client: resolves when its last long read has ended. */
  readonly #longReads = new Map<string, Promise<unknown>>();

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

  /**
   * Runs a read that collects its response over several turns, after the other such reads of its client. Side by side
   * they would not end earlier, and each would hold most of a response.
   */
  async long<T>(call: Pick<Call, "principal" | "peer" | "aborted">, run: (read: LongRead) => Promise<T>): Promise<T> {
    const client = tenantOf(this.namesOf(call.principal, call.peer));
    const before = this.#longReads.get(client);
    const start = async (): Promise<T> => {
      if (before !== undefined) await before.then(() => this.next(call));
      if (call.aborted) throw refused("CANCELED", "canceled by the caller");
      return run(new LongRead(this, call));
    };
    const result = start();
    const ended = result.then(ignore, ignore);
    this.#longReads.set(client, ended);
    await ended;
    if (this.#longReads.get(client) === ended) this.#longReads.delete(client);
    return result;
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
