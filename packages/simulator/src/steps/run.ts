// Runs random workflows with workers and an operator, and checks the promises of steps after every log entry. The
// server is either one engine, which is fast enough for many seeds, or a simulated cluster.

import { engineLevel } from "@corvo/protocol";
import type { Cluster } from "../cluster/cluster.js";
import { Nemesis } from "../cluster/nemesis.js";
import type { Command, Entry, Outcome } from "../model/command.js";
import { same } from "../model-check.js";
import { startMs } from "../program-runner.js";
import { Subject } from "../subject.js";
import { decodeEntry } from "../wire/entry.js";
import { World } from "../world.js";
import { operate } from "./operator.js";
import { Promises } from "./promises.js";
import { type Scene, work } from "./workers.js";

/** Returns the command that the engine gets in place of a client's. Without one, the client is told that it succeeded. */
export type Distortion = (command: Command) => Command | undefined;

/** All jobs must finish within this time after the last fault. */
const healMs = 12_000;
/** The longest wait for a cluster's first step. The operator may have paused the queue until the faults stop. */
const warmUpMsMax = 10_000;

/** Starts the clients, lets the faults happen, and checks that nothing is stuck afterwards. */
async function play(scene: Scene, promises: Promises, faults: Promise<unknown>): Promise<void> {
  const { world } = scene;
  const { history } = promises;
  for (const name of ["w1", "w2"]) void work(scene, name);
  void operate(scene, history);
  void faults.then(() => Object.assign(scene, { isHealing: true }));
  await world.run(() => scene.isHealing || scene.breach !== undefined);
  await world.run(() => history.unfinished().length === 0 || scene.breach !== undefined, healMs);
  if (scene.breach) throw scene.breach;
  const stuck = history.unfinished().map(({ id, state }) => `${id} is ${state}`);
  if (stuck.length > 0) throw new Error(`stuck: ${stuck.join(", ")}`);
}

/**
 * One engine behind a network that loses, delays and repeats requests and responses. It is restarted from snapshots,
 * and retention removes its finished jobs.
 */
export class EngineRun implements Scene {
  readonly promises = new Promises();
  readonly world: World;
  isHealing = false;
  breach?: Error;
  #subject: Subject;
  #index = 1;
  readonly #arrived: { command: Command; respond: (outcome: Outcome | undefined) => void }[] = [];

  constructor(
    seed: number,
    private readonly distort: Distortion = (command) => command,
  ) {
    this.world = new World(seed, startMs);
    // With several shards, the numbers of jobs are not consecutive.
    this.#subject = new Subject(undefined, undefined, { shards: 1 + (seed % 3) });
  }

  async run(): Promise<void> {
    this.#serve().catch((cause) => {
      this.breach ??= cause;
    });
    await play(this, this.promises, this.world.sleep(6_000));
    same("the state after a replay of the log", this.#subject.replay().digest(), this.#subject.digest());
  }

  get log(): Subject["log"] {
    return this.#subject.log;
  }

  readonly call = (command: Command): Promise<Outcome | undefined> =>
    new Promise((respond) => {
      const { world } = this;
      if (this.#goesWrong(40)) return respond(undefined);
      this.#arrived.push({ command, respond: this.#goesWrong(20) ? () => respond(undefined) : respond });
      if (command.verb === "writeSteps" && this.#goesWrong(20))
        world.after(world.rng.pick([0, 50, 500]), () => this.#arrived.push({ command, respond: () => {} }));
    });

  async #serve(): Promise<void> {
    const { world } = this;
    for (; ; await world.sleep(world.rng.pick([5, 20]))) {
      if (this.#subject.nextTickMs() <= world.clock.nowMs()) this.#apply([{ verb: "tick" }]);
      if (world.rng.oneIn(3)) for (const command of this.#subject.callsToContinue()) void this.call(command);
      while (this.#arrived.length > 0) {
        const requests = this.#arrived.splice(0, world.rng.pick([1, 4]));
        const commands = requests.map(({ command }) => command);
        const outcomes = this.#apply(commands);
        if (commands.length === 1 && commands[0].verb === "writeSteps" && world.rng.oneIn(3)) this.#apply(commands);
        for (const [i, outcome] of outcomes.entries())
          if (outcome === "again") this.#arrived.push(requests[i]);
          else requests[i].respond(outcome);
      }
      if (this.#goesWrong(150)) this.#purge();
      if (world.rng.oneIn(60)) await this.#restart();
    }
  }

  #apply(commands: Command[]): (Outcome | "again")[] {
    const entry: Entry = { index: ++this.#index, clockMs: this.world.clock.nowMs(), commands };
    const executed = commands.map(this.distort);
    const outcomes = this.#subject
      .apply({ ...entry, commands: executed.map((command) => command ?? { verb: "tick" }) })
      .map((outcome, i) => (executed[i] ? outcome : ({ kind: "done", status: "" } as const)));
    this.promises.check(this.#subject, entry, outcomes, this.world.rng.oneIn(25));
    return outcomes;
  }

  #purge(): void {
    this.promises.history.update(this.#subject, true); // What is gone afterwards was then taken by retention.
    const entry = { index: ++this.#index, clockMs: this.world.clock.nowMs(), commands: [] };
    const keptMs = this.world.rng.pick([1, 1_000]);
    const retention = { completedMs: keptMs, deadMs: keptMs, cancelledMs: keptMs };
    this.#subject.purge(entry.index, entry.clockMs, { retention, forgetAfterMs: keptMs, erase: true });
    this.promises.check(this.#subject, entry, [], true);
  }

  async #restart(): Promise<void> {
    const cut = this.#subject.cut();
    this.#subject = await cut.restore();
    same("the state that was restored from a snapshot", this.#subject.digest(), cut.digest);
    this.#subject.checkInvariants();
  }

  #goesWrong(oneIn: number): boolean {
    return !this.isHealing && this.world.rng.oneIn(oneIn);
  }
}

/** Runs workflows on a cluster whose machines, disks and links break. A separate engine follows the committed log. */
export async function runOnCluster(cluster: Cluster, faults: number): Promise<Promises> {
  const { world } = cluster;
  const promises = new Promises();
  const subject = new Subject();
  const scene: Scene = {
    world,
    isHealing: false,
    async call(command) {
      const process = cluster.leader?.process;
      if (!process) return world.sleep(100).then(() => undefined);
      const outcome = await Promise.race([process.node.call(command), process.over]);
      return outcome ?? undefined;
    },
  };
  let lastIndex = 0;
  cluster.applied = ({ record }, index) => {
    if (index <= lastIndex || scene.breach) return;
    lastIndex = index;
    const { term, data } = record.get(index)!;
    const entry = decodeEntry(index, data);
    try {
      promises.check(subject, entry, subject.applyBytes(entry, data, term), index % 25 === 0);
    } catch (cause) {
      scene.breach = cause as Error;
    }
  };
  // Faults can leave the cluster without a leader until they stop, so they begin only when there is work to disturb.
  const breakCluster = async () => {
    const endMs = world.nowMs + warmUpMsMax;
    while (!promises.coverage.has("run completed") && world.nowMs < endMs) await world.sleep(20);
    await Promise.all([new Nemesis(cluster).run(faults), world.sleep(3_000)]);
  };
  await cluster.form(3);
  // The promises are those of the newest engine level, which a new cluster reaches after the wait in its `levels`.
  await cluster.until(() => cluster.leader?.engine?.level === engineLevel, "the engine level has risen");
  await play(scene, promises, breakCluster());
  for (const { name, fatal } of cluster.machines) if (fatal) throw new Error(`${name} has ended`, { cause: fatal });
  return promises;
}
