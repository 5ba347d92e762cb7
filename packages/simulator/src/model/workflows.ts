// The relations between jobs in the model: batches, chains, parents and dependencies.

import { addJob } from "./add.js";
import { forgetTotals } from "./ancestors.js";
import type {
  BatchCallback,
  BatchRecord,
  ChainJob,
  ChainRecord,
  ChainSpec,
  CommandOf,
  CountsRecord,
  NewJob,
  Outcome,
} from "./command.js";
import { inheritedTags, setLineage } from "./inheritance.js";
import type { Job, State } from "./state.js";

/** The outcome of a job in a batch, or of a child. */
export type JobOutcome = "pending" | "succeeded" | "failed" | "cancelled" | "deleted";
/** The outcome of each job, by its ID. Changes of a job after it has finished do not count. */
export type JobOutcomes = Map<string, JobOutcome>;

export interface Batch extends BatchCallback {
  id: string;
  /** The namespace of the caller who created the batch. */
  namespace: string;
  sealed: boolean;
  outcomes: JobOutcomes;
  callbackJobId: string;
  createdMs: number;
  completedMs?: number;
  endedServingMs?: number;
}

/** A chain has the definition of its first job, although later jobs can have their own. */
export interface Chain extends ChainSpec {
  id: string;
  state: "running" | "completed" | "exited" | "failed" | "cancelled";
  /** The index of the newest step that was added. */
  cursor: number;
  /** The newest job of each step. */
  jobs: Map<number, string>;
  /** The handlers that have been added. Each is added at most once. */
  handled: Set<number>;
  createdMs: number;
  /** When the chain stopped, or undefined while it is running. */
  endedMs?: number;
  endedServingMs?: number;
}

/** How a job finished: its error or result, and whether its ack ends the chain. */
export interface HowEnded {
  error: string;
  result: string;
  exit: boolean;
}

/** The job that a chain will add next. */
export interface Next {
  /** This is false for a handler, which does not count in the chain's batch. */
  isStep: boolean;
  add(): void;
}

/** A job that finished in the current command. */
export interface Ending {
  job: Job;
  outcome: JobOutcome;
  /** The next job of the finished job's chain. */
  next?: Next;
  /** The batch, if this was its last unfinished job. */
  last?: Batch;
}

/** The step numbers of a chain's two handlers. */
const onExit = -1;
const onFailure = -2;

export function createBatch(state: State, command: CommandOf<"createBatch">): Outcome {
  const { id } = openBatch(state, command);
  return { kind: "batchCreated", batchId: id, logIndex: state.index };
}

export function openBatch(state: State, { callbackQueue, callbackPayload }: BatchCallback): Batch {
  const id = `batch-${++state.batchesCreated}`;
  const { namespace } = state;
  const batch: Batch = {
    id,
    namespace,
    callbackQueue,
    callbackPayload,
    sealed: false,
    outcomes: new Map(),
    callbackJobId: "",
    createdMs: state.nowMs,
  };
  state.batches.set(id, batch);
  return batch;
}

/** An empty batch is completed when it is sealed. Sealing again changes nothing. */
export function sealBatch(state: State, { batchId }: CommandOf<"sealBatch">): Outcome {
  if (!batchId) return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  const batch = state.batches.get(batchId);
  if (!batch)
    return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `batch "${batchId}" not found` };
  batch.sealed = true;
  completeWhenDone(state, batch);
  const { completedMs, callbackJobId } = batch;
  return {
    kind: "sealed",
    status: completedMs === undefined ? "sealed" : "completed",
    callbackJobId,
    logIndex: state.index,
  };
}

export function isDone({ sealed, completedMs, outcomes }: Batch): boolean {
  return sealed && completedMs === undefined && ![...outcomes.values()].includes("pending");
}

/** Completes a batch and adds its callback, if the batch is sealed and all its jobs have finished. */
export function completeWhenDone(state: State, batch: Batch): void {
  if (!isDone(batch)) return;
  batch.completedMs = state.nowMs;
  batch.endedServingMs = state.servingMs;
  if (batch.callbackQueue)
    batch.callbackJobId = addJob(state, { queue: batch.callbackQueue, payload: batch.callbackPayload }).jobId;
  batch.callbackPayload = "";
}

