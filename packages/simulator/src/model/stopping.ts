// Requests to stop in the model. A time limit leaves its job active. Every other request revokes the lease, which then
// keeps its job, its queue's concurrency, its limits and its sequence until the worker reports or its time is up.

import { type Key, sharedKeys } from "./limits.js";
import { letFirstStart } from "./sequences.js";
import type { Job, Queue, State } from "./state.js";
import { namespaceOf } from "./workflows.js";

/** The request holds from `fromMs`, and its grace period ends at `untilMs`, both in serving time. */
export interface StopRequest {
  fromMs: number;
  untilMs: number;
  /** The serving time of the next tick that it needs. */
  timerMs: number;
  /** See `State.made`. */
  made: number;
}

export interface RevokedLease extends StopRequest, Pick<Job, "fence" | "workerId" | "leaseMs"> {
  job: Job;
  /** A `StopCause` in lower case. */
  cause: string;
  queue: Queue;
  expiresMs: number;
  units: { key: Key; cost: number }[];
}

export function requestStop(state: State, job: Job, afterMs: number): StopRequest {
  const fromMs = state.servingMs + afterMs;
  return { fromMs, untilMs: fromMs + job.graceMs, timerMs: fromMs, made: ++state.made };
}

export const isOverTimeLimit = (state: State, job: Job): boolean => state.servingMs >= (job.stop?.fromMs ?? Infinity);

/** Call this before a job's state changes. It does nothing unless the job is active. */
export function revokeLease(state: State, job: Job, cause: string): void {
  if (job.state !== "active") return;
  job.leaseLost = true;
  const request = job.stop ?? requestStop(state, job, 0);
  const { fence, workerId, leaseMs } = job;
  const lease: RevokedLease = {
    ...{ ...request, job, cause, fence, workerId, leaseMs, queue: state.queue(job.queue), expiresMs: 0 },
    untilMs: Math.min(request.untilMs, state.servingMs + job.graceMs),
    units: [...job.uses, ...sharedKeys(state, job).map((key) => ({ key, cost: 1 }))],
  };
  renewRevokedLease(lease, job.leaseEndsServingMs!);
  state.revoked.push(lease);
  if (job.flow?.sequence) job.isBehind = true;
}

export function renewRevokedLease(lease: RevokedLease, expiresMs: number): void {
  lease.expiresMs = Math.min(expiresMs, lease.untilMs);
  lease.timerMs = lease.expiresMs + 1;
}

/** Finds the revoked lease that a worker means. Without a token or a frame's worker, it can only mean this one. */
export function findRevokedLease(state: State, jobId: string, fence = 0, frameOf = ""): RevokedLease | undefined {
  const lease = state.revoked.find(({ job }) => job.id === jobId);
  if (!lease || state.queues.get(lease.queue.name) !== lease.queue) return undefined;
  if (!state.allNamespaces && namespaceOf(lease.queue.name) !== (state.namespace || "default")) return undefined;
  return (fence ? fence === lease.fence : !frameOf || frameOf === lease.workerId) ? lease : undefined;
}

/** Any outcome ends a revoked lease, although it is rejected. */
export function endReportedLease(state: State, jobId: string, fence?: number, frameOf?: string): void {
  const lease = findRevokedLease(state, jobId, fence, frameOf);
  if (lease) endRevokedLease(state, lease);
}

function endRevokedLease(state: State, lease: RevokedLease): void {
  const { job, queue } = lease;
  state.revoked.splice(state.revoked.indexOf(lease), 1);
  if (job.state === "pending" && state.jobs.has(job.id)) state.makePending(job);
  if (state.queues.get(queue.name) === queue) letFirstStart(state, { queue: queue.name, flow: job.flow });
}

/** Returns the timers of all requests to stop. */
export function stopTimers(state: State): { atMs: number; made: number; come: () => void }[] {
  const timer = ({ timerMs, made }: StopRequest, come: () => void) => ({ atMs: timerMs + state.pausedMs, made, come });
  const limited = [...state.jobs.values()].flatMap((job) => (job.state === "active" && job.stop) || []);
  return [
    ...limited.map((request) => timer(request, () => void (request.timerMs = Infinity))),
    ...state.revoked.map((lease) => timer(lease, () => endRevokedLease(state, lease))),
  ];
}
