// The state of the reference model, and the changes of a job that several commands share.

import { leaveFamily, type Totals } from "./ancestors.js";
import type { Bucket, Budget } from "./budgets.js";
import type { BulkTask } from "./bulk.js";
import type {
  Agent,
  ChainSpec,
  CommandOf,
  EnqueueStatus,
  Flow,
  IterationRecord,
  JobError,
  JobState,
  Outcome,
  RequestId,
  Verb,
} from "./command.js";
import type { Group } from "./groups.js";
import type { Hold } from "./holds.js";
import type { Lineage } from "./inheritance.js";
import { type Limit, stopSaving, type Use } from "./limits.js";
import { addOutput } from "./output.js";
import { matches, type Pattern } from "./patterns.js";
import { freed, type Schedule } from "./schedules.js";
import { leaveSequence } from "./sequences.js";
import type { RevokedLease, StopRequest } from "./stopping.js";
import {
  type Batch,
  type Chain,
  type Ending,
  ended,
  familyOf,
  isDone,
  type JobOutcome,
  type JobOutcomes,
  moveChain,
  outcomesOf,
  waitsFor,
} from "./workflows.js";

/** A job in the model. Finished jobs stay here too: only the engine distinguishes live and archived ones. */
export interface Job {
  id: string;
  /** Jobs are numbered from 1 in the order of their creation. */
  seq: number;
  queue: string;
  state: JobState;
  payload: string;
  /** The highest priority is 0, and the lowest is 9. */
  priority: number;
  /** The priority as it was written, such as `low` or `5`. Children and replays get it in this form. */
  priorityText?: string;
  attempt: number;
  /** The checkpoint with which the job was enqueued. */
  firstCheckpoint: string;
  /** Whether the producer or a worker's definition has chosen the attempts and the first delay. */
  hasChosen: { maxRetries: boolean; retryBaseDelay: boolean };
  maxRetries: number;
  retryBackoff: string;
  retryBaseDelayMs: number;
  retryMaxDelayMs: number;
  uniqueKey: string;
  /**
   * The job's key in `State.locks`, or an empty string if it has no unique key. It includes the job's original queue.
   */
  lock: string;
  idempotencyKey: string;
  /** The queue to which the job was added. */
  addedTo: string;
  /** How long the job keeps its unique key after it has completed. */
  uniquePeriodMs: number;
  workerId: string;
  hostname: string;
  tags: string;
  progress: string;
  checkpoint: string;
  result: string;
  /** The duration of the lease that the fetch asked for. */
  leaseMs: number;
  /** The serving time at which the lease expires. It is set only while the job is active. */
  leaseEndsServingMs?: number;
  /** The time limit or iteration timeout of the latest attempt. */
  stop?: StopRequest;
  /** The grace period of the latest attempt's worker. */
  graceMs: number;
  /** When a scheduled or retrying job is due. The job keeps this time while it is held. */
  dueMs?: number;
  /** When the job expires unless it is fetched. */
  expireMs?: number;
  /** Whether the job has been fetched, so that it can no longer expire. */
  expiryOver: boolean;
  expireAfterMs?: number;
  parentId: string;
  createdMs: number;
  startedMs?: number;
  completedMs?: number;
  failedMs?: number;
  cancelledMs?: number;
  errors: JobError[];
  agent?: Agent;
  /** The current iteration of an agent job. */
  iteration: number;
  /** The cost that an agent's acks have reported, in billionths of a dollar. `costNanos` also includes heartbeats. */
  agentCostNanos: number;
  costNanos: number;
  /** The attempts before the current iteration or revision, which do not count towards `maxRetries`. */
  attemptsBefore: number;
  /** The latest lease whose failure a circuit breaker has seen. */
  breakerFence?: number;
  /** When it first saw the job fail, in serving time. */
  breakerSinceMs?: number;
  iterations: IterationRecord[];
  iterationsTotal: number;
  /** The note of the latest revision. */
  note: string;
  revisions: number;
  releases: number;
  releaseReason: string;
  /** Whether `dueMs` comes from a delay, so that it is shifted when the clock is set. */
  delayed: boolean;
  /** The job's holds in the order of the API. A finished job keeps those that it had. */
  holds: Hold[];
  /** The IDs of all holds that the job has had, oldest first. */
  holdIds: string[];
  lineage?: Lineage;
  hasDescendants?: boolean;
  /** When the job last finished, and the totals that it had then. */
  endedMs?: number;
  endedServingMs?: number;
  /** The log index at which the job last finished. */
  endedIndex?: number;
  /** The log index at which the job was last moved. */
  movedIndex?: number;
  /** The log index at which its time, priority or payload was last changed. */
  changedIndex?: number;
  archivedTotals?: Totals;
  /** Whether a person approved the job although a budget held it. That lasts until the end of its next lease. */
  overruled: boolean;
  batchId: string;
  /**
   * The job's own definition of its chain, which determines the next step. Without it, the job is not part of a chain.
   */
  chainSpec?: ChainSpec;
  chainId: string;
  /** The job's index in its chain. It is negative for a handler, and can be undefined for the first step. */
  chainStep?: number;
  /** The `chain_config` that the client sent, if it defines no chain. */
  remainingChain: string;
  /** The schedule that added the job. */
  schedule?: Schedule;
  slotMs?: number;
  dependsOn: string[];
  ignoreMissingDependencies: boolean;
  /** The dependencies that have completed. They stay met even if they are retried later. */
  met: Set<string>;
  /** The job's place among those that wait for the same dependency. See `State.dependencyChecks`. */
  dependencyCheck: number;
  /** The fencing token of the job's latest lease. */
  fence: number;
  /** Whether a lease was taken from a worker that may still be running the job. */
  leaseLost: boolean;
  /** Set if the lease of its latest attempt expired. An isolated job shares its worker with no other such job. */
  suspicion?: "suspect" | "isolated";
  /** Identifies the process that got the job's latest lease. */
  process?: string;
  flow?: Flow;
  timeLimitMs?: number;
  uses: Use[];
  /** The queue in whose group the job counts. A queue that is destroyed and created again is another queue. */
  joined?: Queue;
  /** When the job last got in line. */
  pendingSinceMs: number;
  /** Whether the job waits for an earlier job of its sequence. */
  isBehind?: boolean;
  /** Whether requests can still be merged into the job, because it was never leased, held, moved or retried. */
  takesMerges?: boolean;
  /** The latest time to which merged requests can postpone the job. */
  dueByMs?: number;
  output: string[];
  /** How many output entries the worker has sent under the latest lease. */
  outputSent: number;
}

