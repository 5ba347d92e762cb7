// Tests that no clock makes a cluster forget something early. Clocks jump by years in both directions, on one machine
// or on all, and also while machines are off. Everything must last for its period in true time, and go in the end.

import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { LogClock } from "@corvo/replica";
import { expect, test, vi } from "vitest";
import { expectPlantedBugFound, forEachSeed } from "../../../../tools/seeded.js";
import type { Command, NewJob, Outcome } from "../model/command.js";
import { Cluster } from "./cluster.js";
import type { Process } from "./machine.js";
import { Nemesis } from "./nemesis.js";

const core = WebAssembly.compile(readFileSync(coreUrl));
const dayMs = 86_400_000;
const keepMs = 8000;
/** While log time follows a small correction of the clock, it runs up to 5 % too fast. */
const keptMsMin = keepMs * 0.95;

class Run {
  /** The completed jobs that still existed at the last check, with the true time before their acknowledgement. */
  private readonly kept = new Map<string, { job: NewJob; sinceMs: number }>();
  private hasFaults = true;
  finished = 0;

  constructor(private readonly cluster: Cluster) {}

  async run(): Promise<void> {
    const { cluster } = this;
    const nemesis = new Nemesis(cluster);
    void this.setClocks();
    void this.purgeEverySecond();
    void nemesis.run(25, ["kill", "stop", "blackout", "handOver"]).then(() => {
      this.hasFaults = false;
    });
    for (let n = 0; this.hasFaults; n++) {
      await this.finishJob(`job ${n}`);
      await this.check();
      await cluster.world.sleep(500);
    }
    await cluster.world.sleep(3 * keepMs);
    await this.check();
    if (this.kept.size > 0) throw new Error(`${this.kept.size} jobs were never purged`);
  }

  private async setClocks(): Promise<void> {
    const { world, machines } = this.cluster;
    while (this.hasFaults) {
      const offsetMs = world.rng.pick([0, 0, 60_000, 30 * dayMs, 3650 * dayMs, -30 * dayMs, -3650 * dayMs]);
      for (const machine of world.rng.oneIn(2) ? machines : [world.rng.pick(machines)]) machine.wallOffsetMs = offsetMs;
      await world.sleep(world.rng.pick([100, 1000, 3000]));
    }
    for (const machine of machines) machine.wallOffsetMs = 0;
  }

  private async purgeEverySecond(): Promise<void> {
    for (;;) {
      await this.cluster.world.sleep(1000);
      for (const { process } of this.cluster.running) {
        process?.opened.replica.recordTime();
        process?.opened.replica.purge({ retention: { completedMs: keepMs } });
      }
    }
  }

  /** Runs a job in a queue of its own. Its key and its request ID have the queue's name. */
  private async finishJob(name: string): Promise<void> {
    const job = { queue: name.replace(" ", "-"), idempotencyKey: name };
    const requestId = { id: name, hash: name };
    const jobId = await this.enqueue({ verb: "enqueue", job, requestId });
    await this.call({ verb: "fetch", queues: [job.queue], workerId: "w", hostname: "", leaseDuration: 60 });
    const sinceMs = this.cluster.world.nowMs;
    await this.call({ verb: "ack", jobId });
    this.kept.set(jobId, { job, sinceMs });
    this.finished++;
  }

  private async check(): Promise<void> {
    for (const [id, { job, sinceMs }] of this.kept) {
      const { queue, idempotencyKey = "" } = job;
      const isYoung = (): boolean => this.cluster.world.nowMs - sinceMs < keptMsMin;
      const repeat = async (more: Partial<Command & { verb: "enqueue" }>): Promise<boolean> =>
        (await this.enqueue({ verb: "enqueue", job: { queue }, ...more })) === id;
      if (!(await repeat({ requestId: { id: idempotencyKey, hash: idempotencyKey } })))
        throw new Error(`the request ID of ${id} was forgotten early`);
      if (!(await repeat({ job: { queue, idempotencyKey } })))
        throw new Error(`the idempotency key of ${id} was forgotten early`);
      if (await this.onLeader(async ({ node }) => (await node.job(id)) !== undefined)) continue;
      if (isYoung()) throw new Error(`the job ${id} was forgotten early`);
      this.kept.delete(id);
    }
  }

  private async enqueue(command: Command): Promise<string> {
    const outcome = await this.call(command);
    if (outcome.kind !== "enqueued") throw new Error(JSON.stringify(outcome));
    return outcome.jobId;
  }

  private call(command: Command): Promise<Outcome> {
    return this.onLeader(async ({ node }) => {
      const outcome = await node.call(command);
      const isLost = outcome.kind === "refused" && /NOT_LEADER|SHUTTING_DOWN|OUTCOME_UNKNOWN/.test(outcome.reason);
      return isLost ? undefined : outcome;
    });
  }

  /** Asks the leader until there is an answer. */
  private async onLeader<T>(ask: (process: Process) => Promise<T | undefined>): Promise<T> {
    for (; ; await this.cluster.world.sleep(20)) {
      const process = this.cluster.leader?.process;
      const answer = process && (await Promise.race([ask(process), process.over.then(() => undefined)]));
      if (answer !== undefined) return answer;
    }
  }
}

/** The seed also chooses between one, two and three nodes. */
async function run(seed: number): Promise<void> {
  const nodes = 1 + (seed % 3);
  const cluster = new Cluster({ seed, core: await core, founders: nodes });
  await cluster.form(nodes);
  const one = new Run(cluster);
  await cluster.world.await(one.run());
  expect(one.finished).toBeGreaterThan(0);
}

test("nothing is forgotten before its period has passed in true time, and nothing is kept for ever", () =>
  forEachSeed([1, 2, 3], 1, run));

test("found: a new leader that takes the time since the last entry for serving time", async () => {
  const { leadFrom } = LogClock.prototype;
  const spy = vi.spyOn(LogClock.prototype, "leadFrom").mockImplementation(function (this: LogClock, lastMs) {
    leadFrom.call(this, lastMs);
    return 0;
  });
  await expectPlantedBugFound(4, (seed) =>
    run(seed).then(
      () => false,
      ({ message }: Error) => message.includes("forgotten early"),
    ),
  ).finally(() => spy.mockRestore());
});

test.each([2, 3])("with two of %i nodes running, a leader whose clock is ahead keeps the time", async (founders) => {
  const cluster = new Cluster({ seed: 1, core: await core, founders });
  const { world } = cluster;
  await cluster.form(founders);
  const wrong = await cluster.serving();
  const [right, down] = cluster.machines.filter((machine) => machine !== wrong);
  down?.end("kill");
  await world.run(() => false, 70_000);
  wrong.wallOffsetMs = 30 * dayMs;
  const expectTrueTime = async (): Promise<void> => {
    const { node, opened } = (await cluster.serving()).process as Process;
    await world.await(node.call({ verb: "enqueue", job: { queue: "q" } }));
    expect(Math.abs(opened.replica.engine.logTimeMs - world.clock.nowMs())).toBeLessThan(250);
  };
  await expectTrueTime();
  // After a restart, the node has no time of its own to keep, and may be elected before the first report arrives.
  for (let elected = 0; elected < 3; elected += Number(cluster.leader === wrong)) {
    for (const machine of [wrong, right]) machine.end("kill");
    await world.await(Promise.all([wrong.start(), right.start()]));
    await expectTrueTime();
  }
});
