// Runs many scenarios at once with one SDK, either on a real server or with the SDK's test helper.
import { setTimeout as sleep } from "node:timers/promises";
import { Bed } from "../bed.js";
import { adminKey } from "../dev-servers.js";
import type { DriverEvent, ProcessDriver } from "../driver.js";
import type { Patch } from "../plants.js";
import { startDriver } from "../suite.js";
import type { History } from "./history.js";
import { allNodes, childrenOf, type Node, ownNodes, queue, type Scenario, type Wait } from "./programs.js";
import {
  type Delivery,
  findAbandonedStep,
  findHiddenError,
  type ListedJob,
  type ListedStep,
  type Operate,
  rootPayload,
  Trial,
} from "./trial.js";
import { judge, planned, type Verdict } from "./verdict.js";

export interface Outcome {
  scenario: Scenario;
  history: History;
  verdict: Verdict;
}

export interface RunOptions {
  /** A change to the SDK's code, which shows that the test notices a bug. */
  patch?: Patch;
  /** How long nothing may happen to a job before it counts as stuck. The default is longer than any wait of an SDK. */
  patienceMs?: number;
  log?: (line: string) => void;
  /** Is called as soon as a scenario has its verdict. */
  onOutcome?: (outcome: Outcome) => void;
}

const trialsAtOnce = 40;
const tickMs = 100;
/** How far the server's clock moves in a tick. */
const virtualTickMs = 250;
/** How much further it moves while a job waits for its next attempt, which takes up to a minute after a worker was killed. */
const backoffTickMs = 60_000;
/** So long that a lease expires only when the runner wants it to. */
const leaseSeconds = 36_000;
/** After this many scenarios, the worker is killed or, every other time, stopped as for a deploy. */
const restartEvery = 60;
/** A job with more events than this goes round in circles. */
const eventsMax = 3000;

/** Passes the events of a driver to the trials to which they belong. */
class Switchboard {
  readonly trials = new Map<string, Trial>();
  private readonly byExecution = new Map<unknown, Trial>();
  driver!: ProcessDriver;
  stopped = Promise.withResolvers<void>();
  /** The first error in a reaction to an event, which is a bug of the runner. */
  failure: unknown;

  hear(event: DriverEvent): void {
    if (event.event === "stopped") this.stopped.resolve();
    if (event.event === "started")
      this.byExecution.set(
        event.run,
        this.trials.get((event.job as Delivery & { tags: { trial: string } }).tags.trial)!,
      );
    const trial = this.byExecution.get(event.event === "started" ? event.run : event.worker);
    trial?.hear(event, this.driver).catch((thrown) => (this.failure ??= thrown));
  }

  check(): void {
    if (this.failure) throw this.failure;
    if (this.driver.ending) throw new Error(this.driver.ending);
  }

  async request(verb: string, args: Record<string, unknown>): Promise<unknown> {
    const answer = await this.driver.request(verb, args);
    if ("error" in answer) throw new Error(`The driver's verb ${verb} failed: ${answer.error.message}`);
    return answer.result;
  }
}

export async function runOnServer(
  sdk: string,
  scenarios: readonly Scenario[],
  options: RunOptions = {},
): Promise<Outcome[]> {
  const bed = await Bed.start({ nodes: 1, shards: 1 });
  const board = new Switchboard();
  try {
    board.driver = await startDriver(sdk, { ...options, heard: (event) => board.hear(event) });
    return await new ServerRun(sdk, bed, board, options.patienceMs ?? 45_000, options.onOutcome).run(scenarios);
  } finally {
    await board.driver?.kill();
    await bed.close();
  }
}

class ServerRun {
  private readonly outcomes: Outcome[] = [];
  /** The trials that are under way, with the number of their events and the time of the latest. */
  private readonly running = new Map<Trial, { events: number; sinceMs: number }>();
  /** The jobs that were waiting for their next attempt in the previous tick. */
  private retrying: string[] = [];
  /** When anything last happened to any job. */
  private progressMs = performance.now();

  constructor(
    private readonly sdk: string,
    private readonly bed: Bed,
    private readonly board: Switchboard,
    private readonly patienceMs: number,
    private readonly onOutcome: RunOptions["onOutcome"],
  ) {}