export interface Queue {
  name: string;
  paused: boolean;
  maxConcurrency: number;
  /** The maximum number of waiting jobs, or 0 for no limit. */
  maxDepth: number;
  rateLimit: number;
  rateWindowMs: number;
  createdMs: number;
  failed: number;
  /** The pending jobs whose dependencies are met, in one line for each priority. */
  lines: Job[][];
  /** The same jobs in one line for all priorities. */
  arrivals: Job[];
  /** The log times of the leases that were granted under a rate limit, oldest first. */
  grantsMs: number[];
  maxGroupDepth: number;
  ageingMs: number;
  weights: Map<Group, number>;
  /** The turn of each group, and the latest turn that has been served. The lowest turn is next. */
  turns: Map<Group, number>;
  turn: number;
}

export interface Worker {
  id: string;
  hostname: string;
  queues: string[];
  lastHeartbeatMs: number;
  startedMs: number;
}

const failuresKept = 100;
const requestIdKeepMs = 3_600_000;

/** The model's whole state. It has no indexes or counters that could be computed from other data. */
export class State {
  index = 0;
  /** The log time, which is the highest clock of any entry. */
  nowMs = 0;
  /** The log time between the previous entry and the current one. */
  elapsedMs = 0;
  /** The total time during which no server was running. */
  pausedMs = 0;
  /** The namespace of the current caller, or an empty string for `default`. */
  namespace = "";
  /** Whether the current caller can access all namespaces. */
  allNamespaces = false;
  jobsCreated = 0;
  fences = 0;
  readonly jobs = new Map<string, Job>();
  readonly queues = new Map<string, Queue>();
  readonly pausedPatterns = new Map<string, Pattern>();
  /** The workers by `workerKey`. */
  readonly workers = new Map<string, Worker>();
  /**
   * The job that holds each unique key. A completed job holds it until `untilMs`, and any other job until it finishes.
   */
  readonly locks = new Map<string, { jobId: string; untilMs?: number; followsJob?: boolean; queue?: string }>();
  readonly requests = new Map<string, IdempotencyRecord<Outcome>>();
  /** The request IDs of items in batches and frames. */
  readonly items = new Map<string, IdempotencyRecord<{ jobId: string; status: EnqueueStatus }>>();

