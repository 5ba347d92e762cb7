// Schedules reads fairly. Reads run one at a time, clients take turns, and the event loop gets regular pauses.
// Otherwise many large reads from one client would run back to back, and everybody else would wait for all of them.
import { type Clock, FairQueue } from "@corvo/protocol";
import { type Call, type ClientNames, type RpcError, rejected } from "@corvo/transport";
import { tenantOf } from "./open-limits.js";

/** After reads have run for this long, other work gets its turn. A single read can take longer. */
const turnMs = 5;
/** After a long read has run for this long, it waits for its next turn. */
const stepMs = 2;

type Waiter = Pick<Call, "principal" | "peer" | "aborted" | "onAbort">;

const canceled = (): RpcError => rejected("CANCELED", "The client cancelled the request before it finished.");

/** Waits for a turn in a queue. If the caller disconnects, it leaves the queue, which also frees its request. */
function turnIn(queue: FairQueue<() => void>, client: string, call: Waiter): Promise<void> {
  return new Promise((resolve, reject) => {
    let waits = true;
    const begin = (): void => {
      waits = false;
      resolve();
    };
    queue.add(client, begin);
    call.onAbort(() => {
      if (waits && queue.remove(client, begin)) reject(canceled());
    });
  });
}

/** Hands out turns to read, going round the tenants that are waiting. */
export class ReadTurns {
  readonly #waiting = new FairQueue<() => void>();
  #running = false;
  /** For each client that has a long read running, the other long reads that are waiting for it. */
  readonly #longReads = new Map<string, FairQueue<() => void>>();

  constructor(
    private readonly namesOf: ClientNames,
    readonly clock: Clock,
    private readonly budgetMs = turnMs,
  ) {}

  /** Resolves when it is the caller's turn. The read must then start immediately. */
  next({ principal, peer }: Pick<Call, "principal" | "peer">): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.add(tenantOf(this.namesOf(principal, peer)), resolve);
      if (!this.#running) void this.#run();
    });
  }

  /**
   * Works like `next`, but rejects when the caller disconnects. Use it only once per call, because it registers a
   * callback.
   */
  first(call: Waiter): Promise<void> {
    if (!this.#running) return this.next(call);
    return turnIn(this.#waiting, tenantOf(this.namesOf(call.principal, call.peer)), call);
  }

  /**
   * Runs a read that builds its response over several turns. Each client runs one such read at a time, because running
   * them concurrently would not be faster and would hold several large responses in memory.
   */
  async long<T>(call: Waiter, run: (read: LongRead) => Promise<T>): Promise<T> {
    const client = tenantOf(this.namesOf(call.principal, call.peer));
    const others = this.#longReads.get(client);
    const waiting = others ?? new FairQueue<() => void>();
    if (others === undefined) this.#longReads.set(client, waiting);
    else await turnIn(waiting, client, call);
    try {
      if (others !== undefined) await this.next(call);
      if (call.aborted) throw canceled();
      return await run(new LongRead(this, call));
    } finally {
      const begin = waiting.take();
      if (begin === undefined) this.#longReads.delete(client);
      else begin();
    }
  }

  async #run(): Promise<void> {
    this.#running = true;
    let sinceMs = this.clock.monotonicMs();
    for (let begin = this.#waiting.take(); begin !== undefined; begin = this.#waiting.take()) {
      begin();
      // This continues when the read has finished or is waiting for something else.
      await new Promise<void>((resolve) => process.nextTick(resolve));
      if (this.clock.monotonicMs() - sinceMs < this.budgetMs) continue;
      await new Promise<void>((resolve) => setImmediate(resolve));
      sinceMs = this.clock.monotonicMs();
    }
    this.#running = false;
  }
}

/** A read that takes several turns. Await `end` after each small step. */
export class LongRead {
  private beforeMs = 0;
  private sinceMs: number;

  constructor(
    private readonly turns: ReadTurns,
    private readonly call: Pick<Call, "principal" | "peer">,
  ) {
    this.sinceMs = turns.clock.monotonicMs();
  }

  /** How many milliseconds the read has run, not counting its pauses. */
  get ranMs(): number {
    return this.beforeMs + this.turns.clock.monotonicMs() - this.sinceMs;
  }

  /** Returns a promise for the next turn if the current turn is over, and otherwise undefined. */
  end(): Promise<void> | undefined {
    if (this.turns.clock.monotonicMs() - this.sinceMs < stepMs) return undefined;
    this.beforeMs = this.ranMs;
    return this.turns.next(this.call).then(() => {
      this.sinceMs = this.turns.clock.monotonicMs();
    });
  }
}