  async run(scenarios: readonly Scenario[]): Promise<Outcome[]> {
    await this.board.request("connect", { url: this.bed.url, apiKey: adminKey });
    await this.startWorker();
    for (let begun = 0, restarts = 0; this.outcomes.length < scenarios.length; await sleep(tickMs)) {
      this.board.check();
      const fresh = scenarios.slice(begun, begun + trialsAtOnce - this.running.size);
      begun += fresh.length;
      await Promise.all(fresh.map((scenario) => this.begin(scenario)));
      await this.bed.advance(virtualTickMs, false);
      await this.lookAtJobs();
      if (begun >= (restarts + 1) * restartEvery) await (restarts++ % 2 === 0 ? this.killWorker() : this.deploy());
    }
    return this.outcomes;
  }

  private readonly operate: Operate = async (path, body = {}) => {
    const response = await this.bed.call("POST", path, body);
    const said = (await response.json()) as { error?: string; reason?: string };
    if (!response.ok && !["WRONG_STATE", "STALE_FENCE"].includes(said.reason ?? ""))
      throw new Error(`POST ${path} failed: ${JSON.stringify(said)}`);
    return said;
  };

  private async begin(scenario: Scenario): Promise<void> {
    const trial = new Trial(scenario, this.operate);
    this.board.trials.set(trial.tag, trial);
    await trial.enqueue();
    this.running.set(trial, { events: 0, sinceMs: performance.now() });
  }

  private async lookAtJobs(): Promise<void> {
    const trials = [...this.running.keys()];
    const { jobs } = (await this.operate("jobs/bulk-get", { job_ids: trials.flatMap(({ jobIds }) => jobIds) })) as {
      jobs: ListedJob[];
    };
    const retrying = jobs.filter(({ state }) => state === "retrying").map(({ id }) => id);
    if (retrying.some((id) => this.retrying.includes(id))) await this.bed.advance(backoffTickMs, false);
    this.retrying = retrying;
    const byId = new Map(jobs.map((job) => [job.id, job]));
    await Promise.all(trials.map((trial) => this.lookAt(trial, byId)));
  }

  private async lookAt(trial: Trial, jobs: ReadonlyMap<string, ListedJob>): Promise<void> {
    const { scenario, history } = trial;
    const conclude = (verdict: Verdict) => {
      this.running.delete(trial);
      this.outcomes.push({ scenario, history, verdict });
      this.onOutcome?.({ scenario, history, verdict });
    };
    if (await trial.look(jobs)) {
      readOutput(await this.output(trial.id), history);
      const steps = history.cancelledAt === undefined ? [] : await this.steps(trial.id);
      history.timeouts = steps.filter(({ trigger }) => trigger === "timeout").map(({ name }) => name);
      history.job.hiddenError ??= findAbandonedStep(history.job, steps);
      return conclude(judge(scenario, history, { cancelsBranches: this.sdk !== "typescript", scriptsChildren: false }));
    }
    const [seen, events] = [
      this.running.get(trial)!,
      history.events.filter((event) => !event.startsWith("the worker")).length,
    ];
    if (events > seen.events) seen.sinceMs = this.progressMs = performance.now();
    // After a kill, an isolated job has to wait for as long as other jobs of that worker are running.
    if (trial.jobIds.some((id) => this.retrying.includes(id))) seen.sinceMs = this.progressMs;
    seen.events = events;
    if (events < eventsMax && performance.now() - seen.sinceMs < this.patienceMs) return;
    const steps = await this.steps(trial.id);
    const states = trial.jobIds.map((id) => jobs.get(id)?.state ?? "deleted").join(", ");
    conclude({
      kind: "stuck",
      reason: `The job and its children are ${states}. Its steps are: ${steps.map(({ name, state }) => `${name} ${state}`).join(", ")}`,
    });
    await this.operate(`jobs/${trial.id}/cancel`, { force: true });
  }

  private async steps(id: string): Promise<ListedStep[]> {
    return ((await (await this.bed.call("GET", `jobs/${id}/steps`)).json()) as { steps: ListedStep[] }).steps;
  }

  private async output(id: string): Promise<OutputEntry[]> {
    const stream = await (await this.bed.call("GET", `jobs/${id}/output?follow=false`)).text();
    return [...stream.matchAll(/^data: (.*)$/gm)].map(([, entry]) => JSON.parse(entry));
  }

  private async startWorker(): Promise<void> {
    this.board.stopped = Promise.withResolvers();
    const options = { concurrency: 10 * trialsAtOnce, leaseSeconds, shutdownSignals: false };
    await this.board.request("work", { worker: "worker", options, handlers: [{ queue, ask: true }] });
  }

  private async deploy(): Promise<void> {
    for (const trial of this.running.keys()) trial.workerStopped();
    await this.board.request("stop", { worker: "worker" });
    await this.board.stopped.promise;
    await this.startWorker();
  }

