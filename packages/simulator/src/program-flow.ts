// Generates random programs that use flow control. They are ordinary programs whose jobs get limits, groups, sequences
// and time limits. There are few names and keys, so that jobs compete for them.

import type { Command, FetchFrom, Flow, LimitReport } from "./model/command.js";
import { randomProgram } from "./program.js";
import { queues, some } from "./program-parts.js";
import { Rng } from "./random.js";
import type { JobToAdd, Move, Spec, Step } from "./spec.js";

export const limitNames = ["tenant", "api", "tokens"] as const;
export const keys = ["x", "x", "x", "y", ""] as const;
export const noBreaker = { breaker: false, breakerFailures: 0, breakerGiveUpMs: 0 };
const groups = ["g1", "g1", "g2", "g3"] as const;
const modes = ["", "append", "replace", "replace", "collect", "collect", "cancel"] as const;

/** These programs have more jobs and fetches than others, and fewer commands that stop a whole queue. */
const weights = {
  enqueue: 36,
  enqueueBatch: 8,
  fetch: 20,
  fetchBatch: 10,
  ack: 14,
  fail: 12,
  budget: 1,
  replay: 1,
  bulkTask: 2,
  pause: 1,
  limit: 2,
  schedule: 2,
  tick: 0,
};

/**
 * Returns a random program with flow control. Every entry starts with a tick, because it is not specified whether a key
 * whose time has come opens before the next tick. The simulated clusters test late ticks.
 */
export function randomFlowProgram(seed: number, steps: number): Step[] {
  const flows = new Flows(new Rng(seed ^ 0xf10));
  const { rng } = flows;
  const program = randomProgram(seed, steps, weights);
  const namespaces = [...new Set(program.flatMap(({ specs }) => specs.map(({ namespace }) => namespace)))];
  return program.map(({ move, specs }, at) => {
    const all = specs.map((spec) => flows.spec(spec));
    if (rng.oneIn(5)) all.push({ do: "command", command: flows.setting(), namespace: rng.pick(namespaces) });
    for (const namespace of at === 0 ? namespaces : [])
      for (const name of limitNames) all.push({ do: "command", command: flows.limit(name, [...queues]), namespace });
    all.splice(all[0]?.do === "leadership" ? 1 : 0, 0, { do: "tick" });
    return { move: flows.move(move), specs: all };
  });
}

class Flows {
  /** Each program has its own mix: one in this many jobs gets each option. */
  readonly #oneIn: Record<"limit" | "cost" | "group" | "sequence", number>;
  readonly #modes: (typeof modes)[number][];

  constructor(readonly rng: Rng) {
    const [limit, cost, group, sequence] = [
      [2, 2, 4, 50],
      [2, 2, 1_000],
      [1, 2, 50],
      [1, 2, 3, 50],
    ].map((choices) => rng.pick(choices));
    this.#oneIn = { limit, cost, group, sequence };
    this.#modes = some(rng, 2, 4, () => rng.pick(modes));
  }

  /** Makes most moves of the clock short, so that leases, debts and pauses last for several entries. */
  move(move: Move): Move {
    return !("setByMs" in move) && !this.rng.oneIn("byMs" in move ? 12 : 3)
      ? { byMs: this.rng.pick([0, 0, 1, 10, 99, 100, 333]) }
      : move;
  }

