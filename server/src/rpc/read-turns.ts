// Schedules reads fairly. Reads run one at a time, clients take turns, and the event loop gets regular pauses.
// Otherwise many large reads from one client would run back to back, and everybody else would wait for all of them.
import { type Clock, FairQueue } from "@corvo/protocol";
import { type Call, type ClientNames, type RpcError, rejected } from "@corvo/transport";
import { tenantOf } from "./open-limits.js";

/**
 * After reads have run back to back for this many milliseconds, the scheduler yields to the event loop. A single read
 * is not interrupted, so it can take longer.
 */
const turnMs = 5;
/** After a multi-step read has run for this many milliseconds, it pauses so that other clients' reads can run. */
const stepMs = 2;

type Waiter = Pick<Call, "principal" | "peer" | "aborted" | "onAbort">;

const canceled = (): RpcError => rejected("CANCELED", "The client cancelled the request before it finished.");

/**
 * Waits in `queue` until it is the client's turn. If the client disconnects first, its entry is removed and the promise
 * rejects, so that the request's memory can be freed.
 */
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

/** Schedules reads one at a time, round-robin among the tenants that are waiting. */
export class ReadTurns {
  readonly #waiting = new FairQueue<() => void>();
  #running = false;
  /**
   * Each tenant (usually a namespace) may run only one long read at a time. This map has an entry for each tenant that
   * is running a long read, and the value is the queue of that tenant's waiting long reads.
   */
  readonly #longReads = new Map<string, FairQueue<() => void>>();

  constructor(
    private readonly namesOf: ClientNames,
    readonly clock: Clock,
    private readonly budgetMs = turnMs,
  ) {}

  /**
   * Resolves when the scheduler allows the caller's read to run. Start the read immediately, without awaiting anything
   * else first.
   */
  next({ principal, peer }: Pick<Call, "principal" | "peer">): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.add(tenantOf(this.namesOf(principal, peer)), resolve);
      if (!this.#running) void this.#run();
    });
  }

  /**
   * Waits until the scheduler allows the caller's read to run. Unlike `next`, it rejects if the caller disconnects
   * while waiting. Use it only once per call, because each use adds an abort handler that stays registered until the
   * call ends.
   */
  first(call: Waiter): Promise<void> {
    if (!this.#running) return this.next(call);
    return turnIn(this.#waiting, tenantOf(this.namesOf(call.principal, call.peer)), call);
  }

  /**
   * Runs a slow read that pauses regularly to let other reads run. Each tenant runs only one such read at a time,
   * because running several concurrently would not be faster and would hold several large responses in memory.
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
      // `nextTick` resumes this loop once the read has either finished or started to wait for something else, such as
      // I/O.
      await new Promise<void>((resolve) => process.nextTick(resolve));
      if (this.clock.monotonicMs() - sinceMs < this.budgetMs) continue;
      await new Promise<void>((resolve) => setImmediate(resolve));
      sinceMs = this.clock.monotonicMs();
    }
    this.#running = false;
  }
}

/** Tracks a slow read that pauses regularly to let other reads run. Call and await `end` after each small step. */
export class LongRead {
  private sinceMs: number;

  constructor(
    private readonly turns: ReadTurns,
    private readonly call: Pick<Call, "principal" | "peer">,
  ) {
    this.sinceMs = turns.clock.monotonicMs();
  }

  /**
   * If the read has run for `stepMs` since its last pause, returns a promise that resolves when it may continue.
   * Otherwise returns undefined.
   */
  end(): Promise<void> | undefined {
    if (this.turns.clock.monotonicMs() - this.sinceMs < stepMs) return undefined;
    return this.turns.next(this.call).then(() => {
      this.sinceMs = this.turns.clock.monotonicMs();
    });
  }
}