/**
 * Handles the consequences of the jobs that finished in this command: chain steps, batch callbacks and dependent jobs.
 */
export function follow(state: State): void {
  for (let ending = state.endings.shift(); ending; ending = state.endings.shift()) {
    if (typeof ending === "function") {
      ending();
      continue;
    }
    ending.next?.add();
    if (ending.last) completeWhenDone(state, ending.last);
    if (ending.outcome === "succeeded") wakeDependents(state, ending.job);
  }
}

/** Handles the consequences of the jobs that were deleted with their queue. It runs at the end of the entry. */
export function followSwept(state: State): void {
  if (state.swept.length === 0) return;
  for (const job of state.swept.splice(0).sort((a, b) => a.seq - b.seq)) {
    state.ended(job, "deleted");
  }
  for (const ending of state.endings.splice(0)) (typeof ending === "function" ? ending : ending.next?.add)?.();
  for (const batch of state.batches.values()) completeWhenDone(state, batch);
  follow(state);
}

/**
 * Continues or stops the chain of a job that has finished, and returns the job to add at the end of the command. Only
 * the chain's newest step has an effect.
 */
export function moveChain(
  state: State,
  job: Job,
  outcome: JobOutcome,
  { error, result, exit }: HowEnded,
): Next | undefined {
  const { chainSpec: spec, chainStep: step = 0 } = job;
  const chain = spec && chainOf(state, job);
  if (!chain || step !== chain.cursor) return undefined;
  const stop = (how: Chain["state"], handler?: number, left?: object): Next | undefined => {
    chain.state = how;
    chain.endedMs = state.nowMs;
    chain.endedServingMs = state.servingMs;
    const next = handler === onExit ? spec.onExit : spec.onFailure;
    if (handler === undefined || !left || !next || chain.handled.has(handler)) return undefined;
    chain.handled.add(handler);
    return { isStep: false, add: () => void addStep(state, chain, job, handler, next, left) };
  };
  if (outcome === "failed") return stop("failed", onFailure, { failed_job_id: job.id, failed_step: step, error });
  if (outcome !== "succeeded") return stop("cancelled");
  const left = { previous_job_id: job.id, ...(result ? { previous_result: JSON.parse(result) as unknown } : {}) };
  const next = exit ? undefined : spec.steps[step + 1];
  if (!next) return stop(exit ? "exited" : "completed", onExit, left);
  const at = ++chain.cursor;
  return { isStep: true, add: () => replaceMember(state, job, addStep(state, chain, job, at, next, left)) };
}

/** Lets the next step replace a job in its batch, so that the batch waits for the whole chain. */
function replaceMember(state: State, before: Job, jobId: string): void {
  const batch = state.batches.get(before.batchId);
  if (!batch?.outcomes.delete(before.id)) return;
  batch.outcomes.set(jobId, "pending");
  state.jobs.get(jobId)!.batchId = batch.id;
}

function chainOf(state: State, { chainId }: Job): Chain | undefined {
  return state.chains.find(({ id }) => id === chainId);
}

/** Adds a step's job. Fields of the step's payload take precedence over those that the previous job passes on. */
function addStep(
  state: State,
  chain: Chain,
  previous: Job,
  step: number,
  { queue, payload, options }: ChainJob,
  left: object,
): string {
  const { chainSpec: spec, lineage } = previous;
  const given: unknown = payload ? JSON.parse(payload) : {};
  const own = typeof given === "object" && !Array.isArray(given) ? (given ?? {}) : { payload: given };
  const rest = Object.fromEntries(Object.entries(left).filter(([name]) => !(name in own)));
  const { jobId } = addJob(
    state,
    { ...options, tags: inheritedTags(previous, options?.tags), queue, payload: JSON.stringify({ ...rest, ...own }) },
    { chain, spec, step },
  );
  setLineage(state, state.jobs.get(jobId)!, lineage);
  chain.jobs.set(step, jobId);
  return jobId;
}

