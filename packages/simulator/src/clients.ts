// Simulated producers, workers and an operator, whose calls and responses make up the history that `checkers.ts`
// checks.

import type { Operation } from "./checkers.js";
import type { Command, Grant, Outcome } from "./model/command.js";
import type { Rng } from "./random.js";
import type { World } from "./world.js";

export type Call = (command: Command) => Promise<Outcome>;

/** The operator works on a separate queue, so that these queues can be checked strictly. */
const workQueues = ["a", "b"];
const operatedQueue = "steered";

/**
 * Each client makes one call at a time. A producer that gets no response sends its job again with the same request ID.
 */
export class Clients {
  readonly history: Operation[] = [];
  /** The job IDs that have appeared in a response. */
  readonly known = new Set<string>();
  readonly #held = new Map<string, Grant[]>();
  /** Jobs whose enqueue has an unknown outcome, oldest first. */
  #open: { key: string; payload: string; queue: string }[] = [];
  #keys = 0;
  readonly #operated: string[] = [];
  /** The highest log index that each client has seen. */
  readonly #indexes = new Map<string, number>();
  /** The number of calls that got a response. */
  answered = 0;
  /** When this is set, producers and the operator stop, and the workers finish the remaining jobs. */
  draining = false;

  constructor(
    readonly world: World,
    readonly producers: number,
    readonly workers: number,
    /** Pauses between the operations of a client, while work arrives and while the rest is processed. */
    readonly pausesMs = { busy: [0, 0, 1, 3, 10, 40], draining: [1, 1_000] },
  ) {}

  /** Whether a client still has an enqueue with an unknown outcome, or holds a job. */
  get unsettled(): boolean {
    return this.#open.length > 0 || [...this.#held.values()].some((held) => held.length > 0);
  }

  get rng(): Rng {
    return this.world.rng;
  }

  /** Runs all clients with `call` until the node stops. Call it once per start of the node. */
  start(call: Call): void {
    for (let i = 0; i < this.producers; i++) void this.#loop(() => this.#produce(`p${i}`, call));
    for (let i = 0; i < this.workers; i++) void this.#loop(() => this.#work(`w${i}`, call));
    void this.#loop(() => this.#operate("operator", call));
  }

