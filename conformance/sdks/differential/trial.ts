// Plays the outside world for one scenario. It gives each execution its code, ends the functions, sends the signals, acts as
// the operator, and writes down what happens.
import { randomUUID } from "node:crypto";
import type { Driver, DriverEvent } from "../driver.js";
import { type Execution, type FinishedJob, History, type UndoRun } from "./history.js";
import {
  allNodes,
  type Child,
  childrenOf,
  type Gap,
  type Node,
  ownNodes,
  queue,
  type Scenario,
  type Step,
  toInstructions,
  type Undo,
  undoLabel,
  type Wait,
} from "./programs.js";
import { planned } from "./verdict.js";

/** Sends a request to the REST API. It resolves with the error's message if the job's state does not allow the request. */
export type Operate = (path: string, body?: object) => Promise<{ job_id?: string; error?: string }>;

/** A job as the REST API returns it. */
export interface ListedJob {
  id: string;
  state: string;
  result?: unknown;
  errors?: { error: string }[];
  holds?: { kind: string }[];
}

/** A step as the REST API returns it. */
export interface ListedStep {
  name: string;
  state: string;
  trigger?: string;
  error_reason?: string;
}

export interface Delivery {
  id: string;
  fence: string;
  payload: string;
}

interface LiveExecution extends Execution {
  job: Delivery;
  ended: PromiseWithResolvers<void>;
  /** True once the handler has ended. The undos of a rollback run after that. */
  isOver: boolean;
  /** The undo that has started last. */
  undo?: Undo & { label: string; run: UndoRun };
}

export const rootPayload = "root";
const finalStates = ["completed", "dead", "cancelled"];

export class Trial {
  readonly history = new History();
  /** Identifies the trial in the tags of its job, which the children inherit. */
  readonly tag = randomUUID();
  /** The latest execution of each job, by the job's ID. */
  private readonly latest = new Map<string, LiveExecution>();
  private readonly executions = new Map<string, LiveExecution>();
  private readonly nodes = new Map<string, Node>();
  private readonly children = new Map<string, Child>();
  /** The jobs as they were last seen. Each kill of the worker moves the clock by hours, so retention can delete a finished child. */
  private readonly listed = new Map<string, ListedJob>();
  private unsent: Wait[];
  /** The runner's own requests, which it sends one after another. */
  private requests: Promise<unknown> = Promise.resolve();
  private rootExecutions = 0;
  private handlerEvents = 0;
  private failedAttemptsAtRetry = 0;
  private pending = 0;
  id = "";

  constructor(
    readonly scenario: Scenario,
    private readonly operate: Operate,
  ) {
    const programs = [...scenario.program, ...(scenario.change?.program ?? [])];
    const nodes = allNodes(programs);
    for (const node of nodes) if ("label" in node) this.nodes.set(node.label, node);
    for (const child of nodes.flatMap(childrenOf)) this.children.set(child.label, child);
    this.unsent = [...this.nodes.values()].filter(
      (node): node is Wait => node.kind === "wait" && node.sent !== "never",
    );
  }

  /** The IDs of the job and of the children that have started. */
  get jobIds(): string[] {
    return [...new Set([this.id, ...this.latest.keys()])];
  }

  private get runningChildren(): LiveExecution[] {
    return [...this.latest.values()].filter(({ job, isOver, undo }) => job.id !== this.id && (!isOver || undo));
  }

  async enqueue(): Promise<void> {
    const job = { queue, payload: rootPayload, max_retries: this.scenario.maxAttempts, retry_backoff: "none" };
    this.id = (await this.operate("enqueue", { ...job, tags: { trial: this.tag } })).job_id!;
  }