/** Adds a job to a new chain, or to the existing chain that it names. */
export function joinChain(state: State, job: Job, spec: ChainSpec): void {
  const step = job.chainStep ?? 0;
  // A job without a chain ID starts a new chain.
  if (!job.chainId) Object.assign(job, { chainId: `${newChain}${++state.chainsCreated}`, chainStep: step });
  let chain = chainOf(state, job);
  if (chain) chain.cursor = Math.max(chain.cursor, step);
  else {
    const cursor = Math.max(0, step);
    chain = {
      id: job.chainId,
      ...spec,
      state: "running",
      cursor,
      jobs: new Map(),
      handled: new Set(),
      createdMs: state.nowMs,
    };
    state.chains.push(chain);
  }
  chain.jobs.set(step, job.id);
}

const newChain = "new ";

/** Returns `new` for every ID that the server chose, because the model cannot predict those. */
export function shownChainId(id: string): string {
  return id.startsWith(newChain) ? "new" : id;
}

/** Handles a finished job that runs again: it counts as pending, and its chain continues from it. */
export function revived(state: State, job: Job): void {
  job.suspicion = undefined;
  for (const outcomes of outcomesOf(state, job)) outcomes.set(job.id, "pending");
  const chain = job.chainSpec && chainOf(state, job);
  if (chain && chain.cursor === (job.chainStep ?? 0)) Object.assign(chain, { state: "running", endedMs: undefined });
  // A job that was leased once has no open dependencies. For others, the dependencies are checked again.
  if (job.startedMs === undefined) checkDependencies(state, job);
}

/** A dependency is met if it is completed, or if it does not exist and the job ignores such dependencies or had met all. */
export function checkDependencies(state: State, job: Job): void {
  const ignoresMissing = job.ignoreMissingDependencies || job.dependsOn.every((id) => job.met.has(id));
  const isMet = (other?: Job): boolean => (other ? other.state === "completed" : ignoresMissing);
  job.met = new Set(job.dependsOn.filter((id) => isMet(state.jobs.get(id))));
  job.dependencyCheck = ++state.dependencyChecks;
}

/** Returns the jobs that wait for a dependency, in the order in which they began to wait. */
export function dependentsOf(state: State, id: string): Job[] {
  const jobs = state.unfinished().filter((job) => job.dependsOn.includes(id) && !job.met.has(id));
  return jobs.sort((a, b) => a.dependencyCheck - b.dependencyCheck);
}

/** Returns the namespace of a queue, given its full name. */
export function namespaceOf(queue: string): string {
  return queue.includes("::") ? queue.split("::")[0] : "default";
}

/** Returns a queue's name without its namespace prefix. */
export function ownNameOf(queue: string): string {
  return queue.includes("::") ? queue.slice(queue.indexOf("::") + 2) : queue;
}

/** Returns the key of a job's family. Jobs with the same parent are siblings only within one namespace. */
export function familyOf({ queue, parentId }: Pick<Job, "queue" | "parentId">): string {
  return `${namespaceOf(queue)}/${parentId}`;
}

/** Returns the outcome tables of the job's batch and family. */
export function outcomesOf(state: State, job: Job): JobOutcomes[] {
  const all = [state.batches.get(job.batchId)?.outcomes, state.families.get(familyOf(job))?.outcomes];
  return all.filter((outcomes): outcomes is JobOutcomes => outcomes?.has(job.id) === true);
}

/**
 * Marks a dependency as met for all jobs that wait for it. A job without open dependencies moves to the end of its
 * priority.
 */
function wakeDependents(state: State, completed: Job): void {
  for (const job of dependentsOf(state, completed.id)) {
    if (namespaceOf(job.queue) !== namespaceOf(completed.queue)) continue;
    job.met.add(completed.id);
    if (waitsFor(job) === 0 && job.state === "pending") state.makePending(job);
  }
}

export function waitsFor(job: Job): number {
  return job.dependsOn.filter((id) => !job.met.has(id)).length;
}

export function ended(job: Job): boolean {
  return job.state === "completed" || job.state === "dead" || job.state === "cancelled";
}

