// Creates a job in the model, unless an idempotency key or a unique key makes it a duplicate, or its sequence
// merges it into an existing job.

import type { ChainSpec, EnqueueStatus, NewJob } from "./command.js";
import { durationMs } from "./duration.js";
import { joinGroup } from "./groups.js";
import { hold } from "./holds.js";
import { joinLimits, unknownLimit } from "./limits.js";
import type { Schedule } from "./schedules.js";
import { merge, startInSequence, willMerge } from "./sequences.js";
import { idempotencyLock, idempotencyMs, type Job, lockName, priorityOf, type State } from "./state.js";
import { type Chain, checkDependencies, ended, familyOf, joinChain } from "./workflows.js";

/** The chain or schedule that is adding a job. */
interface JobOrigin {
  chain?: Chain;
  /** The chain as the previous step defined it. */
  spec?: ChainSpec;
  step?: number;
  schedule?: Schedule;
  slotMs?: number;
}

/** Adds one item of a batch or frame. Returns undefined if the item's request ID was used for a different job. */
export function addItem(
  state: State,
  given: NewJob,
  batchId?: string,
): { jobId: string; status: EnqueueStatus } | undefined {
  const { requestId } = given;
  const key = requestId && state.itemKey(requestId);
  const known = key && state.recall(state.items, key);
  if (known) return known.hash === requestId?.hash ? known.response : undefined;
  const response = addJob(state, batchId ? { ...given, batchId } : given);
  if (key) state.items.set(key, { hash: requestId!.hash, response, atMs: state.servingMs });
  return response;
}

