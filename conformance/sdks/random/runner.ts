// Runs many trials at once with one SDK on a real server. It alternates between two phases. First the trials make their moves,
// while the clock advances, the network fails and the worker is killed or replaced. When the whole server has come to rest,
// the operator of each trial looks at its jobs. A job that is stuck is therefore recognised without a timeout.
import { setTimeout as sleep } from "node:timers/promises";
import { Bed } from "../bed.js";
import { adminKey } from "../dev-servers.js";
import type { DriverEvent, ProcessDriver } from "../driver.js";
import { type Bug, removePatch, writePatch } from "../plants.js";
import { startDriver } from "../suite.js";
import { killsMax, type Payload, queue } from "./code.js";
import { generateScenario, Random } from "./scenario.js";
import { type Controls, type ListedJob, Trial } from "./trial.js";

export interface RunOptions {
  /** A bug that the server or the SDK has during this run. */
  plant?: Bug;
  /** Makes the server stop every handler after each outcome. */
  forceReplay?: boolean;
  /** How long the server may stay busy although no handler reports anything. The limit only ends a run that fails. */
  patienceMs?: number;
  log?: (line: string) => void;
}

const trialsAtOnce = 300;
const patienceMsDefault = 120_000;
/** It is so long that a lease ends only when the test wants it to. */
const leaseSeconds = 36_000;
const workerOptions = {
  concurrency: 4 * trialsAtOnce,
  leaseSeconds,
  // A job that is cancelled on its way to the worker keeps its lease for this long, which must be less than an idle tick.
  stuckGraceMs: 50_000,
  shutdownTimeoutMs: 1000 * leaseSeconds,
  shutdownSignals: false,
};
/** How far the server's clock moves in a tick, and how far when no job is running. The latter outlasts every delay. */
const [tickMs, idleTickMs] = [500, 60_000];

export function seedsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}

/** Runs the scenarios of these seeds, and returns the trials that are over. It stops at the first broken promise. */
export async function runPrograms(sdk: string, seeds: readonly number[], options: RunOptions = {}): Promise<Trial[]> {
  const { plant, forceReplay, log } = options;
  const patch = plant && writePatch(plant);
  const [serverPatch, sdkPatch] = plant?.file.startsWith("sdks/") ? [undefined, patch] : [patch];
  const bed = await Bed.start({
    nodes: 1,
    shards: 1,
    flags: forceReplay ? ["--force-replay"] : [],
    patch: serverPatch,
  });
  const run = new Run(bed, seeds, options);
  try {
    run.driver = await startDriver(sdk, { log, patch: sdkPatch, heard: (event) => run.hear(event) });
    return await run.play();
  } finally {
    await run.driver?.kill();
    await bed.close();
    if (patch) removePatch(patch);
  }
}

class Run implements Controls {
  driver!: ProcessDriver;
  private readonly random: Random;
  private readonly trials: Trial[] = [];
  private running: Trial[] = [];
  /** The trial of each execution that has not ended. */
  private readonly byExecution = new Map<unknown, Trial>();
  private events = 0;
  private workers = 0;
  private failure: unknown;

  constructor(
    private readonly bed: Bed,
    private readonly seeds: readonly number[],
    private readonly options: RunOptions,
  ) {
    this.random = new Random(seeds[0]);
  }

  async play(): Promise<Trial[]> {
    await this.connect();
    do {
      await this.beginTrials();
      await this.playUntilRest();
      if (this.mustStop) break;
      await this.operate();
      this.running = this.running.filter(({ ending, fault }) => ending === undefined && fault === undefined);
    } while (!this.mustStop && (this.running.length > 0 || this.trials.length < this.seeds.length));
    return this.trials.filter(({ ending, fault }) => ending ?? fault);
  }

  /** A trial that has broken a promise no longer answers its handlers, so the server would never come to rest. */
  private get mustStop(): boolean {
    return this.trials.some(({ fault }) => fault !== undefined);
  }

  hear(event: DriverEvent): void {
    if (event.event === "told" || event.event === "stopped") return;
    this.events++;
    const run = event.event === "started" ? event.run : event.worker;
    if (event.event === "started")
      this.byExecution.set(run, this.trials[(event.job as { payload: Payload }).payload.trial]);
    const trial = this.byExecution.get(run);
    if (event.event === "ended") this.byExecution.delete(run);
    if (trial) trial.judged(() => trial.hear(event)).catch((thrown) => (this.failure ??= thrown));
    else if (event.event === "waiting") this.finish(event.run, { throw: "The handler has ended." });
  }

  async post<T>(path: string, body: object = {}): Promise<T | undefined> {
    const response = await this.bed.call("POST", path, body);
    const said = (await response.json()) as T & { reason?: string };
    if (response.ok) return said;
    if (said.reason === "WRONG_STATE" || said.reason === "STALE_FENCE") return undefined;
    throw new Error(`POST ${path} failed: ${JSON.stringify(said)}`);
  }

  finish(run: unknown, outcome: object): void {
    void this.driver.request("finish", { run, outcome });
  }

