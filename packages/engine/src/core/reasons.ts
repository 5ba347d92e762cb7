// The reasons that `explain` gives for a job that is not running. The lifecycle and the features both contribute them.

import type { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { durationText } from "@corvo/protocol";
import type { State } from "./state.js";
import type { Queue } from "./tables/queues.js";
import type { Worker } from "./tables/workers.js";
import type { Tenant } from "./tenant.js";

/** The values of `corvo.v1.ExplainReasonCode`. */
export const ReasonCode = {
  ready: 1,
  inLine: 2,
  queuePaused: 3,
  concurrencyLimit: 4,
  throttled: 5,
  scheduled: 6,
  retryBackoff: 7,
  held: 8,
  running: 9,
  leaseWaitsForWorker: 10,
  finished: 11,
  noWorker: 12,
  waitsForJobs: 13,
  dependencyFailed: 14,
  budgetSpent: 15,
  heldByPolicy: 16,
  guardrail: 17,
  expires: 18,
  noLeader: 19,
  heldBack: 20,
  workersBusy: 21,
  limit: 22,
  sequence: 23,
  waitsForStep: 24,
  deadlock: 25,
  signalTaken: 26,
  cancelling: 27,
  parked: 28,
  handlerStopping: 29,
  handedBack: 80,
  needsCodec: 330,
  deadLetter: 420,
} as const;

/** One reason why a job is not running. Times are Unix milliseconds. The proto says which fields each code sets. */
export interface Reason {
  code: number;
  /** The reason as a sentence for people. */
  message: string;
  untilMs?: number;
  jobIds?: string[];
  workers?: string[];
  name?: string;
  key?: string;
  limit?: number;
  current?: number;
  actor?: string;
  atMs?: number;
  detail?: string;
  remedy?: Remedy;
}

/** What would let a job run. The proto says which arguments each action has. */
export interface Remedy {
  action: RemedyAction;
  jobId?: string;
  name?: string;
  key?: string;
  value?: number;
  namespace?: string;
  pauseId?: string;
}

/**
 * Returns how many jobs a worker can run at once, or 0 if that is unknown. Workers report this outside the log. If you pass
 * the full name of a queue, the result is 0 unless the worker has a queue set that includes it.
 */
export type SlotsOf = (worker: Pick<Worker, "id" | "host">, namespace: string, queue?: string) => number;

/** The job to explain, and what this node knows about it beyond the replicated state. */
export interface ExplainSubject {
  readonly s: State;
  /** The caller, who must learn nothing about the jobs of queues that it cannot access. */
  readonly tenant: Tenant;
  /** The job's row, or -1 if a whole queue is being explained. */
  readonly row: number;
  readonly id: string;
  readonly queue: Queue;
  /** The queue's name as the caller sees it. */
  readonly name: string;
  /** A value of `JobState`. */
  readonly state: number;
  /** The log time or the node's clock, whichever is later. */
  readonly nowMs: number;
  /** Whether a fetch is waiting for jobs of this queue. */
  readonly fetchWaits: boolean;
  readonly slotsOf: SlotsOf;
  /** Whether the job is pending and not parked. */
  readonly isInLine: boolean;
  /** The job's position in its queue, where 1 is next in line. It is 0 if the job has no exact position. */
  readonly place: number;
  /** Whether to omit details that are slow to compute, because many queues are being listed. */
  readonly isBrief?: boolean;
}

/** A reason lists at most this many job IDs or workers. */
export const listedMax = 10;

export function formatTime(ms: number): string {
  return new Date(ms).toISOString();
}

/**
 * Says how long the jobs that fill a limit have been running, so that a reader can tell hung jobs from a limit that is
 * too low. Returns a sentence to append to a message, and the earliest start.
 */
export function runningTimes(startsMs: readonly number[], nowMs: number): { sentence: string; atMs?: number } {
  if (startsMs.length === 0) return { sentence: "" };
  const atMs = Math.min(...startsMs);
  const [shortest, longest] = [durationText(nowMs - Math.max(...startsMs)), durationText(nowMs - atMs)];
  const jobs = startsMs.length === 1 ? "One job has" : `${startsMs.length} jobs have`;
  const time = shortest === longest ? longest : `${shortest} to ${longest}`;
  return { sentence: ` ${jobs} been running for ${time}.`, atMs };
}