  /** Reacts to an event of the driver. `worker` names the execution in all events but `started`. */
  async hear(event: DriverEvent, driver: Driver): Promise<void> {
    const finish = (outcome: object) => driver.request("finish", { run: event.run, outcome });
    const execution = this.executions.get(event.worker as string)!;
    const label = event.label as string;
    this.pending++;
    try {
      if (event.event === "started")
        await finish({ return: await this.start(event.run as string, event.job as Delivery) });
      if (event.event === "ran") this.ran(label, event.key as string, execution);
      if (event.event === "undid") this.undid(event, execution);
      if (event.event === "waiting" && label === undoLabel) await finish(await this.undoOutcome(execution));
      else if (event.event === "waiting")
        await finish(await this.outcome(this.nodes.get(label) as Step | Gap, execution));
      if (event.event === "ended") await this.end(execution);
    } finally {
      this.pending--;
    }
  }

  workerStopped(): void {
    this.history.note("the worker is stopped");
    this.history.workerRestarts++;
  }

  /** Notes that the worker was killed. It may have had any job that is not finished, even one whose handler had ended. */
  workerKilled(): void {
    this.history.note("the worker is killed");
    this.history.workerRestarts++;
    this.history.failedAttempts++;
    for (const execution of this.executions.values()) {
      if (execution.isOver && this.latest.get(execution.job.id) !== execution) continue;
      Object.assign(execution, { lost: true, isOver: true }).ended.resolve();
    }
    this.executions.clear();
  }

  /** Reacts to the current states of the jobs. It returns true once nothing more can happen. */
  async look(current: ReadonlyMap<string, ListedJob>): Promise<boolean> {
    const jobs = this.listed;
    for (const id of this.jobIds) if (current.has(id)) jobs.set(id, current.get(id)!);
    for (const [id, { job }] of this.latest)
      if (jobs.get(id)?.state === "scheduled") this.sendSignals(job, ({ sent }) => sent === "later", 1);
    // A retry asks for consent before it continues a child beside what may be an undo.
    for (const id of this.jobIds)
      if (jobs.get(id)?.holds?.[0]?.kind === "repetition") await this.operate(`jobs/${id}/approve`);
    const root = finished(jobs.get(this.id));
    // Only other code could reach a missing undo, and every attempt waits five seconds for it.
    const lacksUndo = root?.error?.includes("must be undone");
    if (!root || (root.state !== "completed" && !lacksUndo && (await this.retry()))) return false;
    const isQuiet = this.pending === 0 && [...this.latest.values()].every(({ isOver }) => isOver);
    if (!isQuiet || !this.jobIds.every((id) => finished(jobs.get(id)))) return false;
    this.history.job = root;
    for (const [id, { job }] of this.latest)
      if (id !== this.id) this.history.children.set(job.payload, finished(jobs.get(id))!);
    await this.requests;
    return true;
  }

  /** Returns the instructions for a new execution. */
  private async start(name: string, job: Delivery): Promise<object[]> {
    const { history, scenario } = this;
    const previous = this.latest.get(job.id);
    const execution = { startedAt: 0, lost: false, job, ended: Promise.withResolvers<void>(), isOver: false };
    this.latest.set(job.id, execution);
    this.executions.set(name, execution);
    // Executions of one job do not overlap, so that their order is known. This also shows that every handler is unwound.
    await previous?.ended.promise;
    const isRoot = job.payload === rootPayload;
    if (isRoot) this.id = job.id;
    if (isRoot && ++this.rootExecutions === scenario.change?.fromExecution)
      history.changedAt = history.note("the code changes");
    execution.startedAt = history.note(`${job.payload} starts`);
    this.sendSignals(job, ({ sent }) => sent === "early");
    await this.countEvent();
    return toInstructions(this.programOf(job), history.gaps);
  }

  private programOf({ payload }: Delivery) {
    if (payload !== rootPayload) return this.children.get(payload)!.program;
    return this.history.changedAt === undefined ? this.scenario.program : this.scenario.change!.program;
  }

  private ran(label: string, key: string, execution: LiveExecution): void {
    const at = this.history.note(`${label} runs with the key ${key.replace(execution.job.id, execution.job.payload)}`);
    this.history.runs.set(label, [...this.history.runsOf(label), { at, seenAt: at, key, execution }]);
    this.sendSignals(execution.job, ({ sent }) => typeof sent === "object" && sent.after === label);
  }

