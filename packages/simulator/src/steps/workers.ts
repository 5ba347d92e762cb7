// Simulated workers, which run the random handlers with the loop of the SDKs. Until the faults stop, their functions
// fail, their handlers have bugs, and they abandon jobs as a crashed worker would.

import type { Command, Grant, Outcome, StepRecord, StepUpdate, StepUpdateResult } from "../model/command.js";
import type { World } from "../world.js";
import { type Handler, handlerOf, handlerQueues, randomValue, replay, undoQueue } from "./handlers.js";

/** What the workers and the operator share. */
export interface Scene {
  world: World;
  /** Sends a command. The result is undefined if there is no response. */
  call(command: Command): Promise<Outcome | undefined>;
  /** When this is set, nothing goes wrong on purpose any more, and all jobs must finish. */
  isHealing: boolean;
  breach?: Error;
}

type Finish = NonNullable<StepUpdate["finish"]>[number];

export async function work(scene: Scene, workerId: string): Promise<void> {
  const from = { queues: [undoQueue, ...handlerQueues], workerId, hostname: "host", leaseDuration: 1 };
  for (; ; await scene.world.sleep(scene.world.rng.pick([40, 120]))) {
    const outcome = await scene.call({ verb: "fetchBatch", count: 4, ...from });
    for (const grant of outcome?.kind === "fetchedBatch" ? outcome.jobs : [])
      new Execution(scene, grant).run().catch((cause) => {
        scene.breach ??= cause;
      });
  }
}

/** One run of a handler under one lease. */
export class Execution {
  readonly #records = new Map<string, StepRecord>();
  /** The functions that are running, with the numbers of their runs. */
  readonly #running = new Map<string, number>();
  readonly #lease: { jobId: string; fence: number };
  #cursor = "";

  constructor(
    private readonly scene: Scene,
    private readonly grant: Grant,
  ) {
    this.#lease = { jobId: grant.jobId, fence: grant.fence };
  }