  readonly budgets: Budget[] = [];
  /** Numbers the objects that have a timer. If two timers are due at the same time, the older object goes first. */
  made = 0;
  /** Counts how often a job has begun to wait for its dependencies, which it does when it is added or retried. */
  dependencyChecks = 0;
  readonly schedules = new Map<string, Schedule>();
  /** All schedules, including deleted ones. */
  readonly schedulesEver = new Set<Schedule>();
  /**
   * Returns a pseudo-random delay of up to `mostMs`. Its value is not specified, so the runner supplies the engine's
   * function.
   */
  jitterMs: (serial: number, slotMs: number, mostMs: number) => number = () => 0;
  /** The jobs that budgets hold, in the order in which they were held. */
  readonly budgetHeld: Job[] = [];
  /** When the held jobs will be reviewed, if a review is needed. */
  releaseMs?: number;
  /** The review's number in `made`. */
  releaseMade = 0;
  readonly reports: {
    atMs: number;
    queue: string;
    model: string;
    inputTokens: number;
    nanos: number;
    byAck: boolean;
  }[] = [];
  readonly buckets: Bucket[] = [];
  readonly bulkTasks: BulkTask[] = [];
  batchesCreated = 0;
  readonly batches = new Map<string, Batch>();
  chainsCreated = 0;
  chains: Chain[] = [];
  /** The totals of the jobs that have descendants. */
  readonly totals = new Map<Job, Totals>();
  /** A log time by which the totals that retention has forgotten had ended. */
  totalsForgottenUntilMs = 0;
  /** The outcomes of each parent's children, by `familyOf`. The parent need not exist. */
  readonly families = new Map<string, { outcomes: JobOutcomes; endedMs: number }>();
  /** The jobs that finished in the current command, and other work for its end. `follow` handles both in order. */
  readonly endings: (Ending | (() => unknown))[] = [];
  /** The unfinished jobs that were deleted with their queue in the current entry. */
  readonly swept: Job[] = [];
  readonly policies: CommandOf<"setPolicy">[] = [];
  readonly limits: Limit[] = [];
  /** When a queue with groups was destroyed. The next tick removes their weights. */
  groupsDestroyedMs?: number;
  /** The unfinished jobs that have a sequence, in the order in which they joined it. */
  readonly sequenced: Job[] = [];
  readonly revoked: RevokedLease[] = [];

  get servingMs(): number {
    return this.nowMs - this.pausedMs;
  }

  isPausedByPattern(queue: string): boolean {
    return [...this.pausedPatterns.values()].some((pattern) => matches(pattern, queue));
  }

