// Plays the outside world and the operator for one scenario. Every run of a handler asks for its code, and every function
// waits to be told how it ends, so the trial chooses the order of events and can take a lease away at an exact point.
import type { DriverEvent } from "../driver.js";
import { Code, type Deploy, discard, forbidden, jobOptions, type Payload, queue } from "./code.js";
import { Broken, Ledger, promise } from "./ledger.js";
import { Random, rootId, type Scenario, type Step } from "./scenario.js";

/** What a trial can do to the server and the worker. */
export interface Controls {
  /** Sends a REST request. Returns undefined if the state of the job does not allow it. */
  post<T = object>(path: string, body?: object): Promise<T | undefined>;
  /** Ends a wait of the driver. */
  finish(run: unknown, outcome: object): void;
}

/** A job as the REST API lists it. */
export interface ListedJob {
  id: string;
  state: string;
  result?: unknown;
  errors?: { error: string }[];
  holds?: { id: string; reason: string }[];
}

interface Delivery {
  id: string;
  fence: string;
  payload: Payload;
  undoing?: { jobId: string; key: string };
}

/** One run of a handler. */
interface Execution {
  job: Delivery;
  /** It has lost its lease. Its late requests are a known limit, so the outside world ignores them. */
  isLost?: boolean;
  /** Its code has a mistake, which parks the job without waiting for the running functions. */
  mayBeAborted?: boolean;
  /** It got its code after a cancellation was accepted, so it may start nothing. */
  isCancelled?: boolean;
  /** The branches whose function has ended after a cancellation was accepted, so they may start no other. */
  cancelledBranches: Set<string>;
}

/** Something that waits for the trial to let it happen. */
interface Move {
  make(): unknown;
  running?: { step: Step; execution: Execution };
}

/** Each retry can free one more level of children, or one more parked undo. */
const retriesMax = 8;
const movesMax = 3000;

export class Trial {
  /** What has happened, for the report. */
  readonly history: string[] = [];
  /** How the job has ended. It is set when the trial is over. */
  ending: string | undefined;
  /** The promise that was broken, if any. */
  fault: string | undefined;
  kills = 0;
  /** When a handler has last reported anything, by `performance.now()`. */
  heardMs = 0;
  ledger: Ledger;
  /** The scenario's name for each job that has run, by its ID. */
  private readonly jobNames = new Map<string, string>();
  /** The executions that have not ended, by the name of their run. */
  private readonly executions = new Map<unknown, Execution>();
  private readonly random: Random;
  private moves: Move[] = [];
  private lateSignals: Move[] = [];
  private movesMade = 0;
  private id = "";
  private deploy: Deploy | undefined;
  private crashesLeft: number;
  private readonly lostResponses = new Set<Step>();
  /** Whether a function has failed for good or an undo has died. */
  private hasFailure = false;
  private isCancelled = false;
  private hasTriedCancel = false;
  /** Whether the operator has removed every cause of failure. */
  private isFixed = false;
  private retries = 0;
  private hasStartedAgain = false;

  constructor(
    readonly number: number,
    readonly scenario: Scenario,
    private readonly controls: Controls,
  ) {
    this.random = new Random(scenario.seed + 2 ** 30);
    this.ledger = new Ledger(scenario);
    this.crashesLeft = scenario.crashes;
  }

  get isBusy(): boolean {
    // In TypeScript, a handler that has made a mistake never ends.
    return this.moves.length > 0 || [...this.executions.values()].some(({ mayBeAborted }) => !mayBeAborted);
  }

  get jobIds(): string[] {
    return [...new Set([this.id, ...this.jobNames.keys()])];
  }

  async enqueue(): Promise<void> {
    const payload: Payload = { trial: this.number, job: rootId };
    const { maxAttempts, backoff, backoffBaseMs } = jobOptions;
    const options = { max_attempts: maxAttempts, retry_backoff: backoff, retry_base_delay: `${backoffBaseMs}ms` };
    this.id = (await this.controls.post<{ job_id: string }>("enqueue", { queue, payload, ...options }))!.job_id;
  }

  /** Runs a part of the trial, and ends the trial if a promise is broken. */
  async judged(part: () => unknown): Promise<void> {
    try {
      await part();
    } catch (thrown) {
      if (!(thrown instanceof Broken)) throw thrown;
      this.fault ??= thrown.message;
    }
  }