  async run(): Promise<unknown> {
    const { queue, payload, jobId } = this.grant;
    if (queue === undoQueue) return this.#goesWrong(4) ? this.#misbehave() : this.#end("complete", []);
    const handler = handlerOf(payload);
    let isStopping = false;
    for (let update: StepUpdate = {}; ;) {
      const result = await this.#write(update);
      if (result.action === "park") return this.#write({ park: `INVALID_STEP: ${result.error?.message}` });
      if (result.action === "suspended" && this.#goesWrong(30)) return this.#write({ park: "OVERLAPPING_CALLS" });
      if (result.action === "suspended" || result.action === "lease_lost") return;
      isStopping ||= result.action === "stop";
      if (this.#goesWrong(25)) return this.#misbehave();
      const finish = await this.#awaitFunctions();
      const isIdle = this.#running.size + finish.length === 0;
      if (isStopping && isIdle) return this.scene.call({ verb: "release", ...this.#lease });
      update = { finish };
      if (isStopping) continue;

      // Outside of groups, the handler gets a result before the server has recorded it.
      const delivered = finish.filter(({ name, result }) => result && !name!.includes("/"));
      const records = new Map(this.#records);
      for (const { name } of delivered) records.set(name!, { ...records.get(name!)!, state: "completed" });
      const reached: Parameters<typeof replay>[2] = [];
      const { blocked, failures } = replay(handler.calls, records, reached);
      for (const { name, state } of records.values()) {
        if (!reached.some((start) => start.name === name)) throw new Error(`replay: ${jobId} cannot reach ${name}`);
        if (state === "cancelled") throw new Error(`replay: ${jobId} may go on, but its step ${name} is cancelled`);
      }
      update.start = reached.filter(({ name, kind }) => {
        return (
          !records.has(name) || (kind === "run" && records.get(name)!.state === "open" && !this.#running.has(name))
        );
      });
      if (isIdle && blocked.length + update.start.length === 0) return this.#end(handler.end, failures);
      if (blocked.length > 0 && this.#running.size === 0 && finish.length === delivered.length)
        update.suspend = { count: blocked.every(({ kind }) => kind === "call") ? blocked.length : 1 };
    }
  }

  /** Sends an update until it is answered. */
  async #write(update: StepUpdate): Promise<StepUpdateResult> {
    const updates = [{ ...update, ...this.#lease, cursor: this.#cursor }];
    for (; ; await this.scene.world.sleep(50)) {
      const outcome = await this.scene.call({ verb: "writeSteps", updates });
      const result = outcome?.kind === "stepsWritten" ? outcome.results[0] : undefined;
      if (result === undefined || result.action === "resend") continue;
      if (result.action === "park" && result.error?.reason !== "DEADLOCK")
        throw new Error(`updates: ${JSON.stringify(updates)} is rejected: ${result.error?.message}`);
      this.#cursor = result.cursor || this.#cursor;
      for (const record of result.steps) this.#records.set(record.name, record);
      for (const name of result.run) this.#running.set(name, this.#records.get(name)!.runs);
      return result;
    }
  }

  /** Lets some time pass, and returns the outcomes of the functions that have ended meanwhile. */
  async #awaitFunctions(): Promise<Finish[]> {
    if (this.#running.size === 0) return [];
    const { world, isHealing } = this.scene;
    await world.sleep(isHealing ? 1 : world.rng.pick([1, 1, 30, 200]));
    const { jobId, fence } = this.#lease;
    if (world.rng.oneIn(4))
      await this.scene.call({ verb: "heartbeat", jobs: { [jobId]: { fence, leaseDuration: 1 } } });
    const ended = [...this.#running].filter(() => !this.#goesWrong(3));
    for (const [name] of ended) this.#running.delete(name);
    return ended.map(([name, run]) => ({ name, run, ...this.#randomOutcome() }));
  }

  #randomOutcome(): Finish {
    const { rng } = this.scene.world;
    const usage = rng.oneIn(4) ? { costUsd: rng.pick([0.1, 1]) } : undefined;
    if (!this.#goesWrong(4)) return { result: randomValue(rng), usage };
    const [error, retryAfterMs] = ["boom", rng.pick([0, 150])];
    return {
      usage,
      ...rng.pick([{ error }, { error }, { error, retryAfterMs }, { error, discard: true }, { retryAfterMs }]),
    };
  }

  /** Reports how the handler has ended. Like a group, it prefers a decision to `exhausted`. */
  #end(end: Handler["end"], failures: StepRecord[]): Promise<unknown> {
    const { call, world } = this.scene;
    const failure = { verb: "fail", ...this.#lease, error: "gave up", backtrace: "" } as const;
    if (failures.length > 0) {
      const { reason } = failures.find((one) => one.reason !== "exhausted") ?? failures[0];
      return call({ ...failure, reason, failedSteps: failures.map(({ name }) => name) });
    }
    if (end === "discard") return call({ ...failure, reason: "discarded" });
    if (end === "cancel") return call({ verb: "release", ...this.#lease, cancel: true });
    if (end === "unstorable") return call({ verb: "ack", ...this.#lease, resultError: "It is a socket." });
    const continues = end === "continue" && (this.grant.agent?.iteration ?? 1) === 1;
    const agentStatus = continues ? "continue" : this.#goesWrong(25) ? "hold" : "";
    return call({ verb: "ack", ...this.#lease, result: randomValue(world.rng), agentStatus });
  }

  /** Ends the execution wherever it is. */
  async #misbehave(): Promise<unknown> {
    const { call, world } = this.scene;
    const how = world.rng.weighted({ crash: 2, bug: 3, snooze: 1, release: 1, mistake: 1 });
    if (how === "crash") return;
    if (how === "mistake") return this.#write({ park: "DUPLICATE_STEP" });
    if (how === "bug")
      return call({ verb: "fail", ...this.#lease, error: "bug", backtrace: "", final: world.rng.oneIn(4) });
    return call({ verb: "release", ...this.#lease, delayMs: how === "snooze" ? 100 : 0 });
  }

  #goesWrong(oneIn: number): boolean {
    return !this.scene.isHealing && this.scene.world.rng.oneIn(oneIn);
  }
}
