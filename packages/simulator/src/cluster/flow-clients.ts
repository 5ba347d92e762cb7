// Simulated producers and workers whose jobs use a limit, groups and sequences. They record what `flow-history.ts`
// checks.

import type { Command, Flow, Outcome } from "../model/command.js";
import { noBreaker } from "../program-flow.js";
import type { World } from "../world.js";
import { checkFlowHistory, clockErrorMs, type Pause, type Start } from "./flow-history.js";

/** Calls the cluster. The result is undefined if there is no response. */
type Call = (command: Command) => Promise<Outcome | undefined>;

/** The two queues share the limit. The first one has the sequences. */
const queues = ["flow-1", "flow-2"];
const capacity = { concurrency: 3, rate: 8, periodMs: 1_000, burst: 3 };
export const flowLimit = {
  verb: "putLimit",
  name: "api",
  queues,
  patterns: [] as string[],
  ...capacity,
  ...noBreaker,
} as const;
const leaseMs = 2_000;
const pauseMs = 600;
const workers = 2;
/** A producer waits while this many of its items have not started, so that the work ends soon after the faults. */
const backlogMax = 6;

export class FlowClients {
  readonly starts: Start[] = [];
  readonly #pauses: Pause[] = [];
  /** The items that were sent and that no worker has received yet, by producer. */
  readonly #waiting = new Map<string, Set<number>>();
  /** When this is set, the producers stop, and the workers finish the remaining jobs. */
  draining = false;
  /** While this is false, the producers wait, and the workers behave as usual. */
  isProducing = true;

  constructor(
    private readonly world: Pick<World, "rng" | "nowMs" | "sleep">,
    private readonly call: Call,
  ) {}

  /** The names of the items that were sent and that no worker has received yet. */
  get backlog(): string[] {
    return [...this.#waiting].flatMap(([name, items]) => [...items].map((item) => `${name} ${item}`));
  }

  /** Whether every item that was sent has reached a worker. */
  get isDrained(): boolean {
    return [...this.#waiting.values()].every((items) => items.size === 0);
  }

  /** Creates the limit, and starts the clients. */
  async start(): Promise<void> {
    await this.#untilAccepted(flowLimit);
    for (const name of ["append", "collect", "unordered"]) void this.#produce(name);
    for (let i = 0; i < workers; i++) void this.#work(`flow worker ${i}`);
  }

  /** Throws if the history so far breaks a rule. */
  check(): void {
    const breaches = checkFlowHistory(this.starts, this.#pauses, capacity);
    if (breaches.length > 0) throw new Error(breaches.slice(0, 10).join("\n"));
  }

  async #untilAccepted(command: Command): Promise<void> {
    while (((await this.call(command))?.kind ?? "refused") === "refused") await this.world.sleep(100);
  }

  /** Enqueues numbered items, each after the previous one was acknowledged. `name` is the mode of their sequence. */
  async #produce(name: string): Promise<void> {
    const { rng } = this.world;
    const waiting = new Set<number>();
    this.#waiting.set(name, waiting);
    for (let item = 1; !this.draining; await this.world.sleep(rng.pick([20, 100, 400]))) {
      if (waiting.size >= backlogMax || !this.isProducing) continue;
      const sequence = { key: name, mode: name, size: name === "collect" ? 3 : 0, maxDelayMs: 0, holdOnFailure: false };
      const limits = [{ name: "api", key: rng.pick(["x", "x", "x", "y"]), cost: rng.pick([1, 1, 2]) }];
      const flow: Flow = { limits, group: name, sequence: name === "unordered" ? undefined : sequence };
      // Later jobs often have a higher priority, which must not let them overtake the earlier jobs of their sequence.
      const options = { priority: rng.pick(["normal", "high"]), maxRetries: 1_000, retryBackoff: "none" };
      const job = { queue: flow.sequence ? queues[0] : rng.pick(queues), payload: `[${item}]`, flow, ...options };
      const id = `${name} ${item}`;
      waiting.add(item++);
      await this.#untilAccepted({ verb: "enqueue", job, requestId: { id, hash: id } });
    }
  }

  async #work(workerId: string): Promise<void> {
    const { world } = this;
    const from = { queues, workerId, hostname: "host", leaseDuration: leaseMs / 1_000 };
    for (; ; await world.sleep(world.rng.pick([60, 400]))) {
      const askedMs = world.nowMs;
      const outcome = await this.call({ verb: "fetchBatch", count: 3, ...from });
      const grants = outcome?.kind === "fetchedBatch" ? outcome.jobs : [];
      for (const { jobId, fence, flow, payload } of grants) {
        const { key, cost = 1 } = flow!.limits[0] ?? {};
        const items = JSON.parse(payload) as number[];
        const times = { askedMs, receivedMs: world.nowMs, heldUntilMs: askedMs + leaseMs - clockErrorMs };
        const start = { jobId, fence, key, cost, sequence: flow!.sequence?.key, items, ...times };
        this.starts.push(start);
        for (const item of items) this.#waiting.get(flow!.group)!.delete(item);
        void this.#finish(start);
      }
    }
  }

  /** Runs a job for a while, and then acknowledges it, fails it, pauses its key, or lets its lease expire. */
  async #finish(start: Start): Promise<void> {
    const { world } = this;
    const { jobId, fence, key } = start;
    await world.sleep(world.rng.pick([10, 100, 500]));
    const how = this.draining ? "ack" : world.rng.weighted({ ack: 16, fail: 2, pause: 1, forget: 1 });
    if (how === "forget") return;
    const sentMs = world.nowMs;
    start.heldUntilMs = Math.min(start.heldUntilMs, sentMs);
    if (how === "fail") await this.call({ verb: "fail", jobId, fence, error: "boom", backtrace: "" });
    else if (how === "pause") {
      const outcome = await this.call({ verb: "release", jobId, fence, limits: [{ name: "api", pauseMs }] });
      if (outcome?.kind === "released")
        this.#pauses.push({ key: key!, fromMs: world.nowMs, untilMs: sentMs + pauseMs - clockErrorMs });
    } else {
      start.ackSentMs = sentMs;
      const outcome = await this.call({ verb: "ack", jobId, fence });
      if (outcome?.kind === "refused" && ["STALE_FENCE", "WRONG_STATE"].includes(outcome.reason))
        start.ackSentMs = undefined;
    }
  }
}