  hear(event: DriverEvent): void {
    this.heardMs = performance.now();
    if (event.event === "started")
      return this.started(event.run, { job: event.job as Delivery, cancelledBranches: new Set() });
    const execution = this.executions.get(event.worker);
    if (event.event === "ended") {
      if (execution?.mayBeAborted) execution.isLost = true;
      this.executions.delete(event.worker);
    }
    if (event.event === "ran" && event.label) this.ledger.noteKey(String(event.label), String(event.key));
    if (event.event !== "waiting") return;
    if (execution && !execution.isLost) this.functionBegun(event.run, String(event.label), execution);
    else this.controls.finish(event.run, { throw: "The worker has lost its lease." });
  }

  /** Makes about half of the moves that are waiting, in a random order. */
  async move(): Promise<void> {
    for (let left = this.moves.length; left > 0 && this.moves.length > 0; left--) {
      if (this.random.chance(0.4)) continue;
      promise(this.movesMade < movesMax, "the job goes round in circles");
      if (this.movesMade === this.scenario.deployAt && !this.isFixed) this.deployChange();
      if (this.movesMade++ === this.scenario.cancelAt && !this.isFixed) await this.cancel();
      await this.moves.splice(this.random.below(this.moves.length), 1)[0].make();
    }
  }

  workerKilled(): void {
    this.note("the worker is killed");
    this.kills++;
    for (const execution of this.executions.values()) execution.isLost = true;
    this.executions.clear();
  }

  private started(run: unknown, execution: Execution): void {
    const { id, payload } = execution.job;
    this.executions.set(run, execution);
    if (payload.job === undefined) return this.undoBegun(run, execution);
    const { job } = payload;
    if (!this.jobNames.has(id)) this.planSignals(job, id);
    this.jobNames.set(id, job);
    const make = () => {
      if (execution.isLost) return;
      this.note(`${job} runs as ${id}`);
      execution.mayBeAborted = this.deploy?.change === "nested call" || this.deploy?.change === "repeated name";
      execution.isCancelled = this.isCancelled;
      const code = new Code(this.number, this.deploy).ofJob(job, this.scenario.jobs.get(job)!.body);
      this.controls.finish(run, { return: code });
    };
    this.moves.push({ make });
  }

  private planSignals(job: string, id: string): void {
    for (const node of this.scenario.nodes.values()) {
      if (node.kind !== "wait" || node.job !== job || node.signal === "never") continue;
      const signal: Move = {
        make: async () => {
          const isDue = node.answers === undefined || this.ledger.keys.has(node.answers) || this.hasBadDeploy;
          // A job that is rolling back or has finished rejects the signal, but may need it after a retry.
          if (isDue && (await this.controls.post("signals", { job_id: id, name: node.id })))
            this.note(`signal ${node.id}`);
          else this.lateSignals.push(signal);
        },
      };
      (node.signal === "soon" ? this.moves : this.lateSignals).push(signal);
    }
  }

  private functionBegun(run: unknown, label: string, execution: Execution): void {
    this.note(`${label} begins`);
    promise(label !== forbidden, "a handler went on after a mistake");
    const step = this.scenario.nodes.get(label) as Step;
    const isCancelled = execution.isCancelled || execution.cancelledBranches.has(step.branch);
    promise(!isCancelled, `${label} started after the cancellation`);
    if (!execution.mayBeAborted) this.ledger.checkRunning(step);
    if (step.handles) this.ledger.noteCatch(step.handles);
    const make = async () => this.controls.finish(run, await this.endFunction(step, execution));
    this.moves.push({ make, running: { step, execution } });
  }

  private async endFunction(step: Step, execution: Execution): Promise<object> {
    const success = { return: `did ${step.id}` };
    const crashes = this.crashesLeft > 0 && !this.isFixed && this.random.chance(0.15);
    if (crashes && !execution.isLost && this.random.chance(0.5)) await this.crash(execution);
    // This success is a lie, which the server must reject.
    if (execution.isLost) return success;
    if (!execution.mayBeAborted) this.ledger.checkRunning(step);
    if (this.isCancelled) execution.cancelledBranches.add(step.branch);
    const trouble = this.isFixed || this.lostResponses.has(step) ? undefined : step.trouble;
    this.note(`${step.id} ends: ${trouble ?? "success"}`);
    if (trouble === "lost response") this.lostResponses.add(step);
    else if (trouble) this.hasFailure = true;
    if (trouble === "declined") {
      this.ledger.hasDecision = true;
      return discard;
    }
    this.ledger.noteAction(step);
    if (crashes) await this.crash(execution);
    return trouble ? { throw: trouble } : success;
  }