/** Adds a job. If another job holds its unique key, nothing is added and the result names that other job. */
export function addJob(state: State, given: NewJob, of?: JobOrigin): { jobId: string; status: EnqueueStatus } {
  const again = given.idempotencyKey ? idempotencyLock(given.queue, given.idempotencyKey) : "";
  const first = state.holder(again);
  if (first) return { jobId: first, status: "duplicate" };
  const lock = given.uniqueKey ? lockName(given.queue, given.uniqueKey) : "";
  const holder = state.holder(lock);
  if (holder) {
    if (again) state.locks.set(again, { jobId: holder, untilMs: state.servingMs + idempotencyMs, queue: given.queue });
    return { jobId: holder, status: "duplicate" };
  }
  if (willMerge(state, given)) {
    const target = merge(state, given);
    if (again)
      state.locks.set(again, { jobId: target.id, untilMs: state.servingMs + idempotencyMs, queue: given.queue });
    return { jobId: target.id, status: "merged" };
  }
  const queue = state.queue(given.queue);
  const seq = ++state.jobsCreated;
  const expireAfterMs = delayMs(given.expireAfterMs, given.expireAfter, undefined);
  const delayed = given.delayMs ? state.nowMs + given.delayMs : undefined;
  const dueMs = given.scheduledAtMs === undefined ? delayed : Math.ceil(given.scheduledAtMs);
  const job: Job = {
    id: jobId(state.nowMs, seq),
    seq,
    queue: queue.name,
    state: "scheduled",
    payload: given.payload || "{}",
    priority: priorityOf(given.priority),
    priorityText: given.priority,
    attempt: 0,
    firstCheckpoint: given.checkpoint ?? "",
    hasChosen: {
      maxRetries: given.maxRetries !== undefined,
      retryBaseDelay: delayMs(given.retryBaseDelayMs, given.retryBaseDelay, undefined) !== undefined,
    },
    maxRetries: given.maxRetries ?? 3,
    retryBackoff: given.retryBackoff || "exponential",
    retryBaseDelayMs: delayMs(given.retryBaseDelayMs, given.retryBaseDelay, 5_000)!,
    retryMaxDelayMs: delayMs(given.retryMaxDelayMs, given.retryMaxDelay, 600_000)!,
    uniqueKey: given.uniqueKey ?? "",
    lock,
    idempotencyKey: given.idempotencyKey ?? "",
    addedTo: given.queue,
    uniquePeriodMs: Math.max(0, given.uniquePeriod ?? 0) * 1_000,
    workerId: "",
    hostname: "",
    tags: given.tags ?? "",
    progress: "",
    checkpoint: given.checkpoint ?? "",
    result: "",
    leaseMs: 0,
    dueMs,
    expireMs: expireAfterMs === undefined ? undefined : Math.max(state.nowMs, dueMs ?? 0) + expireAfterMs,
    expireAfterMs,
    expiryOver: false,
    parentId: given.parentId ?? "",
    createdMs: state.nowMs,
    errors: [],
    agent: given.agent && {
      ...given.agent,
      maxIterations: Math.max(0, given.agent.maxIterations),
      maxCostUsd: Math.max(0, given.agent.maxCostUsd),
    },
    iteration: 1,
    agentCostNanos: 0,
    costNanos: 0,
    attemptsBefore: 0,
    iterations: [],
    iterationsTotal: 0,
    note: "",
    revisions: 0,
    releases: 0,
    releaseReason: "",
    delayed: delayed !== undefined,
    overruled: false,
    holds: [],
    holdIds: [],
    batchId: given.batchId ?? "",
    chainSpec: of?.spec ?? given.chain,
    chainId: of?.chain?.id ?? given.chainId ?? "",
    chainStep: of?.step ?? given.chainStep,
    remainingChain: given.chainConfig ?? "",
    schedule: of?.schedule,
    slotMs: of?.slotMs,
    dependsOn: [...new Set(given.dependsOn)],
    ignoreMissingDependencies: given.ignoreMissingDependencies ?? false,
    met: new Set(),
    dependencyCheck: 0,
    fence: 0,
    leaseLost: false,
    graceMs: 0,
    flow: given.flow,
    timeLimitMs: given.timeLimitMs || undefined,
    uses: [],
    output: [],
    outputSent: 0,
    pendingSinceMs: 0,
  };
  state.jobs.set(job.id, job);
  join(state, job, given);
  if (lock) state.locks.set(lock, { jobId: job.id });
  state.takeIdempotencyKey(job);
  if (job.dueMs === undefined) state.makePending(job);
  // A schedule has no caller who could get the error about an unknown limit, so its job is held instead.
  const unknown = unknownLimit(state, job);
  if (unknown)
    state.endings.push(() => ended(job) || hold(state, job, { kind: "unknown_limit", reason: unknown.message! }));
  else joinLimits(state, job);
  return { jobId: job.id, status: job.state as "pending" | "scheduled" };
}

/** Adds the job to its batch, parent, chain, dependencies, group and sequence. */
function join(state: State, job: Job, { batchId, parentId, chain }: NewJob): void {
  if (batchId) state.batches.get(batchId)!.outcomes.set(job.id, "pending");
  if (parentId) {
    const family = state.families.get(familyOf(job)) ?? { outcomes: new Map(), endedMs: 0 };
    family.outcomes.set(job.id, "pending");
    state.families.set(familyOf(job), family);
  }
  if (chain) joinChain(state, job, chain);
  checkDependencies(state, job);
  joinGroup(state, job);
  startInSequence(state, job);
}

/** A job ID is `job_`, the creation time in nanoseconds as 16 hex digits, and the sequence number as 10 hex digits. */
function jobId(createdMs: number, seq: number): string {
  const nanoseconds = BigInt(createdMs) * 1_000_000n;
  return `job_${nanoseconds.toString(16).padStart(16, "0")}${(BigInt(seq) & 0xff_ffff_ffffn).toString(16).padStart(10, "0")}`;
}

function delayMs(ms: number | undefined, text: string | undefined, fallback: number | undefined): number | undefined {
  if (ms !== undefined && ms > 0) return ms;
  return text ? Math.ceil(durationMs(text) ?? Number.NaN) : fallback;
}
