// Checks that what was accepted is finished, however little memory there is. Producers flood one engine with plain jobs,
// workflows, keys, a schedule and a webhook's events. Then they stop, and workers with a few slots must finish all of it.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeWebhookDeliveredCommand } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { encodeSetWebhookRequest } from "@corvo/gen/corvo/v1/webhook_fast.js";
import { Verb } from "@corvo/protocol";
import type { Command, Grant, NewJob, Outcome } from "../model/command.js";
import { same } from "../model-check.js";
import { some } from "../program-parts.js";
import { startMs } from "../program-runner.js";
import { handlerQueues, randomWorkflow, undoQueue } from "../steps/handlers.js";
import { assert, History } from "../steps/history.js";
import { operate } from "../steps/operator.js";
import { Execution, type Scene } from "../steps/workers.js";
import { Subject } from "../subject.js";
import { World } from "../world.js";
import type { MemoryBug } from "./bugs.js";

const plainQueue = "plain";
const scheduleName = "often";
const floodMs = 3_000;
/** The run is stuck if no job finishes for this long after the flood. */
const patienceMs = 10_000;
const slotsPerWorker = 4;
/** What the workflows with passes, and the functions that are running, can add beyond the reserve. */
const passBytesMax = 50_000;

export class MemoryRun implements Scene {
  readonly world: World;
  /** Nothing goes wrong on purpose, and the operator only answers waits and handles parked jobs. */
  readonly isHealing = true;
  breach?: Error;
  /** The situations that have occurred. */
  readonly coverage = new Set<string>();
  readonly limitBytes: number;
  readonly #history = new History();
  readonly #accepted = new Set<string>();
  readonly #arrived: { command: Command; respond: (outcome: Outcome | undefined) => void }[] = [];
  #subject = new Subject(undefined, undefined, { eventsKept: 65_536 });
  #index = 1;
  #isFlooding = true;

  constructor(
    seed: number,
    private readonly bug?: MemoryBug,
  ) {
    this.world = new World(seed, startMs);
    this.limitBytes = this.world.rng.pick([8_000, 20_000, 50_000]);
  }