/** Returns an error if a job's batch or one of its dependencies is not available. */
export function cannotJoin(
  state: State,
  { batchId, dependsOn, ignoreMissingDependencies }: NewJob,
): Extract<Outcome, { kind: "refused" }> | undefined {
  const batch = batchId ? state.batches.get(batchId) : undefined;
  if (batchId && !batch)
    return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `batch "${batchId}" not found` };
  if (batch?.sealed)
    return {
      kind: "refused",
      code: "failed_precondition",
      reason: "WRONG_STATE",
      message: `Batch "${batchId}" is sealed, so no more jobs can join it. Create a new batch.`,
    };
  const missing = ignoreMissingDependencies ? undefined : dependsOn?.find((id) => !state.jobs.has(id));
  if (missing === undefined) return undefined;
  const message = `job "${missing}" not found. If the job was deleted or purged, set ignore_missing_dependencies to count it as completed`;
  return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message };
}

/**
 * Retention removes finished batches and chains a certain serving time after their last job ended. A batch or parent with
 * unfinished jobs stays.
 */
export function forget(state: State, endedBeforeMs: number): void {
  const over = (outcomes: JobOutcomes, endedMs: number | undefined): boolean =>
    ![...outcomes.values()].includes("pending") && (endedMs ?? Infinity) < endedBeforeMs;
  for (const [id, { outcomes, endedServingMs }] of state.batches)
    if (over(outcomes, endedServingMs)) state.batches.delete(id);
  for (const [id, { outcomes, endedMs }] of state.families) if (over(outcomes, endedMs)) state.families.delete(id);
  forgetTotals(state, endedBeforeMs);
  state.chains = state.chains.filter((chain) => chain.endedMs === undefined || chain.endedServingMs! >= endedBeforeMs);
}

export function countsOf(outcomes: JobOutcomes): CountsRecord {
  const counts = { total: outcomes.size, pending: 0, succeeded: 0, failed: 0, cancelled: 0, deleted: 0 };
  for (const outcome of outcomes.values()) counts[outcome]++;
  return counts;
}

export function batchRecord(batch: Batch): BatchRecord {
  const { id, sealed, outcomes, callbackQueue, callbackPayload, callbackJobId, createdMs, completedMs } = batch;
  const state = completedMs !== undefined ? "completed" : sealed ? "running" : "open";
  return { id, state, ...countsOf(outcomes), callbackQueue, callbackPayload, callbackJobId, createdMs, completedMs };
}

export function chainRecord(chain: Chain): ChainRecord {
  const shown = ({ queue }: ChainJob, step: number) => ({ queue, jobId: chain.jobs.get(step) ?? "" });
  return {
    id: shownChainId(chain.id),
    state: chain.state,
    step: chain.cursor,
    steps: chain.steps.map(shown),
    onFailure: chain.onFailure && shown(chain.onFailure, onFailure),
    onExit: chain.onExit && shown(chain.onExit, onExit),
    createdMs: chain.createdMs,
    endedMs: chain.endedMs,
  };
}

/** Returns a job's `chain_config` as the API shows it. */
export function chainConfig({ chainSpec: chain, remainingChain, dependsOn }: Job): object | undefined {
  const shown = ({ queue, payload, options }: ChainJob) => ({
    queue,
    payload: payload ? (JSON.parse(payload) as unknown) : undefined,
    options: options && {
      priority: options.priority || undefined,
      tags: options.tags ? (JSON.parse(options.tags) as unknown) : undefined,
      flow: options.flow && { group: options.flow.group },
      max_retries: options.maxRetries,
      delay_ms: options.delayMs || undefined,
    },
  });
  if (!chain && dependsOn.length === 0) return remainingChain ? (JSON.parse(remainingChain) as object) : undefined;
  return {
    ...(chain && {
      steps: chain.steps.map(shown),
      on_failure: chain.onFailure && shown(chain.onFailure),
      on_exit: chain.onExit && shown(chain.onExit),
    }),
    ...(dependsOn.length > 0 && { depends_on: dependsOn }),
  };
}