  private undid(event: DriverEvent, execution: LiveExecution): void {
    const { history } = this;
    const { key, originalKey, completed, result, childId } = event as DriverEvent & UndoRun;
    const label = (event.payload ?? event.label) as string;
    const at = history.note(`${label} is being undone with ${JSON.stringify(result)}`);
    const run = { at, seenAt: at, key, execution, originalKey, completed, result, childId };
    history.undos.set(label, [...history.undosOf(label), run]);
    execution.undo = { ...(this.nodes.get(event.label as string) as Step).undo, label, run };
  }

  /** Decides how the running undo of an execution ends. */
  private async undoOutcome(execution: LiveExecution): Promise<object> {
    const { history } = this;
    const { label, run, ...undo } = execution.undo!;
    const interruption = history.undosOf(label).length === 1 ? undo.interruption : undefined;
    await this.countEvent();
    run.outcome = interruption === "error" ? "error" : this.fails(undo) ? "final error" : "returned";
    run.seenAt = history.note(`the undo of ${label} ends: ${run.outcome}`);
    if (interruption === "lost lease") await this.takeLease(execution);
    if (interruption === "cancellation") {
      history.note(`${execution.job.payload} is cancelled during its rollback`);
      await this.operate(`jobs/${execution.job.id}/cancel`);
    }
    if (run.outcome === "error") return { throw: `${planned} error` };
    return run.outcome === "returned" ? { return: label } : { discard: { cause: `${planned} failure` } };
  }

  private fails({ fails }: Step | Undo): boolean {
    return fails === "always" || (fails === "until retried" && this.history.retriedAt.length === 0);
  }

  /** Decides how a function or a gap ends. */
  private async outcome(node: Step | Gap, execution: LiveExecution): Promise<object> {
    const { history } = this;
    const { label } = node;
    const runs = history.runsOf(label);
    const run = runs.at(-1);
    if (run) run.seenAt = history.events.length;
    if (node.kind === "gap") history.gaps.set(label, history.note(`${label} is reached: ${node.interruption}`));
    // Some signals arrive while the job is running, and the others when it is suspended.
    if (history.events.length % 4 === 0) this.sendSignals(execution.job, ({ sent }) => sent === "later", 1);
    await this.countEvent();
    const interruption = runs.length <= 1 ? node.interruption : undefined;
    if (interruption === "lost lease") await this.takeLease(execution);
    if (interruption === "release") return { release: {} };
    const fails = node.kind === "step" && this.fails(node);
    const isError = node.kind === "gap" || interruption === "error" || (fails && node.retryable);
    if (run) {
      run.outcome = isError ? "error" : fails ? "final error" : "returned";
      run.value = `${label}#${runs.length}`;
      history.note(`${label} ends: ${run.outcome}`);
    }
    if (isError) history.failedAttempts++;
    if (isError) return { throw: `${planned} error` };
    return fails ? { discard: { cause: `${planned} failure` } } : { return: run!.value };
  }

  private async end(execution: LiveExecution): Promise<void> {
    this.history.note(`${execution.job.payload} ends`);
    Object.assign(execution, { isOver: true }).ended.resolve();
    await this.countEvent();
  }

  /** Ends the attempt behind the worker's back, as an expired lease does. */
  private async takeLease(execution: LiveExecution): Promise<void> {
    const { id, fence, payload } = execution.job;
    execution.lost = true;
    if (!execution.undo) this.history.failedAttempts++;
    this.history.note(`${payload} loses its lease`);
    await this.operate(`fail/${id}`, { fence: Number(fence), error: `${planned} loss of the lease` });
  }