  /** Ends a lease behind the back of its worker, whose handler goes on. */
  private async crash(execution: Execution): Promise<void> {
    const { id, fence } = execution.job;
    this.note(`${id} loses its lease`);
    this.crashesLeft--;
    execution.isLost = true;
    await this.controls.post(`fail/${id}`, { fence, error: "The worker has crashed." });
  }

  private undoBegun(run: unknown, execution: Execution): void {
    const { id, payload, undoing } = execution.job;
    const step = this.scenario.nodes.get(payload.undo!) as Step;
    this.note(`the undo of ${step.id} begins`);
    promise(undoing, `the undo of ${step.id} does not know its step`);
    const running = this.moves.flatMap(({ running }) =>
      running && !running.execution.isLost && !running.execution.mayBeAborted ? [running.step] : [],
    );
    this.ledger.noteUndoBegun({ step, id, by: this.jobNames.get(undoing.jobId)!, key: undoing.key }, running);
    const make = () => {
      if (execution.isLost) return;
      const fails = this.scenario.isUndoDown && !this.isFixed;
      this.note(`the undo of ${step.id} ${fails ? "dies" : "completes"}`);
      if (fails) this.hasFailure = true;
      else this.ledger.noteUndone(step.id);
      this.controls.finish(run, { return: fails ? [discard] : [] });
    };
    this.moves.push({ make });
  }

  private deployChange(): void {
    const { change, nodes } = this.scenario;
    const steps = this.ledger.steps.filter(({ handles }) => !handles);
    const begun = steps.filter(({ id }) => this.ledger.keys.has(id));
    // Code fits a job that has no history yet, so these two changes need a step that has begun.
    const needsHistory = change === "rename" || change === "early discard";
    const plain = steps.filter(({ isCounted }) => !isCounted);
    const targets = needsHistory ? begun : change === "patch" || change === "bug" ? [...nodes.values()] : plain;
    if (change === undefined || targets.length === 0) return;
    this.deploy = { change, target: this.random.pick(targets).id };
    this.note(`deploy: ${change} at ${this.deploy.target}`);
  }

  private async cancel(): Promise<boolean> {
    this.ledger.isCancelling = true;
    const isAccepted = (await this.controls.post(`jobs/${this.id}/cancel`)) !== undefined;
    this.note(`a cancellation is ${isAccepted ? "accepted" : "rejected"}`);
    this.ledger.isCancelling = false;
    this.ledger.hasDecision ||= isAccepted;
    this.isCancelled ||= isAccepted;
    return isAccepted;
  }

  /** Acts as the operator. Call it only when nothing can happen by itself, with the jobs of `jobIds`. */
  async operate(jobs: readonly ListedJob[]): Promise<void> {
    const root = jobs.find(({ id }) => id === this.id)!;
    this.note(`at rest: ${jobs.map((job) => this.describe(job)).join(", ")}`);
    if (await this.answerWaits(jobs)) return;
    const parked = jobs.filter(({ state }) => state === "parked");
    if (parked.length > 0) return this.helpParked(parked);
    const unfinished = jobs.find(({ state }) => !["completed", "dead", "cancelled"].includes(state));
    promise(!unfinished, `${unfinished && this.describe(unfinished)}, and is stuck`);
    return this.reviewFinished(root);
  }

  /** Sends the late signals and answers the questions. Returns true if any job may go on. */
  private async answerWaits(jobs: readonly ListedJob[]): Promise<boolean> {
    const signals = this.lateSignals.splice(0);
    for (const signal of signals) await signal.make();
    const asking = jobs.filter(({ state }) => state === "held");
    for (const { id, holds } of asking) {
      const hold = this.random.pick(holds!);
      const node = this.scenario.nodes.get(hold.reason);
      const verb = node?.kind === "approval" && node.isRejected && !this.isFixed ? "reject" : "approve";
      this.ledger.hasDecision ||= verb === "reject";
      this.note(`${verb} ${hold.reason}`);
      await this.controls.post(`jobs/${id}/${verb}`, { hold_id: hold.id });
    }
    return asking.length > 0 || this.lateSignals.length < signals.length;
  }