  /** Returns the queue and creates it on first use. */
  queue(name: string): Queue {
    let queue = this.queues.get(name);
    if (!queue) {
      queue = {
        name,
        paused: false,
        maxConcurrency: 0,
        maxDepth: 0,
        rateLimit: 0,
        rateWindowMs: 0,
        createdMs: this.nowMs,
        failed: 0,
        lines: Array.from({ length: 10 }, () => []),
        arrivals: [],
        grantsMs: [],
        maxGroupDepth: 0,
        ageingMs: 0,
        weights: new Map(),
        turns: new Map(),
        turn: 0,
      };
      this.queues.set(name, queue);
    }
    return queue;
  }

  jobsOf(queue: string, ...states: JobState[]): Job[] {
    return [...this.jobs.values()].filter((job) => job.queue === queue && states.includes(job.state));
  }

  /** Returns the unfinished jobs. Those that were deleted with their queue count until the end of the entry. */
  unfinished(): Job[] {
    const jobs = [...this.swept];
    for (const job of this.jobs.values()) if (!ended(job)) jobs.push(job);
    return jobs;
  }

  /** Returns how many leases a queue's pause, concurrency limit and rate limit allow now. The queue may be empty. */
  roomIn({ name, paused, maxConcurrency, rateLimit, rateWindowMs, grantsMs }: Queue): number {
    const revoked = this.revoked.filter(({ queue }) => queue === this.queues.get(name));
    const running = this.jobsOf(name, "active").length + revoked.length;
    const byConcurrency = maxConcurrency > 0 ? maxConcurrency - running : Infinity;
    const recent = grantsMs.filter((at) => at >= this.nowMs - rateWindowMs);
    const byRate = rateLimit > 0 ? rateLimit - recent.length : Infinity;
    return paused || this.isPausedByPattern(name) ? 0 : Math.max(0, Math.min(byConcurrency, byRate));
  }

  /** Makes a job pending, behind the other jobs of its priority or in front of them. */
  makePending(job: Job, place: "last" | "first" = "last"): void {
    this.leaveLine(job);
    job.state = "pending";
    job.dueMs = undefined;
    this.endLease(job);
    if (waitsFor(job) > 0 || job.isBehind || this.hasRevokedLease(job)) return;
    job.pendingSinceMs = this.nowMs;
    const { lines, arrivals } = this.queue(job.queue);
    for (const line of [lines[job.priority], arrivals]) line[place === "last" ? "push" : "unshift"](job);
  }

  hasRevokedLease(job: Job): boolean {
    return this.revoked.some((lease) => lease.job === job);
  }

  /** Removes the job from its line, if it is in one. Call it before the state or queue of a job changes. */
  leaveLine(job: Job): void {
    const queue = this.queues.get(job.queue);
    for (const line of queue ? [...queue.lines, queue.arrivals] : []) {
      const at = line.indexOf(job);
      if (at >= 0) line.splice(at, 1);
    }
    stopSaving(this);
  }

  /** Call this when a budget no longer holds a job, or when the job finishes or is deleted. */
  stopReviewing(job: Job): void {
    const at = this.budgetHeld.indexOf(job);
    if (at >= 0) this.budgetHeld.splice(at, 1);
  }

  /** Ends the lease and removes the worker. */
  endLease(job: Job): void {
    if (job.leaseEndsServingMs !== undefined) job.overruled = false;
    job.leaseEndsServingMs = undefined;
    job.workerId = "";
    job.hostname = "";
  }

  /** Returns the ID of the job that holds a unique key. */
  holder(lock: string): string | undefined {
    const held = this.locks.get(lock);
    const job = held?.followsJob ? this.jobs.get(held.jobId) : undefined;
    if (job && !ended(job)) return job.id;
    return held && this.servingMs < (held.untilMs ?? Infinity) ? held.jobId : undefined;
  }

  takeIdempotencyKey({ id: jobId, queue, addedTo, idempotencyKey }: Job): void {
    const held = { jobId, untilMs: this.servingMs + idempotencyMs, followsJob: true, queue: addedTo };
    if (idempotencyKey) this.locks.set(idempotencyLock(queue, idempotencyKey), held);
  }