  private sendSignals(job: Delivery, isDue: (wait: Wait) => boolean, countMax = Infinity): void {
    if (this.unsent.length === 0) return;
    const programs =
      job.payload === rootPayload
        ? [this.scenario.program, this.scenario.change?.program ?? []]
        : [this.programOf(job)];
    const own = ownNodes(programs.flat()).flatMap((node) => (node.kind === "wait" ? node.label : []));
    const due = this.unsent.filter((wait) => own.includes(wait.label) && isDue(wait)).slice(0, countMax);
    this.unsent = this.unsent.filter((wait) => !due.includes(wait));
    for (const wait of due)
      this.request(async () => {
        const at = this.history.note(`the signal for ${wait.label} is sent`);
        const { error } = await this.operate("signals", { job_id: job.id, name: wait.signal, value: wait.label });
        if (error)
          this.unsent = [...this.nodes.values()].filter(
            (node): node is Wait => node === wait || this.unsent.includes(node as Wait),
          );
        else this.history.signals.set(wait.label, at);
      });
  }

  /** Cancels the job if this is the moment for it, and waits for the runner's requests. */
  private async countEvent(): Promise<void> {
    const { history } = this;
    const { cancel } = this.scenario;
    if (++this.handlerEvents === cancel?.atEvent && history.retriedAt.length === 0)
      this.request(async () => {
        const stopped = cancel.force ? [...this.latest.values()] : [];
        const { error } = await this.operate(`jobs/${this.id}/cancel`, { force: cancel.force });
        if (error) return;
        history.cancelledAt = history.note("the job is cancelled");
        for (const execution of cancel.force ? [...stopped, ...this.latest.values()] : []) execution.lost = true;
      });
    await this.requests;
  }

  private request(send: () => Promise<void>): void {
    this.requests = this.requests.then(send);
  }

  /** Retries the job once, and again for as long as it dies of interruptions. It returns false if it does not. */
  private async retry(): Promise<boolean> {
    const { history } = this;
    const isWorthIt = history.retriedAt.length === 0 || history.failedAttempts > this.failedAttemptsAtRetry;
    if (!this.scenario.retries || history.retryRejection || history.retriedAt.length === 3 || !isWorthIt) return false;
    await this.requests;
    this.failedAttemptsAtRetry = history.failedAttempts;
    const running = this.runningChildren;
    history.retriedAt.push(history.note("the job is retried"));
    history.retryRejection = (await this.operate(`jobs/${this.id}/retry`)).error;
    // A retry takes the lease from a child that is still being cancelled.
    for (const execution of [...running, ...this.runningChildren]) execution.lost = true;
    if (history.retryRejection) history.note(`the retry is rejected: ${history.retryRejection}`);
    return !history.retryRejection;
  }
}

/** Returns the error about changed code or an abandoned branch, if a job's last error is a lost lease or a failed undo. */
export function findHiddenError(errors: string[]): string | undefined {
  if (!/lease expired|~undo/.test(errors.at(-1) ?? "")) return undefined;
  return errors.findLast((error) => /STEP_CHANGED|BRANCH_ABANDONED/.test(error));
}

/**
 * If a job dies while it is being cancelled, its error names the step of an abandoned branch, but only the step's record says
 * `BRANCH_ABANDONED`. Returns that reason.
 */
export function findAbandonedStep({ state, error = "" }: FinishedJob, steps: ListedStep[]): string | undefined {
  const warning =
    state === "dead" ? /^Some work may not have been undone, because .*? did not complete/.exec(error) : null;
  return steps.find(
    ({ name, error_reason }) => error_reason === "BRANCH_ABANDONED" && warning?.[0].includes(`"${name}"`),
  )?.error_reason;
}

function finished(job: ListedJob | undefined): FinishedJob | undefined {
  if (!job || !finalStates.includes(job.state)) return undefined;
  const error = job.state === "completed" ? undefined : job.errors?.at(-1)?.error;
  const hiddenError = job.state === "dead" ? findHiddenError(job.errors?.map((one) => one.error) ?? []) : undefined;
  return { id: job.id, state: job.state as FinishedJob["state"], result: job.result, error, hiddenError };
}