  private async killWorker(): Promise<void> {
    await this.board.driver.kill();
    for (const trial of this.running.keys()) trial.workerKilled();
    this.board.driver = await this.board.driver.startAnother();
    await this.board.request("connect", { url: this.bed.url, apiKey: adminKey });
    await this.bed.advance(2 * leaseSeconds * 1000, false);
    await this.startWorker();
  }
}

interface OutputEntry {
  kind: string;
  step?: string;
  text?: string;
  reset?: boolean;
}

/** The reader of docs/concepts/output.md. */
function readOutput(entries: readonly OutputEntry[], { texts }: History): void {
  for (const { kind, step = "", text = "", reset } of entries) {
    if (reset) texts.delete(step);
    if (kind === "text") texts.set(step, (texts.get(step) ?? "") + text);
  }
}

/** Runs the scenarios with the SDK's test helper, which suspends and replays a job but has no crashes and no retries. */
export async function runInHelper(
  sdk: string,
  scenarios: readonly Scenario[],
  options: RunOptions = {},
): Promise<Outcome[]> {
  const board = new Switchboard();
  board.driver = await startDriver(sdk, { ...options, heard: (event) => board.hear(event) });
  const [outcomes, remaining] = [[] as Outcome[], scenarios.values()];
  const lane = async () => {
    for (const scenario of remaining) {
      const outcome = await helperOutcome(sdk, withoutFaults(scenario), board, options.patienceMs ?? 45_000);
      outcomes.push(outcome);
      options.onOutcome?.(outcome);
    }
  };
  try {
    await Promise.all(Array.from({ length: trialsAtOnce }, lane));
    return outcomes;
  } finally {
    await board.driver.kill();
  }
}

function withoutFaults({ seed, program, change }: Scenario): Scenario {
  const text = JSON.stringify({ seed, program, change, maxAttempts: 1, retries: false }, (name, value) => {
    if (["interruption", "retryable"].includes(name)) return undefined;
    // A helper has all signals from the start.
    if (name === "sent") return value === "never" ? value : "early";
    return Array.isArray(value) ? value.filter((node: Node) => node.kind !== "gap") : value;
  });
  return JSON.parse(text);
}

async function helperOutcome(
  sdk: string,
  scenario: Scenario,
  board: Switchboard,
  patienceMs: number,
): Promise<Outcome> {
  const trial = new Trial(scenario, async () => ({}));
  const { history } = trial;
  board.trials.set(trial.tag, trial);
  const nodes = ownNodes([...scenario.program, ...(scenario.change?.program ?? [])]);
  const waits = new Map(
    nodes
      .filter((node): node is Wait => node.kind === "wait" && node.sent !== "never")
      .map((wait) => [wait.label, wait]),
  );
  const signals = Object.fromEntries(
    [...Map.groupBy(waits.values(), ({ signal }) => signal)].map(([name, all]) => [
      name,
      all.map(({ label }) => label),
    ]),
  );
  // A helper knows a child by the name of its step, so all children of one name have the same outcome.
  const children: Record<string, object> = {};
  for (const node of nodes)
    for (const [i, child] of childrenOf(node).entries()) {
      const { label } = node as Node & { label: string };
      const dies = node.kind === "call" && allNodes(child.program).some((one) => one.kind === "step" && one.fails);
      const outcome = (children[node.kind === "call" ? label : `${label}/${i}`] ??= dies
        ? { error: `${planned} failure` }
        : { result: label });
      history.children.set(child.label, { state: "error" in outcome ? "dead" : "completed", ...outcome });
    }
  const args = {
    queue,
    payload: rootPayload,
    options: { maxAttempts: 1, tags: { trial: trial.tag } },
    signals,
    children,
  };
  const worked = (await Promise.race([
    board.request("workInHelper", args),
    sleep(patienceMs, { outcome: "running" }, { ref: false }),
  ])) as {
    outcome: string;
    result?: unknown;
    error?: string;
    stepErrors?: Record<string, string>;
    output?: OutputEntry[];
  };
  board.check();
  if (!["complete", "fail", "discard"].includes(worked.outcome))
    return { scenario, history, verdict: { kind: "stuck", reason: `The helper's outcome is ${worked.outcome}.` } };
  history.job = {
    state: worked.outcome === "complete" ? "completed" : "dead",
    result: worked.result,
    error: worked.error,
    hiddenError: findHiddenError([worked.stepErrors?.["~rollback"] ?? "", worked.error ?? ""]),
  };
  readOutput(worked.output ?? [], history);
  return {
    scenario,
    history,
    verdict: judge(scenario, history, { cancelsBranches: sdk !== "typescript", scriptsChildren: true }),
  };
}
