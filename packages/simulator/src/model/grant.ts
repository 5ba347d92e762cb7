// Leases jobs to workers in the model. A grant is a job as a fetch returns it.

import { agentLimits } from "./agent.js";
import { countStart, stepAside } from "./breakers.js";
import { holdForBudget, isRejected, mustHold } from "./budgets.js";
import type { FetchFrom, Grant, Outcome } from "./command.js";
import { durationMs } from "./duration.js";
import { groupOf, nextJob, takeTurn } from "./groups.js";
import { leaseMsDefault } from "./lease.js";
import { chargeStart, limitsOfQueue, saveRoom, stopSaving } from "./limits.js";
import type { Job, State } from "./state.js";
import { requestStop } from "./stopping.js";

/** Identifies a worker. Workers with the same ID in two namespaces are different workers. */
export function workerKey(id: string, queue: string): string {
  return JSON.stringify([namespaceOf(queue), id]);
}

const namespaceOf = (queue: string): string => (queue.includes("::") ? queue.split("::")[0] : "");

/**
 * Reports whether a process already runs a job that is suspected of a crash, and either that job or this one is
 * isolated.
 */
function conflicts(state: State, job: Job, process: string): boolean {
  if (!job.suspicion) return false;
  const others = [...state.jobs.values()].filter((other) => other.state === "active" && other.process === process);
  return others.some(({ suspicion }) => suspicion && [suspicion, job.suspicion].includes("isolated"));
}

/**
 * Delays a job by a quarter of the time since its lease expired, within limits, plus jitter of up to the same amount.
 */
function postpone(state: State, job: Job): void {
  const leastMs = Math.min(Math.max(Math.floor((state.nowMs - job.failedMs!) / 4), 500), 30_000);
  state.leaveLine(job);
  job.state = "retrying";
  job.dueMs = state.nowMs + leastMs + state.jitterMs(job.seq, job.attempt, leastMs);
}

function applyDefaults(job: Job, { jobDefaults = [] }: FetchFrom): void {
  if (jobDefaults.length === 0) return;
  const [{ maxRetries, retryBaseDelay, timeLimitMs }] = jobDefaults;
  if (!job.hasChosen.maxRetries) job.maxRetries = maxRetries;
  if (!job.hasChosen.retryBaseDelay) job.retryBaseDelayMs = durationMs(retryBaseDelay)!;
  job.timeLimitMs ??= timeLimitMs || undefined;
  job.hasChosen = { maxRetries: true, retryBaseDelay: true };
}

/** Leases jobs from the queues in the order of the request. */
export function grant(state: State, from: FetchFrom, countMax: number): Grant[] {
  stopSaving(state);
  const grants: Grant[] = [];
  const leaseDuration = from.leaseDuration > 0 ? from.leaseDuration : leaseMsDefault / 1_000;
  // Each fetch without a name counts as a process of its own.
  const processName = from.workerId || from.hostname ? [from.workerId, from.hostname] : state.fences;
  for (const name of from.queues) {
    const queue = isRejected(state, name) ? undefined : state.queues.get(name);
    while (queue && grants.length < countMax) {
      const job = nextJob(state, queue);
      if (!job) break;
      applyDefaults(job, from);
      const isLastAttempt = job.attempt + 1 >= job.maxRetries;
      const isAhead = grants.length >= (from.freeSlots ?? Infinity);
      if (isAhead && (isLastAttempt || job.suspicion || mustStartNow(state, job))) break;
      const hold = mustHold(state, job);
      if (hold) {
        holdForBudget(state, job, hold);
        continue;
      }
      if (saveRoom(state, job) || stepAside(state, job)) continue;
      const process = JSON.stringify([namespaceOf(grants[0]?.queue ?? name), processName]);
      if (conflicts(state, job, process)) {
        postpone(state, job);
        continue;
      }
      job.process = process;
      state.leaveLine(job);
      job.state = "active";
      job.takesMerges = false;
      countStart(state, job);
      chargeStart(state, job);
      takeTurn(queue, job);
      job.attempt++;
      job.outputSent = 0;
      job.fence = ++state.fences;
      job.workerId = from.workerId;
      job.hostname = from.hostname;
      job.startedMs = state.nowMs;
      job.expiryOver = true;
      job.leaseMs = leaseDuration * 1_000;
      job.graceMs = from.stopGraceMs ?? 30_000;
      job.stop = timeoutOf(job).ms < Infinity ? requestStop(state, job, timeoutOf(job).ms) : undefined;
      job.leaseEndsServingMs = Math.min(state.servingMs + job.leaseMs, job.stop?.untilMs ?? Infinity);
      if (queue.rateLimit > 0) queue.grantsMs.push(state.nowMs);
      grants.push(grantOf(job));
    }
  }
  // A worker without a name is not recorded.
  if (grants.length > 0 && from.workerId) {
    const key = workerKey(from.workerId, from.queues[0]);
    const startedMs = state.workers.get(key)?.startedMs ?? state.nowMs;
    state.workers.set(key, {
      id: from.workerId,
      hostname: from.hostname,
      queues: from.queues,
      lastHeartbeatMs: state.nowMs,
      startedMs,
    });
  }
  return grants;
}

/** Returns the shorter of a job's time limit and its agent's iteration timeout, with the error that it causes. */
export function timeoutOf({ agent, timeLimitMs = Infinity }: Job): { ms: number; error: string } {
  const iterationMs = Math.ceil(durationMs(agent?.iterationTimeout ?? "") ?? 0) || Infinity;
  return timeLimitMs < iterationMs
    ? { ms: timeLimitMs, error: "time limit exceeded" }
    : { ms: iterationMs, error: `iteration_timeout exceeded (${agent?.iterationTimeout})` };
}

function mustStartNow(state: State, job: Job): boolean {
  if (limitsOfQueue(state, job.queue).length > 0) return true;
  return state.queue(job.queue).rateLimit > 0 || groupOf(job) !== undefined || job.timeLimitMs !== undefined;
}

/** Marks the jobs that workers must not prefetch. */
export function withStartNow(state: State, grants: Grant[]): Grant[] {
  return grants.map((one) => (mustStartNow(state, state.jobs.get(one.jobId)!) ? { ...one, startNow: true } : one));
}

function grantOf(job: Job): Grant {
  const { id, queue, payload, attempt, maxRetries, checkpoint, tags, fence, note, releases } = job;
  const limits = agentLimits(job);
  const agent = limits && { ...limits, iteration: job.iteration, totalCostUsd: job.agentCostNanos / 1e9 };
  const leaseDuration = job.leaseMs / 1_000;
  return {
    note,
    releases,
    jobId: id,
    queue,
    payload,
    attempt,
    maxRetries,
    leaseDuration,
    checkpoint,
    tags,
    agent,
    fence,
    flow: job.flow,
    timeLimitMs: job.timeLimitMs,
  };
}

/** The outcome of a retried request. A fetch returns the jobs that still have its leases, as they are now. */
export function repeated(state: State, first: Outcome): Outcome {
  const stillLeased = (grants: readonly Grant[]): Grant[] =>
    grants.flatMap(({ jobId, fence }) => {
      const job = state.jobs.get(jobId);
      if (job?.state !== "active" || job.fence !== fence) return [];
      return state.allNamespaces || namespaceOf(job.queue) === state.namespace ? [grantOf(job)] : [];
    });
  if (first.kind === "fetched") return { ...first, job: stillLeased(first.job ? [first.job] : [])[0] };
  if (first.kind === "fetchedBatch" || first.kind === "frame")
    return { ...first, jobs: withStartNow(state, stillLeased(first.jobs)) };
  return first;
}