  async run(): Promise<void> {
    const { world } = this;
    const { rng } = world;
    this.#addSchedule();
    const hasWebhook = rng.oneIn(2);
    if (hasWebhook) this.#addWebhook();
    const workersStartMs = rng.pick([0, floodMs / 2, floodMs]);
    const workers = ["w1", "w2"].map((name) => world.sleep(workersStartMs).then(() => this.#work(name)));
    const receiver = hasWebhook ? [world.sleep(workersStartMs).then(() => this.#receive())] : [];
    for (const task of [this.#serve(), this.#flood(), operate(this, this.#history), ...workers, ...receiver])
      this.#watch(task);

    await world.run(() => !this.#isFlooding || this.breach !== undefined);
    for (let before = -1; this.#subject.unfinishedJobs > 0 && before !== this.#subject.finishedJobs;) {
      before = this.#subject.finishedJobs;
      await world.run(() => this.#subject.unfinishedJobs === 0 || this.breach !== undefined, patienceMs);
      if (this.breach) throw this.breach;
    }
    this.#history.update(this.#subject, false);
    const stuck = this.#history.unfinished().map(({ id, state }) => `${id} is ${state}`);
    assert(stuck.length === 0, `stuck: ${stuck.join(", ")}`);
    for (const id of this.#accepted) assert(this.#subject.job(id), `lost: ${id} was accepted, and does not exist`);
    same("the state after a replay of the log", this.#subject.replay().digest(), this.#subject.digest());
  }

  readonly call = (command: Command): Promise<Outcome | undefined> =>
    new Promise((respond) => {
      if (this.bug?.rejects(command, this.#subject.memoryBytes / this.limitBytes)) respond(undefined);
      else this.#arrived.push({ command, respond });
    });

  #watch(task: Promise<unknown>): void {
    task.catch((cause) => {
      this.breach ??= cause;
    });
  }

  async #serve(): Promise<void> {
    const { world } = this;
    for (; ; await world.sleep(10)) {
      if (this.#subject.nextTickMs() <= world.clock.nowMs()) void this.call({ verb: "tick" });
      for (const command of this.#subject.callsToContinue()) void this.call(command);
      // Like those of a leader, the entries that are in flight together have the same measurement.
      this.#subject.measureMemory(this.limitBytes);
      while (this.#arrived.length > 0) {
        const requests = this.#arrived.splice(0, 4);
        const commands = requests.map(({ command }) => command);
        const outcomes = this.#subject.apply({ index: ++this.#index, clockMs: world.clock.nowMs(), commands });
        for (const [i, outcome] of outcomes.entries())
          if (outcome === "again") this.#arrived.push(requests[i]);
          else requests[i].respond(outcome);
      }
      const { memoryBytes } = this.#subject;
      assert(memoryBytes <= 1.5 * this.limitBytes + passBytesMax, `memory: ${memoryBytes} bytes are in use`);
      if (this.#subject.jobsWaitingForMemory > 0) this.coverage.add("a workflow waits for memory");
      if (memoryBytes > 1.25 * this.limitBytes) this.coverage.add("the reserve is used up");
      if (world.rng.oneIn(20)) this.#history.update(this.#subject, false);
      if (world.rng.oneIn(100)) await this.#restart();
    }
  }

  async #restart(): Promise<void> {
    const cut = this.#subject.cut();
    this.#subject = await cut.restore();
    same("the state that was restored from a snapshot", this.#subject.digest(), cut.digest);
    this.#subject.checkInvariants();
  }

  /** Adds jobs as fast as they are accepted. Each run has its own mix. */
  async #flood(): Promise<void> {
    const { world } = this;
    const { rng } = world;
    const mix = { plain: rng.pick([0, 1, 4]), workflow: rng.pick([1, 4]) };
    const hasKeys = rng.oneIn(2);
    const randomJob = (): NewJob => ({
      ...(rng.weighted(mix) === "plain" ? { queue: plainQueue } : randomWorkflow(rng)),
      idempotencyKey: hasKeys ? `key-${rng.bits()}` : undefined,
    });
    for (; world.nowMs < floodMs; await world.sleep(20)) {
      const outcome = await this.call({ verb: "enqueueBatch", jobs: some(rng, 1, 10, randomJob) });
      if (outcome?.kind === "enqueuedBatch") for (const id of outcome.jobIds) this.#accepted.add(id);
      if (outcome?.kind === "refused" && outcome.reason === "MEMORY_FULL") this.coverage.add("a producer is rejected");
    }
    const [{ skipped, missed }] = this.#subject.schedules();
    assert(skipped + missed === 0, `schedule: ${skipped} runs were skipped, and ${missed} were missed`);
    await this.call({ verb: "deleteSchedule", name: scheduleName });
    this.#isFlooding = false;
  }

  /** A job holds its slot, and has its lease renewed, until its handler has ended. */
  async #work(workerId: string): Promise<void> {
    const from = { queues: [...handlerQueues, undoQueue, plainQueue], workerId, hostname: "host", leaseDuration: 1 };
    const running = new Set<Grant>();
    for (let turn = 0; ; turn++, await this.world.sleep(20)) {
      const jobs = Object.fromEntries([...running].map(({ jobId, fence }) => [jobId, { fence, leaseDuration: 1 }]));
      if (turn % 10 === 0 && running.size > 0) await this.call({ verb: "heartbeat", jobs });
      if (running.size === slotsPerWorker || !this.#subject.fetchable(from.queues)) continue;
      const outcome = await this.call({ verb: "fetchBatch", count: slotsPerWorker - running.size, ...from });
      for (const grant of outcome?.kind === "fetchedBatch" ? outcome.jobs : []) {
        const { jobId, fence, queue } = grant;
        running.add(grant);
        const handler =
          queue === plainQueue ? this.call({ verb: "ack", jobId, fence }) : new Execution(this, grant).run();
        this.#watch(handler.finally(() => running.delete(grant)));
        if (queue === undoQueue) this.coverage.add("an undo runs");
      }
    }
  }

  #addSchedule(): void {
    const { rng, clock } = this.world;
    const timing = { cron: "@every 1s", timezone: "", overlap: "allow", catchUp: "all", jitter: "" } as const;
    const job = { queue: handlerQueues[0], payload: randomWorkflow(rng).payload };
    const commands = [{ verb: "putSchedule", name: scheduleName, ...timing, job } as const];
    this.#subject.apply({ index: ++this.#index, clockMs: clock.nowMs(), commands });
  }

  #addWebhook(): void {
    const w = new Writer();
    encodeSetWebhookRequest(w, { id: "all", url: "https://example.com", enabled: true, allNamespaces: true });
    this.#subject.own(++this.#index, this.world.clock.nowMs(), Verb.SET_WEBHOOK, w.copy());
  }

  async #receive(): Promise<void> {
    for (; ; await this.world.sleep(50)) {
      const outcomes = this.#subject.deliverySerials().map((delivery) => ({ delivery, attempts: 1 }));
      if (outcomes.length === 0) continue;
      const w = new Writer();
      encodeWebhookDeliveredCommand(w, { outcomes });
      this.#subject.own(++this.#index, this.world.clock.nowMs(), Verb.WEBHOOK_DELIVERED, w.copy());
      this.coverage.add("an event is delivered");
    }
  }
}