  spec(spec: Spec): Spec {
    const copy = { ...spec };
    if (copy.do === "enqueue") copy.job = this.#job(copy.job, copy.scheduledInMs === undefined);
    if (copy.do === "putSchedule")
      copy.job = { ...this.#job(copy.job, true), delayMs: undefined, idempotencyKey: undefined };
    if (copy.do === "enqueueBatch") copy.jobs = copy.jobs.map((job) => this.#job(job, !copy.batch));
    if (copy.do === "lifecycle" || copy.do === "commit") copy.jobs = copy.jobs.map((job) => this.#job(job, true));
    if ("from" in copy) copy.from = this.#from(copy.from);
    if (copy.do === "ack" || copy.do === "commit") copy.item = { ...copy.item, limits: this.#reports() };
    if (copy.do === "ackBatch") copy.items = copy.items.map((item) => ({ ...item, limits: this.#reports() }));
    if (copy.do === "lifecycle") copy.acks = copy.acks.map((item) => ({ ...item, limits: this.#reports() }));
    if (copy.do === "fail" || copy.do === "release") copy.limits = this.#reports();
    return copy;
  }

  #queue(): string {
    return this.rng.weighted({ a: 5, b: 1 });
  }

  #from(from: FetchFrom): FetchFrom {
    return from.queues.length === 0 || this.rng.oneIn(3) ? from : { ...from, queues: [this.#queue(), ...from.queues] };
  }

  /** Most jobs lose their other options. A job that can merge always loses those that validation would reject. */
  #job(given: JobToAdd, mayMerge: boolean): JobToAdd {
    const { rng } = this;
    if (given.requestId || given.queue === "") return given;
    const flow = this.#flow(mayMerge);
    const mode = flow?.sequence?.mode;
    const merges = mode === "replace" || mode === "collect";
    const { payload, priority, maxRetries, retryBackoff, expireAfterMs, idempotencyKey, delayMs, after } = given;
    const plain = { queue: this.#queue(), payload, priority, maxRetries, retryBackoff, idempotencyKey };
    const job: JobToAdd = merges ? plain : rng.oneIn(4) ? { ...given } : { ...plain, expireAfterMs, delayMs, after };
    if (flow?.sequence?.holdOnFailure && rng.oneIn(2)) job.maxRetries = 1;
    if (merges && rng.oneIn(2)) job.delayMs = rng.pick([1, 100, 1_000]);
    if (mode === "collect") job.payload = JSON.stringify(some(rng, 1, rng.pick([1, 1, 2]), () => collectedItem(rng)));
    if (rng.oneIn(6)) job.timeLimitMs = rng.pick([1, 100, 1_000, 1_500, 90_000]);
    return { ...job, flow };
  }

  #flow(mayMerge: boolean): Flow | undefined {
    const { rng } = this;
    if (rng.oneIn(6)) return undefined;
    const limits = limitNames
      .filter(() => rng.oneIn(this.#oneIn.limit))
      .map((name) => ({
        name,
        key: rng.pick(keys),
        cost: rng.oneIn(this.#oneIn.cost) ? rng.pick([1, 2, 2, 3, 7]) : undefined,
      }));
    const group = rng.oneIn(this.#oneIn.group) ? rng.pick(groups) : "";
    if (!rng.oneIn(this.#oneIn.sequence)) return limits.length > 0 || group ? { limits, group } : undefined;
    const picked = rng.pick(this.#modes);
    const mode = !mayMerge && (picked === "replace" || picked === "collect") ? "" : picked;
    const sequence = {
      key: rng.pick(["s1", "s1", "s2", "s3"]),
      mode,
      maxDelayMs: mode === "replace" ? rng.pick([0, 150, 2_000]) : 0,
      size: mode === "collect" ? rng.pick([2, 3, 5]) : 0,
      holdOnFailure: rng.oneIn(3),
    };
    return { limits, group, sequence };
  }

  #reports(): LimitReport[] {
    const { rng } = this;
    return (rng.oneIn(30) ? ["unknown"] : limitNames.filter(() => !rng.oneIn(4))).map((name) => ({
      name,
      cost: rng.pick([undefined, 0, 1, 5]),
      pauseMs: rng.pick([0, 0, 0, 1, 100, 1_500]),
    }));
  }

  #rate() {
    const { rng } = this;
    return { rate: rng.pick([1, 1, 3, 25]), periodMs: rng.pick([0, 700, 5_000]), burst: rng.pick([0, 0, 2, 4]) };
  }

  limit(name: string, listed: string[]): Command {
    const rate = !this.rng.oneIn(3) ? this.#rate() : { rate: 0, periodMs: 0, burst: 0 };
    const patterns = listed.slice(1).map((queue) => `${queue}*`);
    return {
      verb: "putLimit",
      name,
      queues: listed.slice(0, 1),
      patterns,
      concurrency: this.rng.pick([0, 1, 2, 2, 3, 3]),
      ...rate,
      ...noBreaker,
    };
  }

  /** Returns a command that changes a limit, one of its keys, or how a queue shares its workers. */
  setting(): Command {
    const { rng } = this;
    const [name, key, queue] = [rng.pick(limitNames), rng.pick(keys), this.#queue()];
    switch (rng.weighted({ put: 4, delete: 1, key: 3, pause: 2, resume: 2, weight: 3, depth: 1, ageing: 2 })) {
      case "put":
        return this.limit(name, rng.oneIn(4) ? [rng.pick(queues)] : [...queues]);
      case "delete":
        return { verb: "deleteLimit", name };
      case "key": {
        const rate = rng.oneIn(3) ? this.#rate() : { rate: rng.pick([undefined, undefined, 0]), periodMs: 0, burst: 0 };
        return { verb: "setLimitKey", name, key, concurrency: rng.pick([undefined, undefined, 0, 1, 5]), ...rate };
      }
      case "pause":
        return { verb: "pauseLimitKey", name, key, durationMs: rng.pick([0, 1, 100, 2_000]) };
      case "resume":
        return { verb: "resumeLimitKey", name, key };
      case "weight":
        return { verb: "setGroupWeight", name: queue, group: rng.pick(groups), weight: rng.pick([1, 2, 3, 1_000]) };
      case "depth":
        return { verb: "setGroupDepthLimit", name: queue, max: rng.pick([0, 2, 6]) };
      case "ageing":
        return { verb: "setAgeing", name: queue, ageingMs: rng.pick([0, 1, 100, 1_000]) };
    }
  }
}

/** Half of the items are so large that two of them make a payload that is stored as a value. */
function collectedItem(rng: Rng): number | string {
  const n = rng.below(100);
  return n < 50 ? n : `${n}`.repeat(300);
}
