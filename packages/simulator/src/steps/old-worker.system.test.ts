// Runs the random workflows during a deploy: beside the usual workers, one with old code hands back every job that has steps.
import { expect, test } from "vitest";
import { forEachSeed } from "../../../../tools/seeded.js";
import type { Command, Grant } from "../model/command.js";
import { handlerQueues } from "./handlers.js";
import { EngineRun } from "./run.js";
import { Execution, type Scene } from "./workers.js";

class OldWorker {
  handBacks = 0;
  /** How many retries of each job have reached the engine. */
  readonly #retries = new Map<string, number>();
  /** How many finished children a parent's retry has run again. That command does not name the child. */
  #continuations = 0;
  /** For each job that it has handed back, the `#history` at that time. */
  readonly #refused = new Map<string, string>();

  readonly observe = (command: Command): Command => {
    if (command.verb === "retry") this.#retries.set(command.jobId, (this.#retries.get(command.jobId) ?? 0) + 1);
    if (command.verb === "continueCall") this.#continuations++;
    return command;
  };

  async work(scene: Scene): Promise<void> {
    const from = { queues: handlerQueues, workerId: "old", hostname: "host", leaseDuration: 1 };
    for (; !scene.isHealing; await scene.world.sleep(30)) {
      const outcome = await scene.call({ verb: "fetchBatch", count: 4, ...from });
      for (const grant of outcome?.kind === "fetchedBatch" ? outcome.jobs : [])
        this.#handle(scene, grant).catch((cause) => {
          scene.breach ??= cause;
        });
    }
  }

  async #handle(scene: Scene, grant: Grant): Promise<unknown> {
    const { jobId, fence } = grant;
    const history = this.#history(grant);
    if (this.#refused.get(jobId) === history) throw new Error(`${jobId} is offered again`);
    const loaded = await scene.call({ verb: "writeSteps", updates: [{ jobId, fence }] });
    if (loaded?.kind !== "stepsWritten") return;
    if (loaded.results[0].steps.length === 0) return new Execution(scene, grant).run();
    const outcome = await scene.call({
      verb: "release",
      jobId,
      fence,
      unknownHistory: true,
      reason: "HISTORY_CHANGED",
    });
    if (outcome?.kind !== "released") return;
    this.#refused.set(jobId, history);
    this.handBacks++;
  }

  /** Changes whenever the server may offer a job to every worker again. */
  #history({ jobId, agent }: Grant): string {
    return `${agent?.iteration ?? 1} ${this.#retries.get(jobId) ?? 0} ${this.#continuations}`;
  }
}

async function deploy(seed: number, distort = (command: Command) => command): Promise<number> {
  const old = new OldWorker();
  const run = new EngineRun(seed, (command) => distort(old.observe(command)));
  void old.work(run);
  await run.run();
  return old.handBacks;
}

test("steps keep their promises beside a worker that hands jobs back, and it gets none of them again", async () => {
  await forEachSeed([1, 2, 3], 0.3, async (seed) => {
    expect(await deploy(seed)).toBeGreaterThan(0);
  });
});

test("finds a hand-back that the server takes for an ordinary release", async () => {
  const forget = (command: Command) => (command.verb === "release" ? { ...command, unknownHistory: false } : command);
  await expect(deploy(1, forget)).rejects.toThrow(/is offered again/);
});