  private async helpParked(parked: readonly ListedJob[]): Promise<void> {
    const { ledger } = this;
    const mayHaveFailed =
      ledger.hasBegun("hasUndo") && (this.hasFailure || ledger.hasDecision || this.mayHaveDiedEarly);
    promise(this.hasBadDeploy || this.isFixed || mayHaveFailed, `${this.describe(parked[0])} without a cause`);
    if (!this.isFixed && !this.isCancelled && this.random.chance(0.15) && (await this.cancel())) return;
    this.fixEverything();
    if (this.retries++ < retriesMax) {
      let isAccepted = false;
      for (const { id } of parked) isAccepted = (await this.retry(id)) || isAccepted;
      if (isAccepted) return;
    }
    promise(this.mayBeBeyondRetry, `a fix and a retry did not help: ${this.describe(parked[0])}`);
    if (!this.hasTriedCancel) {
      this.hasTriedCancel = true;
      this.retries = 0;
      if (await this.cancel()) return;
    }
    promise(ledger.hasBegun("isIrreversible"), `a cancellation did not help: ${this.describe(parked[0])}`);
    this.ending = "parked after a point of no return";
  }

  private async reviewFinished(root: ListedJob): Promise<void> {
    const { ledger } = this;
    promise(!this.isCancelled || root.state !== "completed", "the job completed although it was cancelled");
    if (root.state === "completed") ledger.noteCompleted(root.result);
    else {
      ledger.noteGivenUp(root.state);
      promise(this.hasFailure || ledger.hasDecision || this.mayHaveDiedEarly, `${this.describe(root)} without a cause`);
    }
    const mayRetry = root.state !== "completed" && !this.mayBeBeyondRetry;
    promise(!mayRetry || this.retries < retriesMax, `a fix and a retry did not help: ${this.describe(root)}`);
    // The operator also tries retries that must be rejected. The ledger shows what happens if they are not.
    this.fixEverything();
    if (this.retries++ < retriesMax && !(ledger.hasTimeouts && this.retries > 2)) {
      const children = [...this.jobNames.keys()].filter((id) => id !== this.id);
      if (children.length > 0 && (await this.retry(this.random.pick(children)))) return;
      this.isCancelled = false;
      if ((root.state !== "completed" || ledger.keys.size > 0) && (await this.retry(this.id))) return;
      promise(!mayRetry, `a retry was rejected: ${this.describe(root)}`);
    }
    if (this.scenario.startsAgain && !this.hasStartedAgain && ledger.keys.size > 0) return this.startAgain();
    this.ending = ledger.undos.size > 0 ? `${root.state} after undos` : root.state;
  }

  /** Sends the same request twice, as an impatient operator would. */
  private async startAgain(): Promise<void> {
    const path = `jobs/${this.id}/retry`;
    this.note("the job starts again as a new one");
    this.ledger = new Ledger(this.scenario, new Set(this.ledger.keys.values()));
    this.jobNames.clear();
    this.lateSignals = [];
    this.hasStartedAgain = true;
    this.hasFailure = this.isCancelled = this.hasTriedCancel = false;
    this.retries = 0;
    const answer = await this.controls.post<{ new_job_id: string }>(path, { as_new: true });
    promise(answer, "the job could not start again");
    this.id = answer.new_job_id;
    await this.controls.post(path, { as_new: true });
  }

  private async retry(id: string): Promise<boolean> {
    const isAccepted = (await this.controls.post(`jobs/${id}/retry`)) !== undefined;
    this.note(`a retry of ${this.jobNames.get(id)} is ${isAccepted ? "accepted" : "rejected"}`);
    return isAccepted;
  }

  private fixEverything(): void {
    this.isFixed = true;
    if (this.hasBadDeploy) this.deploy = undefined;
  }

  private get hasBadDeploy(): boolean {
    return this.deploy !== undefined && this.deploy.change !== "patch";
  }

  /** A child that meets a bug before its first step is not a workflow yet, so it dies. */
  private get mayHaveDiedEarly(): boolean {
    return this.scenario.change === "bug";
  }

  private get mayBeBeyondRetry(): boolean {
    return this.ledger.hasRethrown || this.ledger.hasTimeouts || this.ledger.undos.size > 0;
  }

  private describe({ id, state, errors }: ListedJob): string {
    const error = state === "completed" ? undefined : errors?.at(-1)?.error;
    return `${this.jobNames.get(id) ?? rootId} is ${state}${error ? ` (${error.slice(0, 200)})` : ""}`;
  }

  private note(event: string): void {
    this.history.push(event);
  }
}