  /** Releases the unique key if the job holds it. */
  release(job: Job): void {
    if (this.locks.get(job.lock)?.jobId === job.id) this.locks.delete(job.lock);
  }

  /** Deletes a job. With `withQueue`, the effects on other jobs are handled at the end of the entry. */
  remove(job: Job, withQueue = false): void {
    if (withQueue && !ended(job)) this.swept.push(job);
    this.leaveLine(job);
    this.stopReviewing(job);
    this.jobs.delete(job.id);
    const key = idempotencyLock(job.queue, job.idempotencyKey);
    const keepsKey = job.startedMs !== undefined || (withQueue && ended(job));
    if (!keepsKey && this.locks.get(key)?.jobId === job.id) this.locks.delete(key);
    this.release(job);
    if (!withQueue && !ended(job)) this.ended(job, "deleted");
  }

  /** Call this when a job has finished or was deleted. */
  ended(job: Job, outcome: JobOutcome, { error = "", result = "", exit = false } = {}): void {
    job.overruled = false;
    if (outcome === "succeeded" && job.uniquePeriodMs > 0 && this.holder(job.lock) === job.id)
      this.locks.set(job.lock, { jobId: job.id, untilMs: this.servingMs + job.uniquePeriodMs });
    else this.release(job);
    const next = moveChain(this, job, outcome, { error, result, exit });
    const batch = this.batches.get(job.batchId);
    for (const outcomes of outcomesOf(this, job))
      if (!next?.isStep || outcomes !== batch?.outcomes) outcomes.set(job.id, outcome);
    const family = this.families.get(familyOf(job));
    if (family?.outcomes.has(job.id)) family.endedMs = this.servingMs;
    freed(this, job);
    this.endings.push({ job, outcome, next, last: batch && isDone(batch) ? batch : undefined });
    leaveSequence(this, job);
    addOutput(job, "end", job.state);
    leaveFamily(this, job);
  }

  die(job: Job, error: string): void {
    this.leaveLine(job);
    this.stopReviewing(job);
    this.endLease(job);
    job.dueMs = undefined;
    job.state = "dead";
    job.failedMs = this.nowMs;
    this.ended(job, "failed", { error });
  }

  noteFailure(job: Job, kind: string, error: string, backtrace = ""): void {
    job.errors.push({ attempt: job.attempt, kind, error, backtrace, atMs: this.nowMs });
    if (job.errors.length > failuresKept) job.errors.shift();
  }

  /** Returns the key of an item's request ID. Each namespace has its own IDs. */
  itemKey({ id }: RequestId): string {
    return JSON.stringify([this.namespace, id]);
  }

  /** Returns the stored outcome for a request ID, unless it has expired. */
  recall<T>(memory: ReadonlyMap<string, IdempotencyRecord<T>>, key: string): IdempotencyRecord<T> | undefined {
    const found = memory.get(key);
    return found && this.servingMs - found.atMs <= requestIdKeepMs ? found : undefined;
  }
}

/** The first outcome of a request, and the digest of its content. */
export interface IdempotencyRecord<T> {
  hash: string;
  response: T;
  atMs: number;
}

export function priorityOf(word = ""): number {
  return word === "critical" ? 0 : word === "high" ? 1 : word === "low" ? 5 : /^[3-9]$/.test(word) ? Number(word) : 2;
}

export function lockName(queue: string, key: string): string {
  return JSON.stringify([queue, key]);
}

/** An idempotency key lasts for this long, and beyond that while its job is unfinished. */
export const idempotencyMs = 86_400_000;

/** Jobs of one namespace share their idempotency keys. */
export function idempotencyLock(queue: string, key: string): string {
  return JSON.stringify([queue.includes("::") ? queue.split("::")[0] : "", "idempotency", key]);
}

/** The functions that implement commands, by verb. */
export type Handlers = { [V in Verb]?: (state: State, command: CommandOf<V>) => Outcome };