  private async beginTrials(): Promise<void> {
    const first = this.trials.length;
    const seeds = this.seeds.slice(first, first + trialsAtOnce - this.running.length);
    const fresh = seeds.map((seed, i) => new Trial(first + i, generateScenario(seed), this));
    this.trials.push(...fresh);
    this.running.push(...fresh);
    await Promise.all(fresh.map((trial) => trial.enqueue()));
  }

  /** The server is at rest when nothing was running or due before the clock jumped, and the jump has started nothing. */
  private async playUntilRest(): Promise<void> {
    const { patienceMs = patienceMsDefault } = this.options;
    const disturbAt = this.events + this.random.below(10 * this.running.length);
    let [isDisturbed, idleTicks, eventsBefore, progressMs] = [false, 0, this.events, performance.now()];
    while (idleTicks < 2 && !this.mustStop) {
      if (this.failure) throw this.failure;
      if (this.driver.ending) throw new Error(this.driver.ending);
      await Promise.all(this.running.map((trial) => trial.judged(() => trial.move())));
      // One job that goes on slowly must not hide the handlers that hang.
      for (const trial of this.running)
        if (trial.isBusy && performance.now() > trial.heardMs + patienceMs) trial.fault ??= "a handler never ends";
      if (!isDisturbed && this.events > disturbAt) isDisturbed = await this.disturb();
      const { pending = 0, active = 0, retrying = 0, scheduled = 0 } = await this.counts();
      const isBusy = pending + active > 0 || this.running.some((trial) => trial.isBusy);
      // A job that was handed back is scheduled most of the time, until it is parked.
      idleTicks = isBusy || retrying + scheduled > 0 || this.events > eventsBefore ? 0 : idleTicks + 1;
      if (this.events > eventsBefore) [eventsBefore, progressMs] = [this.events, performance.now()];
      else if (performance.now() > progressMs + patienceMs) return this.giveUp();
      else if (isBusy) await sleep(10);
      await this.bed.advance(isBusy ? tickMs : idleTickMs, false);
    }
  }

  private async counts(): Promise<{ pending?: number; active?: number; retrying?: number; scheduled?: number }> {
    return (await this.bed.call("GET", `queues/${queue}`)).json() as Promise<object>;
  }

  private giveUp(): void {
    const busy = this.running.filter((trial) => trial.isBusy);
    if (busy.length === 0) throw new Error("Jobs are pending or active, but no handler is running.");
    for (const trial of busy) trial.fault ??= "a handler never ends";
  }

  /** Kills the worker, replaces it as a deploy would, or cuts its connection in the middle of a message. */
  private async disturb(): Promise<true> {
    const mayKill = this.running.every(({ kills }) => kills < killsMax);
    const what = this.random.pick(["kill", "replace", "cut an answer", "cut an answer", "cut a request"] as const);
    if (what === "kill" && mayKill) await this.killWorker();
    else if (what === "replace") await this.replaceWorker();
    else
      this.bed.setWeather({
        [what === "cut a request" ? "cutRequestAfter" : "cutAnswerAfter"]: this.random.below(2000),
      });
    return true;
  }

  private async killWorker(): Promise<void> {
    await this.driver.kill();
    this.byExecution.clear();
    for (const trial of this.running) trial.workerKilled();
    this.driver = await this.driver.startAnother();
    // The dead worker's fetch could otherwise take a job after the clock has moved.
    while ((await this.bed.metric("corvo_fetch_waiters")) > 0) await sleep(10);
    while ((await this.counts()).active) await this.bed.advance(1000 * leaseSeconds + 1, false);
    await this.connect();
  }

  private async replaceWorker(): Promise<void> {
    let hasStopped = false;
    this.request("stop", { worker: `worker${this.workers}` })
      .catch((thrown) => (this.failure ??= thrown))
      .finally(() => (hasStopped = true));
    // The worker never stops if a handler hangs, or if a trial breaks a promise and no longer answers its handlers.
    const endMs = performance.now() + (this.options.patienceMs ?? patienceMsDefault);
    while (!hasStopped && !this.mustStop) {
      if (performance.now() > endMs) this.giveUp();
      await sleep(10);
    }
    await this.startWorker();
  }

  private async connect(): Promise<void> {
    await this.request("connect", { url: this.bed.url, apiKey: adminKey });
    await this.startWorker();
  }

  private startWorker(): Promise<void> {
    const worker = `worker${++this.workers}`;
    return this.request("work", { worker, options: workerOptions, handlers: [{ queue, ask: true }] });
  }

  private async request(verb: string, args: Record<string, unknown>): Promise<void> {
    const answer = await this.driver.request(verb, args);
    if ("error" in answer) throw new Error(`The driver's verb ${verb} failed: ${answer.error.message}`);
  }

  private async operate(): Promise<void> {
    const operate = async (trial: Trial) => {
      const listed = await this.post<{ jobs: ListedJob[] }>("jobs/bulk-get", { job_ids: trial.jobIds });
      await trial.operate(listed!.jobs);
    };
    await Promise.all(this.running.map((trial) => trial.judged(() => operate(trial))));
  }
}