  async #loop(step: () => Promise<void>): Promise<void> {
    for (;;) {
      await this.world.sleep(this.rng.pick(this.draining ? this.pausesMs.draining : this.pausesMs.busy));
      await step();
    }
  }

  /** Records the operation before the call, so that an operation without a response has an unknown outcome. */
  async #do(
    client: string,
    action: Operation["action"],
    command: Command,
    call: Call,
    actionOf: (outcome: Outcome) => Operation["action"],
  ): Promise<Outcome> {
    const operation: Operation = {
      client,
      invokedMs: this.world.nowMs,
      returnedMs: Infinity,
      outcome: "unknown",
      action,
    };
    this.history.push(operation);
    const outcome = await call(command);
    operation.returnedMs = this.world.nowMs;
    operation.outcome = outcome.kind !== "refused" ? "ok" : outcome.reason === "OUTCOME_UNKNOWN" ? "unknown" : "failed";
    if (operation.outcome === "ok") operation.action = actionOf(outcome);
    this.answered++;
    return outcome;
  }

  async #produce(client: string, call: Call): Promise<void> {
    const retried = this.#open.length > 0 && (this.draining || this.rng.oneIn(2)) ? this.#open.shift() : undefined;
    if (!retried && this.draining) return;
    const job = retried ?? this.#newJob();
    this.#open.push(job);
    const { key, payload, queue } = job;
    const more = this.#optionsOf(key);
    const command: Command = { verb: "enqueue", job: { queue, payload, ...more }, requestId: { id: key, hash: key } };
    const outcome = await this.#do(client, { do: "enqueue", key, payload }, command, call, (response) => {
      const jobId = response.kind === "enqueued" ? response.jobId : "";
      this.known.add(jobId);
      if (queue === operatedQueue) this.#operated.push(jobId);
      return { do: "enqueue", key, payload, jobId };
    });
    if (outcome.kind === "enqueued" && !retried) this.#acknowledgeIndex(client, outcome.logIndex);
    if (outcome.kind === "enqueued") this.#open = this.#open.filter((one) => one !== job);
  }

  /** Checks that the log index that a client sees never decreases, even across restarts. */
  #acknowledgeIndex(client: string, index: number): void {
    const before = this.#indexes.get(client) ?? 0;
    if (index < before) throw new Error(`read consistency: ${client} was told of entry ${index} after entry ${before}`);
    this.#indexes.set(client, index);
  }

  #newJob() {
    const key = `k${++this.#keys}`;
    return {
      key,
      payload: JSON.stringify({ key, filler: "x".repeat(this.rng.pick([0, 10, 500, 3_000])) }),
      queue: this.rng.pick([...workQueues, operatedQueue]),
    };
  }

  /** Returns a job's options, which are the same in every attempt to add it. */
  #optionsOf(key: string) {
    const n = Number(key.slice(1));
    return {
      maxRetries: [undefined, 1, 2, 5][n % 4],
      retryBackoff: ["none", "fixed", "exponential"][n % 3],
      retryBaseDelayMs: [1, 20, 200][n % 3],
      priority: n % 7 === 0 ? "high" : "",
    };
  }

  async #work(client: string, call: Call): Promise<void> {
    const held = this.#held.get(client) ?? [];
    this.#held.set(client, held);
    const grant =
      held.length > 0 && (held.length > 4 || this.rng.oneIn(2))
        ? held.splice(this.rng.below(held.length), 1)[0]
        : undefined;
    if (!grant) return this.#fetch(client, held, call);
    const { jobId, fence } = grant;
    // Sometimes a worker forgets a job, so that its lease expires and another worker gets it.
    if (!this.draining && this.rng.oneIn(10)) return;
    if (this.rng.oneIn(6)) {
      held.push(grant);
      const command: Command = { verb: "heartbeat", jobs: { [jobId]: { fence, progress: '{"half":true}' } } };
      await this.#do(client, { do: "heartbeat", jobId, fence, cancelled: false }, command, call, (response) => {
        return {
          do: "heartbeat",
          jobId,
          fence,
          cancelled: response.kind === "extended" && response.jobs[jobId].status === "cancel",
        };
      });
    } else if (!this.draining && this.rng.oneIn(4)) {
      await this.#do(
        client,
        { do: "fail", jobId, fence },
        { verb: "fail", jobId, fence, error: "boom", backtrace: "" },
        call,
        (response) => {
          return { do: "fail", jobId, fence, next: response.kind === "failed" ? response.status : undefined };
        },
      );
    } else {
      await this.#do(
        client,
        { do: "ack", jobId, fence },
        { verb: "ack", jobId, fence, result: '{"by":"ack"}' },
        call,
        () => ({ do: "ack", jobId, fence }),
      );
    }
  }

  async #fetch(client: string, held: Grant[], call: Call): Promise<void> {
    const queues = [...workQueues, operatedQueue];
    const command: Command = {
      verb: "fetchBatch",
      count: this.rng.pick([1, 2, 5]),
      queues,
      workerId: client,
      hostname: "host",
      leaseDuration: this.draining ? 60 : this.rng.pick([1, 60]),
    };
    await this.#do(client, { do: "fetch", grants: [] }, command, call, (response) => {
      const jobs = response.kind === "fetchedBatch" ? response.jobs : [];
      for (const grant of jobs) this.known.add(grant.jobId);
      held.push(...jobs);
      const grants = jobs.map(({ jobId, payload, attempt, maxRetries, fence, leaseDuration }) => {
        return { jobId, payload, attempt, maxRetries, fence, leaseMs: leaseDuration * 1_000 };
      });
      return { do: "fetch", grants };
    });
  }

  async #operate(client: string, call: Call): Promise<void> {
    const jobId = this.#operated[this.rng.below(this.#operated.length)];
    if (this.draining || !jobId) return;
    const verb = this.rng.pick(["cancel", "retry", "delete", "hold", "approve", "reject", "move"] as const);
    const command: Command = verb === "move" ? { verb, jobId, queue: operatedQueue } : { verb, jobId };
    await this.#do(client, { do: verb, jobId }, command, call, () => ({ do: verb, jobId }));
  }
}
